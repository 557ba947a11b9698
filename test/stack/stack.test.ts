/**
 * Whole nodes under power cuts, kills, partitions, bad disks, wrong directories and operators, seed by seed.
 * `npm test` runs a few; the head of main.ts says how to run as many as one likes.
 */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { extent } from '../extent.ts';
import { STACK_PROFILES, stackProfileNamed } from './profiles.ts';
import { isLong, keepsPromises } from './promises-test.ts';
import { replayLine, runSeed } from './run.ts';

const SEED_COUNT_MAX = 6;
const SEED_COUNT_MIN = extent(1, SEED_COUNT_MAX);
const ACKNOWLEDGED_PER_SEED_MIN = 10;

for (const profile of STACK_PROFILES.filter((each) => !isLong(each))) {
  test(`what was acknowledged survives every storm of profile ${profile.name}`, async () => {
    let acknowledged = 0;
    const kinds = new Set<string>();
    let seed = 0;
    const isEnough = () => acknowledged > ACKNOWLEDGED_PER_SEED_MIN * seed;
    // One storm can keep its group without a leader nearly throughout, and then shows little.
    while (seed < SEED_COUNT_MIN || (seed < SEED_COUNT_MAX && !isEnough())) {
      seed++;
      const result = await runSeed(seed, profile);
      equal(result.violation?.sentence, undefined, replayLine(seed, profile.name));
      acknowledged += result.acknowledged;
      for (const kind of result.faults.keys()) kinds.add(kind);
    }
    ok(isEnough(), `the storms let only ${acknowledged} messages through`);
    ok(kinds.size > extent(0, profile.kinds.length / 2), `only ${[...kinds]} ever struck`);
  });
}

// One each; of all profiles in stack.long.test.ts, and as many as one likes by main.ts.
for (const name of ['membership-retention', 'quorum-loss']) {
  keepsPromises(stackProfileNamed(name), [1]);
}

test('a seed is the same run every time', async () => {
  const all = STACK_PROFILES.filter((profile) => !isLong(profile)).map(({ name }) => name);
  const names = extent(['crash'], ['membership-churn', 'quorum-loss', ...all]);
  for (const profile of names.map(stackProfileNamed)) {
    const [first, second] = [await runSeed(7, profile), await runSeed(7, profile)];
    equal(first.digest, second.digest, profile.name);
    equal(first.eventCount, second.eventCount, profile.name);
  }
});

test('other seeds are other runs', async () => {
  const profile = stackProfileNamed('crash');
  const [first, second] = [await runSeed(21, profile), await runSeed(22, profile)];
  ok(first.digest !== second.digest);
});
