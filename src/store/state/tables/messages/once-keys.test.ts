import { deepEqual, equal, fail } from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryKvStore } from '../../../../../test/memory/memory-kv-store.ts';
import { TestLog } from '../../../../../test/store/command-log.ts';
import { bytesOf, sourceOf } from '../../../../../test/store/rows.ts';
import { LogIndex, PhysicalOffset } from '../../../../base/units.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../../../raft/entry.ts';
import type { DerivedState } from '../../derived-state.ts';
import { prefixEnd } from '../../kv/key-codec.ts';
import type { KvStore } from '../../kv/kv-store.ts';
import { liveFilterOf } from '../../live-filter.ts';
import { openDerivedState } from '../../open-derived-state.ts';
import { installSnapshot } from '../../snapshot/install-snapshot.ts';
import { oncePrints } from './once-keys.ts';

function open(kv: KvStore): Promise<DerivedState> {
  return openDerivedState({ kv, onEvent: () => fail(), durableIndexMax: LogIndex(1_000) });
}

/** Adds the keys from `k<from>` on. */
function addKeys(log: TestLog, from: number, length: number) {
  const numbers = Array.from({ length }, (_, at) => from + at);
  return log.append(
    ...numbers.map((n) => ({
      topic: 'a',
      queueId: 0,
      queueOffset: n,
      messageId: `m${n}`,
      onceKey: `k${n}`,
    })),
  );
}

async function filled(kv: KvStore, count: number) {
  const [log, state] = [new TestLog(), await open(kv)];
  const line = {
    atMs: 1,
    actor: '',
    action: '',
    phase: '',
    planHash: '',
    details: '',
    configIndex: LogIndex(0),
  };
  log.append({ kind: 'admin', deed: { kind: 'setFeatureLevel', level: oncePrints.since }, line });
  log.append({
    kind: 'topicPut',
    topic: 'a',
    queueCount: 1,
    permission: 6,
    messageTypes: [1],
    atMs: 1,
  });
  for (let from = 0; from < count; from += 1_000) addKeys(log, from, 1_000);
  for (const entry of log.entries) state.apply(entry);
  state.flush();
  await state.flushed();
  return { log, state };
}

async function countOf(state: DerivedState, number: number) {
  await state.tables.onceKeys.warm(state.topicNumber('a'), `k${number}`);
  return state.tables.onceKeys.offsetsOf(state.topicNumber('a'), `k${number}`)?.length;
}

test('after a restart, keys are found while the filter loads, and only warmed rows are read', async (t) => {
  const warmed = new Set<string>();
  const warm = async (keys: readonly string[]) => {
    for (const key of keys) warmed.add(key);
  };
  const kv = Object.assign(new MemoryKvStore(), { warm });
  const { log } = await filled(kv, 70_000);
  const state = await open(kv);
  let loading = Promise.resolve();
  for (let round = 0; round < 4; round++) {
    if (round === 0) equal(await countOf(state, 70_000), 0);
    if (round === 1) loading = state.tables.onceKeys.load();
    state.apply(addKeys(log, 70_000 + round, 1));
    equal(await countOf(state, 70_000 + round), 1);
    const get = kv.get.bind(kv);
    const { mock } = t.mock.method(kv, 'get', (key: string) =>
      warmed.has(key) ? get(key) : fail(`a cold row of ${key[0]}`),
    );
    equal(await countOf(state, 23_000 * round), 1);
    mock.restore();
  }
  await loading;
  const mayHave = (_: unknown, n: number) =>
    state.tables.onceKeys.mayHave(state.topicNumber('a'), `k${n}`);
  equal(Array.from({ length: 70_005 }, mayHave).indexOf(false), 70_004);
});

test('the newest record of a recent key is found without a row of the older runs', async (t) => {
  const kv = Object.assign(new MemoryKvStore(), { warm: async (_keys: readonly string[]) => {} });
  const { state } = await filled(kv, 70_000);
  const { onceKeys } = state.tables;
  const [get, warm] = [t.mock.method(kv, 'get'), t.mock.method(kv, 'warm')];
  await onceKeys.warm(state.topicNumber('a'), 'k69999', 'newest');
  equal(onceKeys.offsetsOf(state.topicNumber('a'), 'k69999', 'newest')?.length, 1);
  deepEqual([get.mock.callCount(), warm.mock.calls.flatMap((call) => call.arguments[0])], [0, []]);
});

test('a replica that begins with a snapshot has the same keys and live rows', async () => {
  const [kv, installed] = [new MemoryKvStore(), new MemoryKvStore()];
  const { log, state } = await filled(kv, 9_000);
  const { index: firstIndex, payloadOffset } = log.entries.at(-4)!;
  const physicalOffset = PhysicalOffset(payloadOffset - ENTRY_HEADER_SIZE_BYTES);
  state.apply(
    log.append({
      kind: 'advanceLogStart',
      physicalOffset,
      firstIndex,
      reason: 'age',
      storeTimestampMs: 0,
      atMs: 1,
    }),
  );
  await installSnapshot(
    installed,
    sourceOf(await bytesOf(await state.takeSnapshot()), log.entries),
  );
  for (const each of [state, await open(installed)])
    deepEqual(
      await Promise.all([4_999, 5_000, 8_999, 9_000].map((n) => countOf(each, n))),
      [0, 1, 1, 0],
    );
  const rowsOf = (store: KvStore) => [
    ...store.range(oncePrints.prefix, prefixEnd(oncePrints.prefix)),
  ];
  equal(rowsOf(kv).length, 2);
  const isLive = liveFilterOf(kv.view());
  deepEqual(rowsOf(installed).filter(isLive), rowsOf(kv).filter(isLive));
});
