/** Messages that a poll has passed for a member with another filter. They are in flight without a consumer, and due at once. */
import type { QueueOffset } from '../../../../base/units.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import { isLeft, leftDelivery } from './deliveries.ts';
import type { QueueDeliveries } from './formats.ts';
import type { InFlightTable } from './in-flight-table.ts';
import type { State } from './progress-state.ts';

/** A message with a message group is never left: it waits in that group. @param passed what the command passes as new */
export function applyLeft(
  table: InFlightTable,
  state: State,
  { left = [], unwanted = [] }: QueueDeliveries,
  passed: { readonly from: QueueOffset; readonly end: QueueOffset; readonly atMs: number },
): void {
  for (const { queueOffset } of left) {
    if (queueOffset < passed.from || queueOffset >= passed.end) continue;
    if (state.inFlight.at(queueOffset) !== null) continue;
    table.put(state, leftDelivery(queueOffset, passed.atMs));
    state.order.begin(queueOffset, NO_ORDER);
  }
  for (const { queueOffset } of unwanted) {
    const delivery = state.inFlight.at(queueOffset);
    if (delivery !== null && isLeft(delivery)) table.end(state, [queueOffset]);
  }
}
