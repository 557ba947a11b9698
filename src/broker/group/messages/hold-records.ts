/** A message on its way into the log that is in no queue yet, and back out of it. */
import { QueueOffset } from '../../../base/units.ts';
import {
  encodeMessageRecord,
  type StoredMessage,
  SYS_FLAG,
} from '../../../protocol/message/message-record.ts';
import type { TopicConfig } from '../../../store/state/derived-state.ts';
import type { HoldKind } from '../../../store/state/tables/holds/hold-table.ts';
import { commandRecord, type EncodedRecord } from '../leader/proposer.ts';
import type { QueuePlace } from '../leader/queue-appender.ts';
import { encodeHoldHandle, type HoldName } from './hold-handle.ts';
import { chosenQueueOf } from './queue-choice.ts';

/** Why the record is held, and the record, in this order. */
export type HoldRecords = readonly [EncodedRecord, EncodedRecord];

/** It has no place in a queue. */
export function unqueuedAt(storeTimestampMs: number): QueuePlace {
  return { queueId: 0, queueOffset: QueueOffset(0), storeTimestampMs };
}

/** In a held record, which has no offset: its queue is the one that the producer chose. 0.2.0 wrote 0 in both fields. */
const QUEUE_IS_CHOSEN = QueueOffset(1);

/** @param chosenQueueId null: any queue will do */
export function heldAt(storeTimestampMs: number, chosenQueueId: number | null): QueuePlace {
  if (chosenQueueId === null) return unqueuedAt(storeTimestampMs);
  return { queueId: chosenQueueId, queueOffset: QUEUE_IS_CHOSEN, storeTimestampMs };
}

/** The queue in which a held message is to be delivered; null: any. */
export function queueOfHeld(
  config: TopicConfig,
  { queueId, queueOffset }: { readonly queueId: number; readonly queueOffset: number },
): number | null {
  return queueOffset === QUEUE_IS_CHOSEN ? chosenQueueOf(config, queueId) : null;
}

/** @param dueMs when the leader has to do something about it */
export function holdRecordsOf(
  message: StoredMessage,
  holdKind: HoldKind,
  dueMs: number,
): HoldRecords {
  const sysFlag = message.sysFlag | SYS_FLAG.held;
  const bytes = encodeMessageRecord({ ...message, sysFlag });
  const { topic } = message;
  const command = { kind: 'hold', topic, holdKind, dueMs, sizeBytes: bytes.length } as const;
  return [commandRecord(command), { kind: 'message', bytes }];
}

/** What its sender hears of a message that is held, also when it sends it again. */
export function heldPlaceOf(name: HoldName, queueId: number) {
  const recallHandle = encodeHoldHandle(name);
  return { queueId, queueOffset: QueueOffset(0), physicalOffset: name.holdId, recallHandle };
}

export function isHeld({ sysFlag }: StoredMessage): boolean {
  return (sysFlag & SYS_FLAG.held) !== 0;
}

/** The message that consumers get, at its place in a queue. */
export function deliveredAt(
  message: StoredMessage,
  place: QueuePlace,
  storeHost: string,
): StoredMessage {
  return { ...message, ...place, sysFlag: message.sysFlag & ~SYS_FLAG.held, storeHost };
}
