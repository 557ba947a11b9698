import assert from 'node:assert/strict';
import { cp, mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { MemoryKvStore } from '../../../../test/memory/memory-kv-store.ts';
import { KIB, MIB } from '../../../base/sizes.ts';
import { READER_LIFE, SHARED_WARM_KEYS_MAX } from '../limits.ts';
import { END_KEY, FIRST_KEY } from './key-codec.ts';
import { type KvView, ViewRevoked } from './kv-store.ts';
import { LmdbKvStore } from './lmdb-kv-store.ts';

async function temporaryDirectory(t: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'mq-raft-derived.'));
  t.after(() => rm(directory, { recursive: true }));
  return directory;
}

function value(...bytes: number[]): Uint8Array {
  return Uint8Array.from(bytes);
}

test('keys are ordered as bytes, whatever the bytes are', async (t) => {
  const store = new LmdbKvStore(await temporaryDirectory(t));
  t.after(() => store.close());
  const keys = [
    'A',
    'A\x00',
    'A\x00\x00',
    'A\x00ÿ',
    'A\x01',
    'Aa',
    'A\x7f',
    'A\x80',
    'Aÿ',
    'Aÿÿ',
    'B',
  ];
  const shuffled = [...keys].reverse();
  await store.commit(new Map(shuffled.map((key, i) => [key, value(i)])));

  const rows = [...store.range('A', 'B\x00')];
  assert.deepEqual(
    rows.map(({ key }) => key),
    keys,
  );
  assert.deepEqual(
    [...store.range('A\x00', 'A\x80')].map(({ key }) => key),
    keys.slice(1, 7),
  );
  for (const [i, key] of shuffled.entries()) assert.deepEqual([...store.get(key)!], [i]);
  assert.equal(store.get('A\x02'), null);
});

for (const kind of ['LMDB', 'memory'] as const) {
  test(`a view that is open when its store is closed says so, and harms nobody (${kind})`, async (t) => {
    const directory = await temporaryDirectory(t);
    const store = kind === 'LMDB' ? new LmdbKvStore(directory) : new MemoryKvStore();
    await store.commit(new Map([['a', value(1)]]));
    const [view, closed] = [store.view(), store.view()];
    closed.close();
    assert.deepEqual([...(view.get('a') ?? [])], [1]);
    const closing = store.close();
    assert.throws(() => view.get('a'), ViewRevoked);
    assert.throws(() => [...view.range('a', 'b')], ViewRevoked);
    view.close();
    closed.close();
    await closing;
    assert.throws(() => view.get('a'), ViewRevoked);
  });
}

test('values belong to the reader', async (t) => {
  const store = new LmdbKvStore(await temporaryDirectory(t));
  t.after(() => store.close());
  await store.commit(
    new Map([
      ['a', value(1, 2)],
      ['b', value(3, 4)],
      ['c', new Uint8Array(9_000)],
    ]),
  );
  const first = store.get('a');
  const rows = [...store.range('a', 'd')];
  store.get('b');
  await store.commit(
    new Map([
      ['a', value(9, 9)],
      ['b', null],
      ['c', null],
    ]),
  );
  for (let i = 0; i < 100; i++) store.get('a');
  assert.deepEqual([...first!], [1, 2]);
  assert.deepEqual(
    rows.map((row) => row.value[0]),
    [1, 3, 0],
  );
  assert.equal(rows[2]!.value.length, 9_000);
});

test('a commit is seen as soon as it resolves, deletions too', async (t) => {
  const store = new LmdbKvStore(await temporaryDirectory(t));
  t.after(() => store.close());
  for (let round = 0; round < 50; round++) {
    const rows = Array.from({ length: 40 }, (_, i) => [`k${i}`, value(round, i)] as const);
    await store.commit(new Map([...rows, [`gone${round - 1}`, null], [`gone${round}`, value(1)]]));
    for (const [key, wanted] of rows) assert.deepEqual([...store.get(key)!], [...wanted]);
    assert.deepEqual(
      [...store.range('gone', 'gonf')].map(({ key }) => key),
      [`gone${round}`],
    );
  }
});

test('a copy taken while commits run holds all of some commit', async (t) => {
  const directory = await temporaryDirectory(t);
  const store = new LmdbKvStore(join(directory, 'live'));
  t.after(() => store.close());
  const rowCount = 2_000;
  let committed = 0;
  const commitRound = async (round: number) => {
    const rows = Array.from({ length: rowCount }, (_, i) => [`k${i}`, value(round)] as const);
    await store.commit(new Map(rows));
    committed = round;
  };
  for (let round = 1; round <= 8; round++) {
    await commitRound(round);
    // As after a power cut: files as they are, nobody has closed the database.
    const copy = join(directory, `copy${round}`);
    await cp(join(directory, 'live'), copy, { recursive: true });
    const reopened = new LmdbKvStore(copy);
    const rounds = new Set([...reopened.range('k', 'l')].map((row) => row.value[0]));
    const found = [...reopened.range('k', 'l')].length;
    await reopened.close();
    assert.ok(rounds.size <= 1, 'rows of one commit');
    assert.ok(found === 0 || found === rowCount, 'all rows of a commit');
    assert.ok([...rounds].every((seen) => seen! <= committed));
  }
});

test('what was closed is there when it is opened again, and clear() removes it', async (t) => {
  const directory = await temporaryDirectory(t);
  const store = new LmdbKvStore(directory);
  await store.commit(
    new Map([
      ['a', value(1)],
      ['z', value(2)],
    ]),
  );
  await store.close();
  await store.close();
  const again = new LmdbKvStore(directory);
  t.after(() => again.close());
  assert.deepEqual([...again.get('z')!], [2]);
  await again.clear();
  assert.deepEqual([...again.range('\x00', 'ÿ')], []);
});

