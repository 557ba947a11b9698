/** Real LMDB files with damaged pages. */

import { deepEqual, equal, match, notEqual, rejects, throws } from 'node:assert/strict';
import { mkdtempSync, rmSync, statSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { extent } from '../../../test/extent.ts';
import { DatabaseFile } from '../../../test/store/damaged-database.ts';
import { HOUR_MS } from '../../base/durations.ts';
import { FatalError } from '../../base/errors.ts';
import type { TaskProgress } from '../../base/task-progress.ts';
import { NodeDisk } from '../../io/node/disk/node-disk.ts';
import { DatabaseGuard } from './kv/database-guard.ts';
import { LmdbKvStore } from './kv/lmdb-kv-store.ts';
import { checkPages } from './kv/page-check.ts';
import { ALWAYS_CHECKED_SIZE_BYTES_MAX } from './limits.ts';

const disk = new NodeDisk();
const keyOf = (i: number): string => `k${String(i).padStart(5, '0')}`;
const isDamage = (error: unknown) => error instanceof FatalError && error.reason === 'logDamaged';

function aDirectory(t: TestContext): string {
  const parent = mkdtempSync(join(tmpdir(), 'mq-raft-pages.'));
  t.after(() => rmSync(parent, { recursive: true }));
  return join(parent, '1');
}

async function aDatabase(t: TestContext) {
  const directory = aDirectory(t);
  const store = new LmdbKvStore(directory);
  const rows = Array.from({ length: 400 }, (_, i) => [keyOf(i), Buffer.alloc(100, 1)] as const);
  for (let round = 0; round < 2; round++) await store.commit(new Map(rows));
  await store.close();
  const file = new DatabaseFile(directory);
  const found: FatalError[] = [];
  const open = (): LmdbKvStore => {
    const onDamage = (error: FatalError) => void found.push(error);
    const damaged = new LmdbKvStore(directory, { durableCommits: false, onDamage });
    t.after(() => damaged.close());
    return damaged;
  };
  return { directory, file, leaf: file.leaves[3]!, found, open };
}

function check(directory: string): Promise<string | null> {
  const path = join(directory, 'data.mdb');
  return checkPages({ disk, path, sizeBytes: statSync(path).size });
}

test('the check reports its progress leaf by leaf, up to all rows', async (t) => {
  const { directory, file } = await aDatabase(t);
  const path = join(directory, 'data.mdb');
  const left: number[] = [];
  const onProgress = ({ done, total }: TaskProgress): void => void left.push((total ?? -1) - done);
  equal(await checkPages({ disk, path, sizeBytes: statSync(path).size, onProgress }), null);
  deepEqual([left.length >= file.leaves.length, Math.min(...left), left.at(-1)], [true, 0, 0]);
});

test('a read of a zeroed page reports damage once, and nothing is read or written after it', async (t) => {
  const { file, leaf, found, open } = await aDatabase(t);
  file.damage(leaf.number, (page) => page.fill(0));
  const store = open();
  const view = store.view();
  notEqual(store.get(keyOf(0)), null);
  throws(() => store.get(leaf.keys[0]!), isDamage);
  throws(() => store.get(keyOf(0)), isDamage);
  throws(() => view.get(keyOf(0)), isDamage);
  throws(() => [...store.range(keyOf(0), keyOf(1))], isDamage);
  await rejects(store.commit(new Map([['a', null]])), isDamage);
  equal(found.length, 1);
});

test('a commit into a zeroed page reports damage, and the database can be closed', async (t) => {
  const { file, leaf, found, open } = await aDatabase(t);
  file.damage(leaf.number, (page) => page.fill(0));
  const store = open();
  await rejects(store.commit(new Map([[leaf.keys[0]!, Buffer.alloc(1)]])), isDamage);
  equal(found.length, 1);
  await store.close();
});

for (const place of [3, -1]) {
  for (const reader of ['store', 'view'] as const) {
    test(`a range of the ${reader} does not end silently at a zeroed sector of leaf ${place}`, async (t) => {
      const { file, found, open } = await aDatabase(t);
      file.damage(file.leaves.at(place)!.number, (page) => page.fill(0, page.length - 512));
      const store = open();
      throws(() => [...(reader === 'view' ? store.view() : store).range('k', 'l')], isDamage);
      equal(found.length, 1);
    });
  }
}

test('a range that meets the page of another place reports damage', async (t) => {
  const { file, leaf, open } = await aDatabase(t);
  file.damage(leaf.number, (page) => page.set(file.pageOf(file.leaves[0]!.number)));
  throws(() => [...open().range('k', 'l')], isDamage);
});

test('a key that is too long, or a commit during a range, is no damage', async (t) => {
  const { found, open } = await aDatabase(t);
  const store = open();
  equal(store.get('k'.repeat(2_500)), null);
  equal([...store.range('a'.repeat(2_500), keyOf(2))].length, 2);
  const rows = store.range(keyOf(399), 'z');
  equal(rows.next().value?.key, keyOf(399));
  await store.commit(new Map([['later', Buffer.alloc(1)]]));
  deepEqual(
    [...rows].map(({ key }) => key),
    ['later'],
  );
  deepEqual([...store.range('x', 'z'), ...found], []);
});

test('checkPages() finds each kind of damage in each page of both trees', async (t) => {
  const { directory, file } = await aDatabase(t);
  equal(await check(directory), null);
  const damages: Record<string, (page: Buffer) => unknown> = {
    zeros: (page) => page.fill(0),
    ones: (page) => page.fill(0xff),
    'ones behind the header': (page) => page.fill(0xff, 24),
    'a zeroed last sector': (page) => page.fill(0, page.length - 512),
    'another page': (page) => page.set(file.pageOf(0)),
    'a later transaction': (page) => page.writeUInt8(1, 12),
    'one node less': (page) => page.writeUInt16LE(page.readUInt16LE(20) - 2, 20),
  };
  const leaves = extent(file.leaves.slice(-1), file.leaves).map((leaf) => leaf.number);
  for (const number of [...file.branches, ...leaves, file.freeRoot!]) {
    for (const [name, change] of Object.entries(damages)) {
      file.damage(number, change);
      notEqual(await check(directory), null, `${name} in page ${number}`);
    }
  }
  file.damage(0, () => {});
  truncateSync(join(directory, 'data.mdb'), 4 * file.pageSizeBytes);
  match((await check(directory)) ?? '', /outside the file/);
});

/** Commits rows of all sizes, with a reader that stays, and reopens the database now and then. */
async function* churn(t: TestContext, firstSeed: number, durableCommits: boolean) {
  const directory = aDirectory(t);
  let store = new LmdbKvStore(directory, { durableCommits });
  t.after(() => store.close());
  let seed = firstSeed;
  const below = (bound: number): number => {
    seed = (seed * 48_271) % 0x7fff_ffff;
    return seed % bound;
  };
  let view = store.view();
  for (let round = 0; ; round++) {
    const changes = Array.from({ length: 1 + below(600) }, () => {
      const sizeBytes = below(8) === 0 ? below(20_000) : below(200);
      const isGone = below(10) < (round % 6 === 5 ? 10 : 3);
      return [
        keyOf(below(800)).repeat(1 + below(2) * 60),
        isGone ? null : Buffer.alloc(sizeBytes),
      ] as const;
    });
    await store.commit(new Map(changes));
    yield { directory, round };
    if (round % 5 !== 4) continue;
    // A reader that stays makes the lists of free pages long.
    view.close();
    await store.close();
    store = new LmdbKvStore(directory, { durableCommits });
    view = store.view();
  }
}

for (const durableCommits of [false, true]) {
  test(`checkPages() passes whatever LMDB writes (durable commits: ${durableCommits})`, async (t) => {
    for await (const { directory, round } of churn(t, 2, durableCommits)) {
      equal(await check(directory), null, `round ${round}`);
      if (round + 1 === extent(6, 100)) break;
    }
  });
}

// A fault of the package (3.5.6 to 3.5.12): with this seed, it fails to allocate a page in round 74.
test('a commit that fails on the list of free pages counts as damage', async (t) => {
  await rejects(async () => {
    for await (const { round } of churn(t, 1, true)) if (round === 100) break;
  }, isDamage);
});

/** A large database with a damaged page. Only a start that checks the pages refuses it. */
async function aLargeDatabase(t: TestContext, sizeBytes = ALWAYS_CHECKED_SIZE_BYTES_MAX) {
  const { directory, file, leaf } = await aDatabase(t);
  file.damage(leaf.number, (page) => page.fill(0));
  truncateSync(join(directory, 'data.mdb'), sizeBytes + file.pageSizeBytes);
  let nowMs = 0;
  const guard = new DatabaseGuard(disk, directory, { wallMs: () => nowMs });
  /** Runs that do not close it. @returns for each whether it checked the pages */
  const crashes = async (count: number, pauseMs: number): Promise<boolean[]> => {
    const checks: boolean[] = [];
    for (let run = 0; run < count; run++) {
      nowMs += pauseMs;
      const refusal = await guard.begin();
      if (refusal === null) await guard.end();
      else equal(refusal, `page ${leaf.number} has a wrong header`);
      checks.push(refusal !== null);
    }
    return checks;
  };
  return { guard, crashes };
}

test('a large database is checked in a crash loop, but not again at the next start', async (t) => {
  const { crashes } = await aLargeDatabase(t);
  deepEqual(await crashes(7, 1_000), [false, false, false, true, false, false, true]);
});

test('a large database is checked if each run ends when the scrubber has reached its last page', async (t) => {
  // Ten million rows of 100 bytes, at 17 minutes for each million.
  const { crashes } = await aLargeDatabase(t, 1e9);
  deepEqual(await crashes(4, 3 * HOUR_MS), [false, false, false, true]);
});

test('a large database is not checked after crashes far apart, or around an orderly stop', async (t) => {
  const { guard, crashes } = await aLargeDatabase(t);
  deepEqual(await crashes(6, HOUR_MS / 2), Array(6).fill(false));
  for (let round = 0; round < 2; round++) {
    await guard.closed();
    deepEqual(await crashes(3, 1_000), [false, false, false]);
  }
});
