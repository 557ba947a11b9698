/**
 * Many calls or replies in one message of a stream, each with the number that its caller gave it:
 *
 *     | number u32 | size u32 | bytes | ...
 *
 * An empty call cancels the open poll with its number. An empty reply says that the call could not be read.
 */
import { viewOf } from '../base/bytes.ts';
import type { Loan } from '../base/loan.ts';
import { CodecError } from './schema.ts';

export interface NumberedBytes {
  readonly number: number;
  readonly bytes: Uint8Array;
}

export const CALL_HEADER_SIZE_BYTES = 8;

export function appendToCallFrame(frame: Loan, { number, bytes }: NumberedBytes): void {
  const at = frame.extend(CALL_HEADER_SIZE_BYTES + bytes.length);
  frame.view.setUint32(at, number);
  frame.view.setUint32(at + 4, bytes.length);
  frame.bytes.set(bytes, at + CALL_HEADER_SIZE_BYTES);
}

/** @throws CodecError when the sizes do not add up */
export function decodeCallFrame(frame: Uint8Array): readonly NumberedBytes[] {
  const view = viewOf(frame);
  const parts: NumberedBytes[] = [];
  for (let at = 0; at < frame.length;) {
    const from = at + CALL_HEADER_SIZE_BYTES;
    const end = from > frame.length ? from : from + view.getUint32(at + 4);
    if (end > frame.length) throw new CodecError('A frame of calls ends in the middle of one');
    parts.push({ number: view.getUint32(at), bytes: frame.subarray(from, end) });
    at = end;
  }
  return parts;
}
