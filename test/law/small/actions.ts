/** What the steps of a small world are drawn from: every feature of the law that acts on an ideal log. */
import { FEATURES } from '../features/all.ts';
import { BUNDLES } from '../features/bundles.ts';
import type { Feature } from '../features/feature.ts';
import { SENDS } from '../features/sends.ts';
import { RECALL_BY_KEY } from '../features/timers.ts';
import { OWN_ACTIONS, SAME_OBJECTS, SETTLING, TIME_PASSES } from './own-actions.ts';

export const SMALL_FEATURES: readonly Feature[] = [...FEATURES, ...OWN_ACTIONS];

export const MESSAGE_NAMES = [
  ...SENDS.map(({ name }) => name),
  ...['runs of a message group', 'selectors', 'put back'],
  ...SAME_OBJECTS.map(({ name }) => name),
];

/** Messages and waiting do not count among the actions of a world. */
export function isAction(name: string): boolean {
  return ![...MESSAGE_NAMES, BUNDLES.name, RECALL_BY_KEY.name, TIME_PASSES, SETTLING].includes(
    name,
  );
}
