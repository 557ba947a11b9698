import assert from 'node:assert/strict';
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import fc from 'fast-check';
import { MemoryKvStore } from '../../../test/memory/memory-kv-store.ts';
import { TestLog } from '../../../test/store/command-log.ts';
import { bytesOf, sourceOf } from '../../../test/store/rows.ts';
import { advance, LogIndex } from '../../base/units.ts';
import type { StoredEntry } from '../log/commit-log.ts';
import { compareRows } from './compare-rows.ts';
import { TABLE } from './kv/key-codec.ts';
import type { KvChanges, KvStore } from './kv/kv-store.ts';
import { LmdbKvStore } from './kv/lmdb-kv-store.ts';
import { openDerivedState } from './open-derived-state.ts';
import { RederiveOutrun, type RederiveProgress, rederive } from './rederive.ts';

const SMALL_SLICE = { rowsMax: 7, sizeBytesMax: 2 ** 20 };
const breathe = async (): Promise<void> => {};

async function storeWith(rows: ReadonlyMap<string, number>): Promise<MemoryKvStore> {
  const store = new MemoryKvStore();
  const changes: KvChanges = new Map(
    [...rows].map(([key, value]) => [`k${key}`, Uint8Array.of(value)]),
  );
  await store.commit(changes);
  return store;
}

test('the comparison counts exactly the rows that are not the same, wherever pages end', async () => {
  const aRows = fc
    .array(fc.tuple(fc.nat(1_200), fc.nat(3)), { maxLength: 900 })
    .map((pairs) => new Map(pairs.map(([key, value]) => [String(key).padStart(4, '0'), value])));
  await fc.assert(
    fc.asyncProperty(aRows, aRows, async (a, b) => {
      const keys = new Set([...a.keys(), ...b.keys()]);
      const different = [...keys].filter((key) => a.get(key) !== b.get(key));
      const comparison = await compareRows({
        found: await storeWith(a),
        expected: await storeWith(b),
        onProgress: () => {},
        breathe,
      });
      assert.equal(comparison.rowCount, keys.size);
      assert.equal(comparison.differenceCount, different.length);
      assert.equal(comparison.differences.length, Math.min(10, different.length));
    }),
    { numRuns: 60 },
  );
});

/** A topic and messages; the store is that of a replica which has applied them all. */
async function replicaWith(entryCount: number, kv: KvStore = new MemoryKvStore()) {
  const log = new TestLog();
  const topic = { topic: 't', queueCount: 2, permission: 6, messageTypes: [1], atMs: 1 };
  log.append({ kind: 'topicPut', ...topic });
  const state = await openDerivedState({
    kv,
    durableIndexMax: LogIndex(0),
    onEvent: (event) => assert.fail(JSON.stringify(event)),
  });
  const append = (count: number): void => {
    for (let i = 0; i < count; i++) {
      const queueOffset = log.lastIndex - 1;
      const messageId = `m${queueOffset}`;
      log.append({ topic: 't', queueId: 0, queueOffset, messageId, keys: `k${queueOffset % 7}` });
    }
  };
  append(entryCount);
  const applyAll = (): void => {
    for (const entry of log.entries.slice(state.appliedIndex)) state.apply(entry);
  };
  applyAll();
  state.flush();
  await state.flushed();
  const readEntries = async (from: LogIndex, to: LogIndex): Promise<readonly StoredEntry[]> => {
    const entries = log.entries.slice(from - 1, Math.min(to, from + 6));
    return entries.map((entry) => storedEntryOf(entry));
  };
  return { kv, state, append, applyAll, log: { readEntries } };
}

function storedEntryOf(entry: TestLog['entries'][number]): StoredEntry {
  const bytes = new Uint8Array(64 + entry.payload.length);
  bytes.set(entry.payload, 64);
  const { index, term, type } = entry;
  const physicalOffset = (entry.payloadOffset - 64) as StoredEntry['desc']['physicalOffset'];
  const payload = { payloadSizeBytes: entry.payload.length, payloadCrc: 0 };
  return {
    desc: { index, term, type, physicalOffset, sizeBytes: bytes.length, ...payload },
    bytes,
  };
}

