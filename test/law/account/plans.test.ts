/** Small worlds compare confirmed plans with the account, and find a plan that is wrong. */
import { fail } from 'node:assert/strict';
import { test } from 'node:test';
import { type Broker, createBroker } from '../../../src/broker/group/broker.ts';
import { withOverrides } from '../../stack/planted/with-overrides.ts';
import { type RunOptions, runScript } from '../run.ts';
import { expectLawful } from '../sample.ts';
import { smallScriptOf } from '../small/draw.ts';
import type { Plant } from '../world/broker-node.ts';
import { CONFIRMED_PLANS } from './plans.ts';

const SEED_COUNT = 2_000;

type Result = Awaited<ReturnType<typeof runScript>>;

async function search(action: string, options: RunOptions, isFound: (result: Result) => boolean) {
  for (let seed = 1; seed <= SEED_COUNT; seed++) {
    const script = smallScriptOf(seed);
    const hasAction = script.steps.some(({ feature }) => feature === action);
    if (!hasAction || !script.features.includes(CONFIRMED_PLANS)) continue;
    if (isFound(await runScript(script, options))) return;
  }
  fail('not found');
}

for (const cause of ['reset', 'purge']) {
  test(`a world reaches a ${cause} whose loss is compared with its plan`, () =>
    search(cause, {}, (result) => {
      expectLawful(result);
      return result.marks.has(`the plan of a ${cause} is its loss`);
    }));
}

/** As version 0.6.0 did: the plan is the difference of two offsets, and the change is not held to it. */
const countsOffsets: Plant = (options) => {
  const broker = createBroker(options);
  const serve: Broker['serve'] = async (request, context) => {
    if (request.kind !== 'resetOffset') return broker.serve(request, context);
    const answer = await broker.serve({ ...request, confirmed: undefined }, context);
    if (answer.kind !== 'offsetReset') return answer;
    const queues = answer.queues.map(({ plan, ...queue }) => ({
      ...queue,
      plan: plan && { ...plan, inFlightCount: 0, blockedCount: 0, retriedCount: 0, repeatCount: 0 },
    }));
    return { ...answer, queues };
  };
  return withOverrides(broker, { serve });
};

test('found: the plan of a reset counts only the messages between two offsets', () =>
  search('reset', { plant: countsOffsets }, ({ ledger }) =>
    ledger.violations.some(({ sentence }) => /a reset was confirmed for/.test(sentence)),
  ));