test('a view sees one commit, while others are made and read', async (t) => {
  const directory = await temporaryDirectory(t);
  const store = new LmdbKvStore(directory);
  t.after(() => store.close());
  const keys = Array.from({ length: 3_000 }, (_, i) => `k${String(i).padStart(4, '0')}`);
  const commitRound = (round: number) =>
    store.commit(new Map(keys.map((key) => [key, value(round)] as const)));
  await commitRound(1);
  for (let round = 1; round <= 5; round++) {
    // The turn has read before: its own transaction is older than the commit that is viewed.
    store.get('k0000');
    await commitRound(round);
    const view = store.view();
    for (let later = 0; later < 3; later++) {
      await commitRound(100 + later);
      // Where the package ends the read transaction of a turn.
      await new Promise((resolve) => setTimeout(resolve, 0));
      assert.deepEqual([...view.get('k0007')!], [round]);
      const seen = [...view.range('k', 'l')];
      assert.equal(seen.length, keys.length);
      assert.ok(seen.every((row) => row.value[0] === round));
      assert.equal(store.get('k0007')![0], 100 + later);
    }
    view.close();
    view.close();
  }
});

for (const durableCommits of [false, true]) {
  test(`a database grows past its map under open views and reads, and opens again (durable commits: ${durableCommits})`, async (t) => {
    const directory = await temporaryDirectory(t);
    const options = { durableCommits, firstMapSizeBytes: 256 * KIB };
    // The package copies small values itself, and hands out large ones as views of the map.
    const sizesBytes = [100, 5 * KIB, 300 * KIB];
    const rowsOf = (round: number) =>
      sizesBytes.map((size, i) => [`${100 + round}.${i}`, Buffer.alloc(size, round)] as const);
    const check = (source: Pick<KvView, 'get' | 'range'>, roundCount: number, to = END_KEY) => {
      const wanted = Array.from({ length: roundCount }, (_, round) => rowsOf(round)).flat();
      const found = Array.from(source.range(FIRST_KEY, to), (row) => [row.key, row.value]);
      assert.deepEqual(found, wanted);
      for (const [key, bytes] of wanted) assert.deepEqual(source.get(key), bytes);
    };
    let round = 0;
    for (const roundEnd of [8, 24]) {
      const store = new LmdbKvStore(directory, options);
      const views = new Map<number, KvView>();
      for (; round < roundEnd; round++) {
        if (round % 4 === 1) views.set(round, store.view());
        const committed = store.commit(new Map(rowsOf(round))).then(() => true);
        do check(store, round, `${100 + round}`);
        while (!(await Promise.race([committed, setImmediate(false)])));
      }
      for (const [roundCount, view] of views) check(view, roundCount);
      check(store, round);
      await store.close();
    }
    assert.ok((await stat(join(directory, 'data.mdb'))).size > 6 * MIB);
  });
}

test('a commit ends a view that has been open too long, and the file stops growing', async (t) => {
  const directory = await temporaryDirectory(t);
  let nowMs = 0;
  const store = new LmdbKvStore(directory, { durableCommits: true, monotonicMs: () => nowMs });
  t.after(() => store.close());
  const sizeAfterCommits = async (): Promise<number> => {
    for (let i = 0; i < 20; i++) await store.commit(new Map([['a', new Uint8Array(64 * KIB)]]));
    return (await stat(join(directory, 'data.mdb'))).size;
  };
  const before = await sizeAfterCommits();
  const old = store.view();
  nowMs = READER_LIFE.baseMs;
  const grown = await sizeAfterCommits();
  assert.ok(grown > 2 * before && old.get('a') !== null);
  nowMs = 2 * READER_LIFE.baseMs;
  const limit = await sizeAfterCommits();
  assert.throws(() => old.get('a'), ViewRevoked);
  assert.equal(await sizeAfterCommits(), limit);
});

test('an iteration that is left open keeps no pages, and can be continued', async (t) => {
  const directory = await temporaryDirectory(t);
  const store = new LmdbKvStore(directory, { durableCommits: true });
  t.after(() => store.close());
  const sizeAfterCommits = async (): Promise<number> => {
    for (let i = 0; i < 20; i++) await store.commit(new Map([['z', new Uint8Array(64 * KIB)]]));
    return (await stat(join(directory, 'data.mdb'))).size;
  };
  await store.commit(new Map(['a', 'b', 'c'].map((key) => [key, value(1)])));
  const before = await sizeAfterCommits();
  const rows = store.range('a', 'y');
  assert.equal(rows.next().value?.key, 'a');
  assert.ok((await sizeAfterCommits()) < 1.5 * before);
  assert.deepEqual(
    [...rows].map(({ key }) => key),
    ['b', 'c'],
  );
});

test('look-ups that share a thread all end, also when the database closes first', async (t) => {
  const store = new LmdbKvStore(await temporaryDirectory(t));
  const warmAll = async () => {
    const all = Array.from({ length: 2 * SHARED_WARM_KEYS_MAX + 1 }, (_, at) =>
      store.warm([`A${at}`]),
    );
    const ends = await Promise.allSettled(all);
    return new Set(ends.map((end) => ('reason' in end ? end.reason.constructor : end.status)));
  };
  assert.deepEqual(await warmAll(), new Set(['fulfilled']));
  const late = warmAll();
  await store.close();
  assert.deepEqual(await late, new Set([ViewRevoked]));
});