test('state that was derived rightly is derived again to the same rows', async () => {
  const { state, log } = await replicaWith(300);
  const seen: RederiveProgress[] = [];
  const result = await rederive({
    log,
    live: state,
    from: null,
    scratch: new MemoryKvStore(),
    onProgress: (progress) => seen.push(progress),
    breathe,
  });
  assert.equal(result.index, 301);
  assert.ok(result.rowCount > 300);
  assert.deepEqual([result.differenceCount, result.differences], [0, []]);
  assert.deepEqual(new Set(seen.map(({ phase }) => phase)), new Set(['derived', 'rows']));
});

test('writing goes on meanwhile, and both are compared at one index', async () => {
  const { state, log, append, applyAll } = await replicaWith(50);
  let turns = 0;
  const result = await rederive({
    log,
    live: state,
    from: null,
    scratch: new MemoryKvStore(),
    onProgress: () => {},
    breathe: async () => {
      turns += 1;
      if (turns > 20) return;
      append(3);
      applyAll();
    },
  });
  assert.ok(result.index > 51 && result.index <= state.appliedIndex);
  assert.equal(result.differenceCount, 0);
});

test('one changed, missing or foreign row of any table is told by its table', async () => {
  for (const damage of ['change', 'remove', 'add'] as const) {
    for (const table of [TABLE.topic, TABLE.queueChunk, TABLE.key, TABLE.uniqueKey]) {
      const { kv, state, log } = await replicaWith(20);
      const [row] = kv.range(table, `${table}\xff`);
      assert.ok(row !== undefined);
      const changed = Uint8Array.from(row.value, (byte, at) => (at === 0 ? byte ^ 1 : byte));
      await kv.commit(
        damage === 'add'
          ? new Map([[`${row.key}\x01`, row.value]])
          : new Map([[row.key, damage === 'change' ? changed : null]]),
      );
      const scratch = new MemoryKvStore();
      const result = await rederive({
        log,
        live: state,
        from: null,
        scratch,
        onProgress: () => {},
        breathe,
        slice: SMALL_SLICE,
      });
      assert.equal(result.differenceCount, 1, `${damage} in ${table}`);
      assert.match(result.differences[0] ?? '', new RegExp(`^table ${table}, key [0-9a-f]+: `));
      assert.equal(advance(result.index, 0), 21);
    }
  }
});

test('the hash index of a replica that began with a snapshot is accepted, and a damaged one is not', async () => {
  const log = new TestLog();
  const messagesFrom = (first: number) =>
    Array.from({ length: 1_000 }, (_, at) => {
      const queueOffset = first + at;
      return { topic: 't', queueId: 0, queueOffset, messageId: `m${queueOffset}`, keys: 'all' };
    });
  const line = { atMs: 1, actor: '', action: '', phase: '', planHash: '', details: '' };
  log.append({
    kind: 'topicPut',
    topic: 't',
    queueCount: 1,
    permission: 6,
    messageTypes: [],
    atMs: 1,
  });
  log.append(...messagesFrom(0));
  log.append({
    kind: 'admin',
    deed: { kind: 'setFeatureLevel', level: 2 },
    line: { ...line, configIndex: LogIndex(0) },
  });
  for (let first = 1_000; first < 67_000; first += 1_000) log.append(...messagesFrom(first));
  const start = log.entries[5]!;
  log.append({
    kind: 'advanceLogStart',
    reason: 'age',
    storeTimestampMs: 0,
    atMs: 1,
    physicalOffset: advance(start.payloadOffset, -64),
    firstIndex: start.index,
  });
  const kv = new MemoryKvStore();
  const state = await openDerivedState({ kv, durableIndexMax: LogIndex(0), onEvent: () => {} });
  for (const entry of log.entries) state.apply(entry);
  const foundCount = (key: string) => state.findByKey('t', key, 100_000).length;
  assert.deepEqual(['m2999', 'm3000', 'm66999', 'all'].map(foundCount), [0, 1, 1, 64_000]);
  const chunks = await bytesOf(await state.takeSnapshot());
  const differences = async () => {
    const result = await rederive({
      log: { readEntries: async (from) => [storedEntryOf(log.entries[from - 1]!)] },
      live: state,
      from: { appliedIndex: state.appliedIndex, chunks: sourceOf(chunks, []).chunks },
      scratch: new MemoryKvStore(),
      onProgress: () => {},
      breathe,
    });
    return result.differences;
  };
  assert.deepEqual(await differences(), []);
  const [row] = kv.range('b', 'c');
  await kv.commit(new Map([[row!.key, row!.value.subarray(0, -8)]]));
  assert.deepEqual(await differences(), ['table b: the rows have different entries']);
});

