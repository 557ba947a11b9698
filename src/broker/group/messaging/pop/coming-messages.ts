/**
 * Lets a waiting poll take messages that are proposed and not applied yet. Their delivery then follows them in the log, usually in
 * the same entry, and the consumer waits for one commit instead of two. It is still answered only when the delivery is applied.
 *
 * A later proposal of a leadership is applied only after all earlier ones (core/leader/queue-appender.ts), so the offset of such a
 * delivery cannot name another message.
 */

import { viewOf } from '../../../../base/bytes.ts';
import type { QueueOffset, Term } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import { MessageIndexReader } from '../../../../protocol/message/message-index-fields.ts';
import type { QueueUnit } from '../../../../store/state/derived-state.ts';
import type { GroupContext } from '../../core/context.ts';
import { isPlainRecord } from '../../core/messages/message-reader.ts';
import type { Poll } from './poll.ts';

/** Its physical offset is 0: the record has no place in the log yet. */
export interface ComingUnit extends QueueUnit {
  readonly record: Uint8Array;
}

export function isComing(unit: QueueUnit): unit is ComingUnit {
  return 'record' in unit;
}

const reader = new MessageIndexReader();

/** Filters and order are decided on applied messages. Other ports than gRPC do not poll with `readsRecords`. */
export function takesComing({ state }: GroupContext, poll: Poll | undefined): boolean {
  if (poll === undefined || state.featureLevel < LEVEL_OF.deliveryRanges) return false;
  const { isInQueueOrder, isLite, readsRecords } = poll.request;
  return (
    poll.mayWait && poll.matcher.takesAll && readsRecords === true && !isInQueueOrder && !isLite
  );
}

/** @returns null if no such message is proposed, or it is ordered, compressed or addressed */
export function comingUnit(
  { appender }: GroupContext,
  queue: { readonly term: Term; readonly topic: string; readonly queueId: number },
  at: QueueOffset,
): ComingUnit | null {
  const record = appender.queuedRecord(queue, at);
  if (record === null) return null;
  const { orderKey, physicalOffset, sizeBytes, storeTimestampMs, tagsCode } = reader.read(
    record,
    viewOf(record),
    0,
  );
  const unit = { orderKey, physicalOffset, sizeBytes, storeTimestampMs, tagsCode, record };
  return orderKey === NO_ORDER && isPlainRecord(record, unit) ? unit : null;
}
