/** A sample of mixed runs keeps the law, and really has every feature in it. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { MARKS } from './features/all.ts';
import { reportOf, runSeed } from './run.ts';

/** Together they reach every mark. If a change moves the runs, add a seed that has what is missing. */
const SEEDS = [23, 24, 28, 32, 36, 2];

test('the law holds in a sample that reaches every feature, fault and fate', async () => {
  const missing = new Set(MARKS);
  for (const seed of SEEDS) {
    const result = await runSeed(seed);
    equal(result.ledger.violations.length, 0, reportOf(result));
    for (const mark of result.marks.keys()) missing.delete(mark);
  }
  deepEqual([...missing], []);
});

test('a run is a function of its seed', async () => {
  const [first, second] = [await runSeed(6), await runSeed(6)];
  deepEqual([second.digest, second.eventCount], [first.digest, first.eventCount]);
});
