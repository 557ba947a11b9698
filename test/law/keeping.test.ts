/** With topics that keep what is unconsumed, the law holds without the excuse of retention. */
import { equal, fail, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import { keepingTopics } from '../../src/store/state/features/keeping/tables.ts';
import type { Tables } from '../../src/store/state/tables/tables.ts';
import { extent } from '../extent.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { KEEPING } from './features/keeping.ts';
import { featuresOf, reportOf, runSeed } from './run.ts';
import type { Plant } from './world/broker-node.ts';

const EXPIRING = [KEEPING.name, 'retention by age', 'retention of a topic'];
const LATE = [...EXPIRING, 'grpc sends', 'grpc simple', 'members come and go', 'failing listeners'];
const SEED_COUNT_MAX = 20;

async function expectClean(seed: number, only: readonly string[]): Promise<void> {
  const result = await runSeed(seed, { only });
  equal(result.ledger.violations.length, 0, reportOf(result, only));
  ok(result.marks.has(KEEPING.name));
}

test('the law holds beside all other features', async () => {
  for (let seed = 1; seed <= extent(2, 12); seed++) {
    const others = featuresOf(seed).filter((name) => !name.endsWith('made anew'));
    await expectClean(seed, [...others, ...EXPIRING]);
  }
});

/** A maximum retention overrides the setting. */
const expiresAllTheSame: Plant = (options) => {
  const broker = createBroker(options);
  const serve: Broker['serve'] = (request, context) => {
    const isLimit = request.kind === 'topicChange' && (request.maxRetentionMs ?? 0) > 0;
    return broker.serve(isLimit ? { ...request, keepsUnconsumed: false } : request, context);
  };
  return withOverrides(broker, { serve });
};

/** The leader plans retention as if no topic kept anything, as it does for a moment after a reset. */
const plansBlindly: Plant = (options) => {
  const { replica } = options;
  const { tables } = replica.state;
  const of: Tables['of'] = (form) =>
    withOverrides(tables.of(form), form.letter === keepingTopics.letter ? { *rows() {} } : {});
  const state = withOverrides(replica.state, { tables: withOverrides(tables, { of }) });
  return createBroker({ ...options, replica: withOverrides(replica, { state }) });
};

test('found: a maximum retention takes unconsumed messages; apply alone prevents that', async (t) => {
  for (let seed = 1; seed <= SEED_COUNT_MAX; seed++) {
    const { ledger } = await runSeed(seed, { only: LATE, plant: expiresAllTheSame });
    const found = ledger.violations.find(({ kind }) => kind === 'unaccounted');
    if (found === undefined) continue;
    t.diagnostic(`seed ${seed}: ${found.sentence}`);
    const blind = await runSeed(seed, { only: LATE, plant: plansBlindly });
    // The model of the account takes every removal in the log for done, also one that `apply` has refused.
    const losses = blind.ledger.violations.filter(({ kind }) => kind !== 'miscounted');
    equal(losses.length, 0, reportOf(blind, LATE));
    return expectClean(seed, LATE);
  }
  fail(`not found in ${SEED_COUNT_MAX} seeds`);
});
