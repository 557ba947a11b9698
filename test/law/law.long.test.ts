/** More seeds than `npm test` takes. `npm run sim:law` tries new ones. */
import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { reportOf, runSeed } from './run.ts';

const FIRST_SEED = 2_000;
const SEED_COUNT = 40;

test(`the law holds in ${SEED_COUNT} mixed runs`, async () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT; seed++) {
    const result = await runSeed(seed);
    equal(result.ledger.violations.length, 0, reportOf(result));
  }
});

/** At twice the pace, since idle polls are most of their cost. */
const SEVERAL_SEEDS = [8, 9, 11, 12, 15, 24, 33];

test(`the law holds in ${SEVERAL_SEEDS.length} mixed runs with several broker groups`, async () => {
  for (const seed of SEVERAL_SEEDS) {
    const result = await runSeed(seed, { hasSeveral: true, pace: 2 });
    equal(result.ledger.violations.length, 0, reportOf(result));
  }
});
