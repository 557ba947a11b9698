/** With topics that keep what is unconsumed, the law holds without the excuse of retention. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import { keepingTopics } from '../../src/store/state/features/keeping/tables.ts';
import type { Tables } from '../../src/store/state/tables/tables.ts';
import { extent } from '../extent.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { KEEPING } from './features/keeping.ts';
import { Replays } from './replays.ts';
import { runScript } from './run.ts';
import { Sample, SHORT } from './sample.ts';
import { allFeatures, featuresOf } from './script.ts';
import type { Plant } from './world/broker-node.ts';

const EXPIRING = [KEEPING.name, 'retention by age', 'retention of a topic'];
const LATE = [...EXPIRING, 'grpc sends', 'grpc simple', 'members come and go', 'failing listeners'];

test('the law holds beside all other features', async () => {
  const sample = new Sample();
  for (const seed of extent([2], [1, 2, 3, 4])) {
    const others = featuresOf(seed).filter((name) => !name.endsWith('made anew'));
    const { marks } = await sample.run(seed, { only: [...others, ...EXPIRING], pace: 2 });
    ok(marks.has(KEEPING.name));
  }
  sample.expectStrict();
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
    withOverrides(tables.of(form), form.prefix === keepingTopics.prefix ? { *rows() {} } : {});
  const state = withOverrides(replica.state, { tables: withOverrides(tables, { of }) });
  return createBroker({ ...options, replica: withOverrides(replica, { state }) });
};

const replays = new Replays(import.meta.url);

test('found: a maximum retention takes unconsumed messages; apply alone prevents that', async (t) => {
  const options = { ...SHORT, only: [...allFeatures(false), KEEPING.name], stressed: LATE };
  const script = await replays.expectFound(
    t,
    () => ({ ...options, plant: expiresAllTheSame }),
    ({ kind }) => kind === 'unaccounted',
  );
  const { ledger } = await runScript(script, { plant: plansBlindly });
  deepEqual(
    ledger.violations.map(({ sentence }) => sentence),
    [],
  );
});
