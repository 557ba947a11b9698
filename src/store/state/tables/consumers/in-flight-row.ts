/** The row of a delivery that is not acknowledged; its queue offset is in the key. */
import { readU64, viewOf } from '../../../../base/bytes.ts';
import type { QueueOffset } from '../../../../base/units.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import type { Doubt, InFlight } from '../values.ts';

const ATTEMPT_SIZE_BYTES = 4;
const FIXED_SIZE_BYTES = ATTEMPT_SIZE_BYTES + 8 + 1 + 8 + 1;
const MARK = { suspended: 1, suspect: 2, doubts: 4 } as const;

export function encodeInFlight(rows: RowWriter, delivery: InFlight): Uint8Array {
  const { deliveryId, clientId, attemptId, relay, doubts, isSuspect, isSuspended } = delivery;
  const marks =
    (isSuspended ? MARK.suspended : 0) |
    (isSuspect ? MARK.suspect : 0) |
    (doubts ? MARK.doubts : 0);
  const doubtsBytes = doubts?.reduce((sum, doubt) => sum + sizeOf(doubt), 0) ?? 0;
  const row = rows
    .begin(FIXED_SIZE_BYTES + doubtsBytes, deliveryId, clientId, attemptId, relay)
    .text(deliveryId)
    .u32(delivery.attempt)
    .u64(delivery.invisibleUntilMs)
    .text(clientId)
    .u8(delivery.autoRenew ? 1 : 0)
    .text(attemptId)
    .u64(delivery.firstDeliveredAtMs);
  // Rows of level 1 end here.
  if (relay !== '' || marks !== 0) row.text(relay);
  if (marks !== 0) row.u8(marks);
  if (doubts !== undefined)
    for (const each of doubts)
      row.text(each.clientId).text(each.deliveryId).u64(each.invisibleUntilMs);
  return row.finish();
}

function sizeOf({ clientId, deliveryId }: Doubt): number {
  return 2 + Buffer.byteLength(clientId) + 2 + Buffer.byteLength(deliveryId) + 8;
}

export function decodeInFlight(value: Uint8Array, queueOffset: QueueOffset): InFlight {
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
  row.end();
  if (marks === 0) return delivery;
  const isSuspended = (marks & MARK.suspended) !== 0;
  return {
    ...delivery,
    isSuspended,
    ...((marks & MARK.suspect) !== 0 && { isSuspect: true }),
    ...(doubts && { doubts }),
  };
}

function readDoubts(row: RowReader): readonly Doubt[] {
  const doubts: Doubt[] = [];
  while (!row.isAtEnd)
    doubts.push({ clientId: row.text(), deliveryId: row.text(), invisibleUntilMs: row.u64() });
  return doubts;
}

/** Decodes this field only, for scans of all rows. */
export function invisibleUntilIn(value: Uint8Array): number {
  const view = viewOf(value);
  return readU64(view, 2 + view.getUint16(0) + ATTEMPT_SIZE_BYTES);
}
