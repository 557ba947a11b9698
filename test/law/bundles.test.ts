/** Small worlds with bundles keep the law, and a broker that stores one in part is found. */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import { extent } from '../extent.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { BUNDLE_KEYS, BUNDLES } from './features/bundles.ts';
import { FIXED_TOPICS } from './features/moves.ts';
import { SEVERAL_GROUPS } from './features/several-groups.ts';
import { runScript } from './run.ts';
import { expectLawful } from './sample.ts';
import type { SmallScript } from './small/script.ts';
import type { Plant } from './world/broker-node.ts';

const SEEDS = Array.from({ length: 20 }, (_, at) => at + 1);

function scriptOf(seed: number): SmallScript {
  const steps = [1, 2, 3, 4].map((id) => ({ id, feature: BUNDLES.name, patienceMs: 0, gapMs: 50 }));
  const shape = { brokerGroupCount: 2, members: ['grpc simple'], running: [0] };
  return { seed, shape, features: [SEVERAL_GROUPS, FIXED_TOPICS, BUNDLE_KEYS.name], steps };
}

function planted(wrap: (serve: Broker['serve']) => Broker['serve']): Plant {
  return (options) => {
    const broker = createBroker(options);
    return withOverrides(broker, { serve: wrap(broker.serve.bind(broker)) });
  };
}

const CANARIES: Readonly<Record<string, Plant>> = {
  'a bundle is stored without its last part': planted((serve) => (request, context) => {
    if (request.kind !== 'sendBundle') return serve(request, context);
    const messages = request.messages.map((each) => ({
      ...each,
      body: each.body.subarray(0, each.body.lastIndexOf(0x0a)),
    }));
    return serve({ ...request, messages }, context);
  }),
  'a part that another broker group passes on is confirmed, and not stored': planted(
    (serve) => (request, context) =>
      serve(request.kind === 'outboundPass' ? { ...request, messages: [] } : request, context),
  ),
};

test('bundles of each kind keep the law', async () => {
  const missing = new Set([...BUNDLES.marks!, ...BUNDLE_KEYS.marks!, 'request outboundAwait']);
  for (const seed of SEEDS) {
    const result = await runScript(scriptOf(seed));
    expectLawful(result);
    for (const mark of result.marks.keys()) missing.delete(mark);
    if (missing.size === 0 && extent(true, false)) break;
  }
  deepEqual([...missing], []);
});

for (const [bug, plant] of Object.entries(CANARIES)) {
  test(`found: ${bug}`, async () => {
    for (const seed of SEEDS) {
      const { ledger } = await runScript(scriptOf(seed), { plant, skipsDrain: true });
      if (ledger.violations.some(({ kind }) => kind === 'partial')) return;
    }
    ok(false, 'not found');
  });
}
