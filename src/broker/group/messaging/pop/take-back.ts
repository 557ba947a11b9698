/** Makes the messages of a poll that was cancelled visible again. They lose no attempt. */

import type { Term } from '../../../../base/units.ts';
import { successorOf } from '../../../common/receipt-handle.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import type { DeliveryName } from '../../core/messages/in-flight.ts';

/** @param given deliveries of one consumer group and topic */
export function takeBack(context: GroupContext, term: Term, given: readonly DeliveryName[]): void {
  const { proposer, time } = context;
  const [first] = given;
  if (first === undefined) return;
  const invisibleUntilMs = time.nowMs();
  const records = given.map((name) =>
    commandRecord({
      kind: 'changeInvisible',
      ...name,
      invisibleUntilMs,
      isSuspended: true,
      newDeliveryId: successorOf(name.deliveryId),
    }),
  );
  runInBackground(async () => {
    await proposer.propose(term, records);
    // A poll that has come meanwhile may wait in a new dispatcher.
    context.wake(first.group, first.topic);
  });
}
