/** Turns some small worlds into those of a ledger: its messages are ordered and their letters hold, or its timers are recalled by key. */
import { Prng } from '../../prng.ts';
import { POISON } from '../clients/application.ts';
import { CONSUMER_KINDS } from '../features/consumers.ts';
import { KEYED } from '../features/keyed.ts';
import { LETTER_HOLDS } from '../features/letter-holds.ts';
import { RECALL_BY_KEY } from '../features/timers.ts';
import { PLAIN_KINDS } from './outline.ts';
import type { SmallScript } from './script.ts';

const DELAYS = ['grpc delays', 'classic delays'];

export function asLedger(script: SmallScript): SmallScript {
  const random = new Prng(script.seed, 'ledger');
  const pulls = CONSUMER_KINDS.some(
    ({ keepsOffsets, name }) => keepsOffsets && script.shape.members.includes(name),
  );
  const [holds, recalls] = [!pulls && random.chance(1, 3), random.chance(1, 8)];
  const hasKeys = script.steps.some(({ feature }) => feature === KEYED.name);
  const castOf = (feature: string): string => {
    if (DELAYS.includes(feature) && random.chance(1, 3)) return RECALL_BY_KEY.name;
    if (!PLAIN_KINDS.includes(feature)) return feature;
    if (recalls && random.chance(1, 2)) return RECALL_BY_KEY.name;
    return holds ? 'message groups' : feature;
  };
  const habits = [
    ...(holds ? [LETTER_HOLDS.name, 'failing listeners'] : []),
    ...(holds && random.chance(1, 2) ? [POISON] : []),
    ...(hasKeys ? [RECALL_BY_KEY.name] : []),
  ];
  return {
    ...script,
    features: [...new Set([...script.features, ...habits])],
    steps: script.steps.map((step) => ({ ...step, feature: castOf(step.feature) })),
  };
}
