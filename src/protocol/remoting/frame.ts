/**
 * Frames of RocketMQ's classic protocol, in both directions of one connection:
 *
 *     u32 size of the rest │ u8 form of the header, u24 its size │ header │ body
 *
 * Invariant: an answer has the form of header of its request, for some clients read one form only.
 */
import { fail } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import { FrameSplitter, SIZE_SIZE_BYTES } from '../../base/frame-splitter.ts';
import { KIB } from '../../base/sizes.ts';
import { decodeBinaryHeader, encodeBinaryHeader } from './binary-header.ts';
import { decodeJsonHeader, encodeJsonHeader } from './json-header.ts';
import type { Language } from './languages.ts';
import { FRAME_LIMITS as LIMITS } from './limits.ts';
import type { ExtFields } from './object-fields.ts';

const HEADER_SIZE_SIZE_BYTES = 4;
const HEADER_AT = SIZE_SIZE_BYTES + HEADER_SIZE_SIZE_BYTES;
const HEADER_SIZE_MASK = 0xff_ffff;
const HEADER_FORM_SHIFT = 24;

/** By the number in a frame. */
const HEADER_FORMS = ['json', 'binary'] as const;
export type HeaderForm = (typeof HEADER_FORMS)[number];

export type { ExtFields };

export interface FrameHeader {
  /** Request code in a request, response code in an answer. */
  readonly code: number;
  readonly opaque: number;
  readonly isResponse: boolean;
  /** Nobody waits for an answer, and none is sent. */
  readonly isOneway: boolean;
  /** Language of the sender, by RocketMQ's names. */
  readonly language: Language;
  /** Version of the sender, as an ordinal of RocketMQ's versions. */
  readonly version: number;
  readonly remark: string | null;
  readonly fields: ExtFields;
}

export interface Frame extends FrameHeader {
  readonly form: HeaderForm;
  readonly body: Uint8Array;
}

/** A body up to this size is copied: that costs less than a piece of its own. */
const COPIED_BODY_SIZE_BYTES_MAX = 4 * KIB;

/**
 * Frames that leave together, in as few pieces as is cheap.
 * @throws InvariantError when a frame exceeds its limit; callers check their answers before
 */
export function encodeFrames(frames: readonly Frame[]): readonly Uint8Array[] {
  const headers = frames.map((frame) =>
    frame.form === 'json' ? encodeJsonHeader(frame) : encodeBinaryHeader(frame),
  );
  let sizeBytes = 0;
  for (const [i, { body }] of frames.entries()) {
    sizeBytes += HEADER_AT + headers[i]!.length; // one for each
    if (body.length <= COPIED_BODY_SIZE_BYTES_MAX) sizeBytes += body.length;
  }
  const bytes = Buffer.allocUnsafe(sizeBytes);
  const pieces: Uint8Array[] = [];
  let [from, at] = [0, 0];
  for (const [i, { form, body }] of frames.entries()) {
    at = writeHead(bytes, at, form, headers[i]!, body.length); // one for each
    if (body.length <= COPIED_BODY_SIZE_BYTES_MAX) {
      bytes.set(body, at);
      at += body.length;
    } else {
      pieces.push(bytes.subarray(from, at), body);
      from = at;
    }
  }
  if (at > from) pieces.push(bytes.subarray(from, at));
  return pieces;
}

/** @returns one past it */
function writeHead(
  bytes: Buffer,
  at: number,
  form: HeaderForm,
  header: Uint8Array | string,
  bodySizeBytes: number,
): number {
  const sizeBytes = HEADER_SIZE_SIZE_BYTES + header.length + bodySizeBytes;
  if (sizeBytes > LIMITS.sizeBytesMax) fail('a frame fits its limit', { sizeBytes });
  bytes.writeUInt32BE(sizeBytes, at);
  const formNumber = HEADER_FORMS.indexOf(form);
  const word = (formNumber << HEADER_FORM_SHIFT) | header.length;
  bytes.writeUInt32BE(word, at + SIZE_SIZE_BYTES);
  if (typeof header === 'string') bytes.write(header, at + HEADER_AT, 'latin1');
  else bytes.set(header, at + HEADER_AT);
  return at + HEADER_AT + header.length;
}

/** Makes frames of the pieces in which they come. */
export class FrameReader {
  readonly #splitter = new FrameSplitter(checkedSize);

  /** Bytes of incomplete frames. */
  get heldBytes(): number {
    return this.#splitter.heldBytes;
  }

  /**
   * Bodies are views of the pieces.
   * @throws CorruptionError when this is no frame, or too large a one: nothing that follows can be read
   */
  push(piece: Buffer): readonly Frame[] {
    return this.#splitter.push(piece).map(decodeFrame);
  }
}

function checkedSize(sizeBytes: number): number {
  if (sizeBytes >= HEADER_SIZE_SIZE_BYTES && sizeBytes <= LIMITS.sizeBytesMax) return sizeBytes;
  throw new CorruptionError(`A frame of ${sizeBytes} bytes; the most is ${LIMITS.sizeBytesMax}`);
}

function decodeFrame(bytes: Buffer): Frame {
  const word = bytes.readUInt32BE(SIZE_SIZE_BYTES);
  const headerSizeBytes = word & HEADER_SIZE_MASK;
  const form = HEADER_FORMS[word >>> HEADER_FORM_SHIFT];
  if (form === undefined) throw new CorruptionError('A frame whose header has an unknown form');
  const bodyAt = HEADER_AT + headerSizeBytes;
  if (headerSizeBytes > LIMITS.headerSizeBytesMax || bodyAt > bytes.length) {
    throw new CorruptionError(`A frame whose header has ${headerSizeBytes} bytes`);
  }
  const header = bytes.subarray(HEADER_AT, bodyAt);
  const decoded = form === 'json' ? decodeJsonHeader(header) : decodeBinaryHeader(header);
  if (decoded.fields.size > LIMITS.fieldCountMax) {
    throw new CorruptionError(`A frame with ${decoded.fields.size} fields`);
  }
  const { code, opaque, isResponse, isOneway, language, version, remark, fields } = decoded;
  const body = bytes.subarray(bodyAt);
  return { form, code, opaque, isResponse, isOneway, language, version, remark, fields, body };
}
