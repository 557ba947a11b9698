/** Converts between a message and its held record, which is in the log but in no queue yet. */

import { viewOf } from '../../../../base/bytes.ts';
import { QueueOffset } from '../../../../base/units.ts';
import {
  encodeMessageRecord,
  type StoredMessage,
  SYS_FLAG,
  SYS_FLAG_AT,
} from '../../../../protocol/message/message-record.ts';
import type { QueuePlace } from '../../../../protocol/message-contents.ts';
import type { DerivedState, TopicConfig } from '../../../../store/state/derived-state.ts';
import type { HoldKind } from '../../../../store/state/tables/holds/hold-table.ts';
import { commandRecord, type EncodedRecord } from '../leader/proposer.ts';
import { encodeHoldHandle, type HoldName } from './hold-handle.ts';
import { chosenQueueOf } from './queue-choice.ts';

/** The `hold` command and the message record, in this order. */
export type HoldRecords = readonly [EncodedRecord, EncodedRecord];

/** The placeholder position of a message that is in no queue. */
export function unqueuedAt(storeTimestampMs: number): QueuePlace {
  return { queueId: 0, queueOffset: QueueOffset(0), storeTimestampMs };
}

/** Marks in the offset field of a held record that the producer chose the queue. 0.2.0 wrote 0 in both fields. */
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

/** @param dueMs when the leader must act on the hold */
export function holdRecordsOf(
  message: StoredMessage,
  holdKind: HoldKind,
  dueMs: number,
): HoldRecords {
  return holdOfRecord(message.topic, encodeMessageRecord(message), holdKind, dueMs);
}

/** @param bytes a message record, which this marks as held */
export function holdOfRecord(
  topic: string,
  bytes: Uint8Array,
  holdKind: HoldKind,
  dueMs: number,
): HoldRecords {
  const view = viewOf(bytes);
  view.setInt32(SYS_FLAG_AT, view.getInt32(SYS_FLAG_AT) | SYS_FLAG.held);
  const command = { kind: 'hold', topic, holdKind, dueMs, sizeBytes: bytes.length } as const;
  return [commandRecord(command), { kind: 'message', bytes }];
}

/** The position reported to the producer of a held message, also on a repeated send. */
export function heldPlaceOf(state: DerivedState, name: HoldName, queueId: number) {
  const recallHandle = encodeHoldHandle(state, name);
  return { queueId, queueOffset: QueueOffset(0), physicalOffset: name.holdId, recallHandle };
}

/** The message that consumers get, at its place in a queue. */
export function deliveredAt(
  message: StoredMessage,
  place: QueuePlace,
  storeHost: string,
): StoredMessage {
  return { ...message, ...place, sysFlag: message.sysFlag & ~SYS_FLAG.held, storeHost };
}
