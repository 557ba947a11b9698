import type { DerivedState, MessagePlace } from '../../src/store/state/derived-state.ts';
import { idTermOf } from '../../src/store/state/tables/messages/index-terms.ts';

/** The oldest message of the de-duplication window that has the id. */
export function firstPlaceOf(state: DerivedState, topic: string, id: string): MessagePlace | null {
  const first = state.placesOfId(topic, idTermOf(id), Number.POSITIVE_INFINITY).at(-1);
  if (first === undefined) return null;
  const { queueId, queueOffset, physicalOffset } = first;
  return { queueId, queueOffset, physicalOffset };
}
