/** The law holds with several broker groups, and while queues move. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { CLUSTER_MARKS } from './features/all.ts';
import { FIXED_TOPICS, SWEEP } from './features/moves.ts';
import { SEVERAL_GROUPS } from './features/several-groups.ts';
import { reportOf, runSeed } from './run.ts';

/** They run until every mark is reached. Most changes move the runs, so the later ones have all features. */
const SEEDS = [10, 310, 311, 2_092, 2_096, 2_088, 2_100, 2_104, 2_108, 2_112];
const SWEEP_MARKS = [SWEEP.name, ...(SWEEP.marks ?? [])];

test('the law holds when each leader is killed after each step of each kind of move', async () => {
  const only = [SEVERAL_GROUPS, FIXED_TOPICS, SWEEP.name, 'grpc push', 'grpc simple'];
  const result = await runSeed(1, { only, pace: 6 });
  equal(result.ledger.violations.length, 0, reportOf(result, only));
  deepEqual(
    SWEEP_MARKS.filter((mark) => !result.marks.has(mark)),
    [],
  );
});

test('the law holds in a sample that reaches every feature of several broker groups', async () => {
  const missing = new Set(CLUSTER_MARKS.filter((mark) => !SWEEP_MARKS.includes(mark)));
  for (const seed of SEEDS) {
    const result = await runSeed(seed, { hasSeveral: true, pace: 2 });
    equal(result.ledger.violations.length, 0, reportOf(result));
    for (const mark of result.marks.keys()) missing.delete(mark);
    if (missing.size === 0) break;
  }
  deepEqual([...missing], []);
});