test('slices that are copied at different indexes are each compared at their own', async () => {
  const { state, log, append, applyAll } = await replicaWith(50);
  const views = { openCount: 0, count: 0 };
  const takeView = async () => {
    if (++views.count <= 12) append(2);
    applyAll();
    const view = await state.takeView();
    views.openCount++;
    return { ...view, close: () => void views.openCount-- };
  };
  const readEntries: typeof log.readEntries = (from, to) => {
    assert.equal(views.openCount, 0, 'no view waits for the log');
    return log.readEntries(from, to);
  };
  const result = await rederive({
    log: { readEntries },
    live: { appliedIndex: state.appliedIndex, takeView },
    from: null,
    scratch: new MemoryKvStore(),
    onProgress: () => {},
    breathe,
    slice: SMALL_SLICE,
  });
  assert.ok(views.count > 12);
  assert.deepEqual([result.index, result.differences], [state.appliedIndex, []]);
});

test('a comparison that falls ever further behind gives up', async () => {
  const { state, log, append, applyAll } = await replicaWith(50);
  let count = 0;
  const takeView = () => {
    append(++count);
    applyAll();
    return state.takeView();
  };
  const live = { appliedIndex: state.appliedIndex, takeView };
  const parts = { log, live, from: null, scratch: new MemoryKvStore(), onProgress: () => {} };
  await assert.rejects(rederive({ ...parts, breathe, slice: SMALL_SLICE }), RederiveOutrun);
});

test('the live file grows no more under a throttled comparison than without one', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'mq-raft-rederive.'));
  t.after(() => rm(directory, { recursive: true }));
  /** A commit in each pause of the throttle, so that the log grows as fast as it is read. */
  const sizeAfter = async (name: string, run: (parts: Throttled) => Promise<void>) => {
    const kv = new LmdbKvStore(join(directory, name), { durableCommits: true });
    const { state, log, append, applyAll } = await replicaWith(700, kv);
    const commit = async () => {
      append(7);
      applyAll();
      state.flush();
      await state.flushed();
    };
    await run({ log, live: state, commit });
    await state.close();
    return (await stat(join(directory, name, 'data.mdb'))).size;
  };
  let commitCount = 0;
  const compared = await sizeAfter('compared', async ({ log, live, commit }) => {
    const throttle = async (sizeBytes: number) => {
      if (sizeBytes === 0) return;
      commitCount++;
      await commit();
    };
    const parts = { log, live, from: null, scratch: new MemoryKvStore(), onProgress: () => {} };
    assert.deepEqual((await rederive({ ...parts, breathe: throttle })).differences, []);
  });
  const alone = await sizeAfter('alone', async ({ commit }) => {
    for (let i = 0; i < commitCount; i++) await commit();
  });
  assert.ok(compared <= 1.2 * alone, `${compared} bytes against ${alone}`);
});

type Throttled = Pick<Parameters<typeof rederive>[0], 'log' | 'live'> & {
  readonly commit: () => Promise<void>;
};
