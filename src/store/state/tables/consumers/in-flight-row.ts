/**
 * The row of a run of deliveries that are not acknowledged. Its key has the highest offset, which is usually acknowledged
 * last. No other run has that offset, so keys never clash.
 */
import { readU64, viewOf } from '../../../../base/bytes.ts';
import { QueueOffset } from '../../../../base/units.ts';
import { TABLE, u64Key } from '../../kv/key-codec.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import type { Doubt, InFlight } from '../values.ts';
import { lastOf, type Run } from './deliveries.ts';

const FIXED_SIZE_BYTES = 4 + 8 + 1 + 8 + 1;
const MARK = { suspended: 1, suspect: 2, doubts: 4 } as const;

/** Size of the queue offset that ends a key. */
export const QUEUE_OFFSET_SIZE_BYTES = 8;

/** @param suffix see progress-key.ts */
export function inFlightKeyOf(suffix: string, queueOffset: QueueOffset): string {
  return TABLE.inFlight + suffix + u64Key(queueOffset);
}

export function suffixIn(key: string): string {
  return key.slice(TABLE.inFlight.length, key.length - QUEUE_OFFSET_SIZE_BYTES);
}

export function encodeInFlight(rows: RowWriter, run: Run): Uint8Array {
  const { offsets, shared: delivery } = run;
  const otherCount = offsets.length - 1;
  const { deliveryId, clientId, attemptId, relay, doubts, isSuspect, isSuspended } = delivery;
  const marks =
    (isSuspended ? MARK.suspended : 0) |
    (isSuspect ? MARK.suspect : 0) |
    (doubts ? MARK.doubts : 0);
  const doubtsBytes = doubts?.reduce((sum, doubt) => sum + sizeOf(doubt), 0) ?? 0;
  const row = rows
    .begin(FIXED_SIZE_BYTES + doubtsBytes + otherCount, deliveryId, clientId, attemptId, relay)
    .text(deliveryId)
    .u32(delivery.attempt)
    .u64(delivery.invisibleUntilMs)
    .text(clientId)
    .u8(delivery.autoRenew ? 1 : 0)
    .text(attemptId)
    .u64(delivery.firstDeliveredAtMs);
  // Rows of level 1 end here.
  const hasMarks = marks !== 0 || otherCount > 0;
  if (relay !== '' || hasMarks) row.text(relay);
  if (hasMarks) row.u8(marks);
  // A delivery with doubts has a row of its own.
  for (const doubt of doubts ?? [])
    row.text(doubt.clientId).text(doubt.deliveryId).u64(doubt.invisibleUntilMs);
  for (let at = 0; at < otherCount; at++) row.u8(lastOf(run) - offsets[at]!); // below the length
  return row.finish();
}

function sizeOf({ clientId, deliveryId }: Doubt): number {
  return 2 + Buffer.byteLength(clientId) + 2 + Buffer.byteLength(deliveryId) + 8;
}

export function decodeInFlight(value: Uint8Array, queueOffset: QueueOffset): Run {
  const row = new RowReader(value);
  const delivery: InFlight = {
    queueOffset,
    deliveryId: row.text(),
    attempt: row.u32(),
    invisibleUntilMs: row.u64(),
    clientId: row.text(),
    autoRenew: row.u8() === 1,
    attemptId: row.text(),
    firstDeliveredAtMs: row.u64(),
    relay: row.isAtEnd ? '' : row.text(),
    isSuspended: false,
  };
  const marks = row.isAtEnd ? 0 : row.u8();
  const doubts = (marks & MARK.doubts) === 0 ? null : readDoubts(row);
  const offsets: QueueOffset[] = [];
  while (!row.isAtEnd) offsets.push(QueueOffset(queueOffset - row.u8()));
  offsets.push(queueOffset);
  if (marks === 0) return { shared: delivery, offsets };
  const shared: InFlight = {
    ...delivery,
    isSuspended: (marks & MARK.suspended) !== 0,
    ...((marks & MARK.suspect) !== 0 && { isSuspect: true }),
    ...(doubts && { doubts }),
  };
  return { shared, offsets };
}

function readDoubts(row: RowReader): readonly Doubt[] {
  const doubts: Doubt[] = [];
  while (!row.isAtEnd)
    doubts.push({ clientId: row.text(), deliveryId: row.text(), invisibleUntilMs: row.u64() });
  return doubts;
}

/** Decodes no text, for scans of all rows. */
export function outlineOf(value: Uint8Array): Readonly<Record<'count' | 'dueMs', number>> {
  const view = viewOf(value);
  const afterText = (at: number): number => at + 2 + view.getUint16(at);
  const dueAt = afterText(0) + 4;
  const autoRenewAt = afterText(dueAt + 8);
  const relayAt = afterText(autoRenewAt + 1) + 8;
  const marksAt = relayAt < value.length ? afterText(relayAt) : relayAt;
  const isAlone = marksAt === value.length || (view.getUint8(marksAt) & MARK.doubts) !== 0;
  return { count: isAlone ? 1 : value.length - marksAt, dueMs: readU64(view, dueAt) };
}
