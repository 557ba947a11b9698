/**
 * One entry of a consume queue in bytes: RocketMQ's 20-byte unit plus the store time. Chunks hold a fixed
 * number of them (docs/format/derived-state.md).
 */
import { assert } from '../../../../base/assert.ts';
import { u32At, u64At, writeU64 } from '../../../../base/bytes.ts';
import { PhysicalOffset } from '../../../../base/units.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import type { QueueUnit } from '../values.ts';

const PHYSICAL_OFFSET_AT = 0; // u64
const SIZE_AT = PHYSICAL_OFFSET_AT + 8; // u32
const ORDER_KEY_AT = SIZE_AT + 4; // u32: without one the sign of the tags code
const TAGS_CODE_AT = ORDER_KEY_AT + 4; // i32
const STORE_TIMESTAMP_AT = TAGS_CODE_AT + 4; // u64
export const QUEUE_UNIT_SIZE_BYTES = STORE_TIMESTAMP_AT + 8;
assert(QUEUE_UNIT_SIZE_BYTES === 28, 'a consume queue unit is 28 bytes');

export const UNITS_PER_CHUNK = 64;
export const QUEUE_CHUNK_SIZE_BYTES = UNITS_PER_CHUNK * QUEUE_UNIT_SIZE_BYTES;

export function writeQueueUnit(view: DataView, at: number, unit: QueueUnit): void {
  writeU64(view, at + PHYSICAL_OFFSET_AT, unit.physicalOffset);
  view.setUint32(at + SIZE_AT, unit.sizeBytes);
  view.setInt32(at + ORDER_KEY_AT, unit.orderKey !== NO_ORDER ? unit.orderKey : signOf(unit));
  view.setInt32(at + TAGS_CODE_AT, unit.tagsCode);
  writeU64(view, at + STORE_TIMESTAMP_AT, unit.storeTimestampMs);
}

export function readQueueUnit(chunk: Uint8Array, at: number): QueueUnit {
  return {
    physicalOffset: PhysicalOffset(u64At(chunk, at + PHYSICAL_OFFSET_AT)),
    sizeBytes: u32At(chunk, at + SIZE_AT),
    tagsCode: u32At(chunk, at + TAGS_CODE_AT) | 0,
    storeTimestampMs: u64At(chunk, at + STORE_TIMESTAMP_AT),
    orderKey: readOrderKey(chunk, at),
  };
}

export function readOrderKey(chunk: Uint8Array, at: number): number {
  const word = u32At(chunk, at + ORDER_KEY_AT) | 0;
  return word === 0 || word === -1 ? NO_ORDER : word >>> 0;
}

function signOf({ tagsCode }: QueueUnit): number {
  return tagsCode < 0 ? -1 : 0;
}
