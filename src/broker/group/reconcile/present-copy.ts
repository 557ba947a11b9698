/**
 * Whether this group has a lost message after all: its producer got no answer and sent it again, or another old log had
 * it too. As for any repeated send, the id alone proves nothing, and in doubt the message is stored twice.
 */
import { CorruptionError } from '../../../base/errors.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import {
  CHECK_TIMES_PROPERTY,
  TRANSACTION_ID_PROPERTY,
} from '../../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../../protocol/message/message-record.ts';
import { RECONCILE_LIMITS, type ResentMessage } from '../../../protocol/requests/reconcile.ts';
import { HOLD_KIND } from '../../../store/state/tables/holds/hold-table.ts';
import { identityOfStored, isSameMessage } from '../../common/message-identity.ts';
import type { GroupContext } from '../context.ts';
import { isHeld } from '../messages/hold-records.ts';
import { readMessageAt } from '../messages/message-reader.ts';

export async function hasPresentCopy(
  { replica, state }: GroupContext,
  message: StoredMessage,
  { form, hasEquals }: ResentMessage,
  forkOffset: PhysicalOffset,
): Promise<boolean> {
  const lost = identityAsSent(message);
  if (lost === null || hasEquals) return false;
  const { topic, messageId } = lost;
  for (const offset of state.findByKey(topic, messageId, RECONCILE_LIMITS.sameIdMax)) {
    // The lost leader knew those, and took its message for a new one.
    if (offset < forkOffset) break;
    const copy = await readMessageAt(replica.log, offset).catch(unlessDamaged);
    const found = copy === null ? null : identityAsSent(copy);
    if (copy === null || found === null || !isSameMessage(lost, found)) continue;
    // It may be an equal message from before the fork that was carried on or released since.
    if (form !== 'plain' && copy.bornTimestampMs < message.bornTimestampMs) continue;
    // A producer that committed had its answer, so a later send began another transaction.
    if (form === 'committed' && found.origin !== lost.origin) continue;
    if (!isHeld(copy) || form === 'delayed') return true;
    // An ended transaction counts only by its message in a queue.
    const holdId = state.holds.nameOf(topic, offset);
    const hold = holdId === null ? null : state.holds.get(topic, holdId);
    if (hold !== null && hold.holdKind !== HOLD_KIND.ended) return true;
  }
  return false;
}

/** Without what a commit adds. */
function identityAsSent(message: StoredMessage) {
  const properties = new Map(message.properties);
  properties.delete(TRANSACTION_ID_PROPERTY);
  properties.delete(CHECK_TIMES_PROPERTY);
  return identityOfStored({ ...message, properties });
}

/** The scrubber reports damage; here the record counts as another message. */
function unlessDamaged(error: unknown): null {
  if (!(error instanceof CorruptionError)) throw error;
  return null;
}
