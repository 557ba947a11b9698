/**
 * Many calls or replies in one message of a stream, each with the number that its caller gave it:
 *
 *     | number u32 | size u32 | bytes | ...
 *
 * An empty call cancels the open poll with its number. An empty reply says that the call could not be read.
 */
import { viewOf } from '../base/bytes.ts';
import { CodecError } from './schema.ts';

export interface NumberedBytes {
  readonly number: number;
  readonly bytes: Uint8Array;
}

const HEADER_SIZE_BYTES = 8;

export function encodeCallFrame(parts: readonly NumberedBytes[]): Buffer {
  let sizeBytes = 0;
  for (const { bytes } of parts) sizeBytes += HEADER_SIZE_BYTES + bytes.length;
  const frame = Buffer.allocUnsafe(sizeBytes);
  const view = viewOf(frame);
  let at = 0;
  for (const { number, bytes } of parts) {
    view.setUint32(at, number);
    view.setUint32(at + 4, bytes.length);
    frame.set(bytes, at + HEADER_SIZE_BYTES);
    at += HEADER_SIZE_BYTES + bytes.length;
  }
  return frame;
}

/** @throws CodecError when the sizes do not add up */
export function decodeCallFrame(frame: Uint8Array): readonly NumberedBytes[] {
  const view = viewOf(frame);
  const parts: NumberedBytes[] = [];
  for (let at = 0; at < frame.length; ) {
    const from = at + HEADER_SIZE_BYTES;
    const end = from > frame.length ? from : from + view.getUint32(at + 4);
    if (end > frame.length) throw new CodecError('A frame of calls ends in the middle of one');
    parts.push({ number: view.getUint32(at), bytes: frame.subarray(from, end) });
    at = end;
  }
  return parts;
}
