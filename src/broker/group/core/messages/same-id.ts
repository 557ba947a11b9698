/** Lists the records with one message id for a caller that reads each before it takes the next. */
import type { PhysicalOffset } from '../../../../base/units.ts';
import { RECONCILE_LIMITS } from '../../../../protocol/requests/reconcile.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { FOUND } from '../../../common/limits/queries.ts';

/**
 * Newest first, followed by those that were stored meanwhile. Without these, a held message that is committed or carried
 * forward during a read would be found in neither place.
 */
export function* offsetsOfId(
  state: DerivedState,
  topic: string,
  messageId: string,
): Generator<PhysicalOffset> {
  let newest = -1;
  for (let round = 0; round < FOUND.roundsMax; round++) {
    const all = state.findById(topic, messageId, RECONCILE_LIMITS.sameIdMax);
    const unseen = all.filter((offset) => offset > newest);
    if (unseen[0] === undefined) return;
    newest = unseen[0];
    yield* unseen;
  }
}
