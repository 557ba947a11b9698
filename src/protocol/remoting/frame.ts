/**
 * Frames of RocketMQ's classic protocol, in both directions of one connection:
 *
 *     u32 size of the rest │ u8 form of the header, u24 its size │ header │ body
 *
 * Invariant: an answer uses the header form of its request, because some clients read only one form.
 */

import { fail } from '../../base/assert.ts';
import { ByteBuilder } from '../../base/byte-builder.ts';
import { CorruptionError } from '../../base/errors.ts';
import { type FrameRange, FrameSplitter, SIZE_SIZE_BYTES } from '../../base/frame-splitter.ts';
import { KIB } from '../../base/sizes.ts';
import { decodeBinaryHeader, encodeBinaryHeader } from './binary-header.ts';
import type { FrameHeader } from './header-flags.ts';
import { decodeJsonHeader, writeJsonHeader } from './json-header.ts';
import { FRAME_LIMITS as LIMITS } from './limits.ts';
import type { ExtFields } from './object-fields.ts';

const HEADER_SIZE_SIZE_BYTES = 4;
export const HEADER_AT = SIZE_SIZE_BYTES + HEADER_SIZE_SIZE_BYTES;
const HEADER_SIZE_MASK = 0xff_ffff;
const HEADER_FORM_SHIFT = 24;

/** Header forms, indexed by their number in a frame. */
const HEADER_FORMS = ['json', 'binary'] as const;
export type HeaderForm = (typeof HEADER_FORMS)[number];

export type { ExtFields };

export interface Frame extends FrameHeader {
  readonly form: HeaderForm;
  readonly body: Uint8Array;
}

/** A body up to this size is copied: that costs less than a piece of its own. */
const COPIED_BODY_SIZE_BYTES_MAX = 4 * KIB;
/** A piece ends with the frame that passes this size, which bounds the buffer below. */
const PIECE_SIZE_BYTES = 256 * KIB;
const piece = new ByteBuilder();

/**
 * Frames that leave together, in as few pieces as is cheap.
 * @throws InvariantError when a frame exceeds its limit; callers check their answers before
 */
export function encodeFrames(frames: readonly Frame[]): readonly Uint8Array[] {
  const pieces: Uint8Array[] = [];
  piece.clear();
  for (const frame of frames) {
    writeHead(frame);
    const { body } = frame;
    if (body.length > COPIED_BODY_SIZE_BYTES_MAX) pieces.push(piece.take(), body);
    else if (body.length > 0) piece.append(body);
    if (piece.length > PIECE_SIZE_BYTES) pieces.push(piece.take());
  }
  if (piece.length > 0) pieces.push(piece.take());
  return pieces;
}

function writeHead(frame: Frame): void {
  const at = piece.length;
  // The two sizes are known after the header.
  piece.u32(0).u32(0);
  if (frame.form === 'json') writeJsonHeader(piece, frame);
  else piece.append(encodeBinaryHeader(frame));
  const headerSizeBytes = piece.length - at - HEADER_AT;
  const sizeBytes = HEADER_SIZE_SIZE_BYTES + headerSizeBytes + frame.body.length;
  if (sizeBytes > LIMITS.sizeBytesMax) fail('a frame fits its limit', { sizeBytes });
  const formNumber = HEADER_FORMS.indexOf(frame.form);
  piece.view.setUint32(at, sizeBytes);
  piece.view.setUint32(at + SIZE_SIZE_BYTES, (formNumber << HEADER_FORM_SHIFT) | headerSizeBytes);
}

/** Assembles frames from received chunks. */
export class FrameReader {
  readonly #splitter = new FrameSplitter(checkedSize);

  /** Bytes of incomplete frames. */
  get heldBytes(): number {
    return this.#splitter.heldBytes;
  }

  /**
   * Bodies are views of the pieces.
   * @throws CorruptionError when the bytes are not a frame, or the frame is too large: nothing that follows can be read
   */
  push(bytes: Buffer): readonly Frame[] {
    return this.#splitter.push(bytes).map(decodeFrame);
  }

  /** Like `push`, but without decoding. */
  split(bytes: Buffer): readonly FrameRange[] {
    return this.#splitter.spans(bytes);
  }
}

function checkedSize(sizeBytes: number): number {
  if (sizeBytes >= HEADER_SIZE_SIZE_BYTES && sizeBytes <= LIMITS.sizeBytesMax) return sizeBytes;
  throw new CorruptionError(`A frame of ${sizeBytes} bytes; the limit is ${LIMITS.sizeBytesMax}`);
}

/** @throws CorruptionError */
export function decodeFrame(bytes: Buffer): Frame {
  const word = bytes.readUInt32BE(SIZE_SIZE_BYTES);
  const headerSizeBytes = word & HEADER_SIZE_MASK;
  const form = HEADER_FORMS[word >>> HEADER_FORM_SHIFT];
  if (form === undefined) throw new CorruptionError('A frame whose header has an unknown form');
  const bodyAt = HEADER_AT + headerSizeBytes;
  if (headerSizeBytes > LIMITS.headerSizeBytesMax || bodyAt > bytes.length) {
    throw new CorruptionError(`A frame whose header has ${headerSizeBytes} bytes`);
  }
  const decoded =
    form === 'json'
      ? decodeJsonHeader(bytes.toString('utf8', HEADER_AT, bodyAt))
      : decodeBinaryHeader(bytes.subarray(HEADER_AT, bodyAt));
  if (decoded.fields.size > LIMITS.fieldCountMax) {
    throw new CorruptionError(`A frame with ${decoded.fields.size} fields`);
  }
  const { code, opaque, isResponse, isOneway, language, version, remark, fields } = decoded;
  const body = bytes.subarray(bodyAt);
  return { form, code, opaque, isResponse, isOneway, language, version, remark, fields, body };
}
