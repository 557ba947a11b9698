/**
 * Bodies are stored as their producers compressed them: clients of RocketMQ 4 as zlib, LZ4 or Zstandard, those of RocketMQ 5
 * as gzip. A few bytes can take long to expand, so a broker does it on a thread of its own (node/broker/expander.ts).
 */
import { createInflate, gunzipSync, gzipSync, inflateSync } from 'node:zlib';
import { unreachable } from '../../base/assert.ts';
import { concatBytes } from '../../base/bytes.ts';
import { CorruptionError } from '../../base/errors.ts';
import { MIB } from '../../base/sizes.ts';
import {
  BeyondLimit,
  beginsWith,
  behindSkippableFrames,
  FRAME_COUNT_MAX,
} from './frame-sequence.ts';
import { expandLz4Frames, LZ4_MAGIC } from './lz4-frame.ts';
import { expandZstdFrames, ZSTD_MAGIC } from './zstd-frame.ts';

/** Twice what official clients send: text that compresses well may be larger than a stored body. */
export const EXPANDED_SIZE_BYTES_MAX = 8 * MIB;

/** A zlib body that is too large to expand is still verified, up to this size: about a second of CPU time. */
export const VERIFIED_SIZE_BYTES_MAX = 256 * MIB;

const NO_BYTES = new Uint8Array(0);
const GZIP_MAGIC = [0x1f, 0x8b] as const;

export type Compression = 'gzip' | 'zlib' | 'lz4' | 'zstd';

/** Detects the format by the first bytes; null if it is unknown. */
export function compressionOf(body: Uint8Array): Compression | null {
  if (beginsWithZlib(body)) return 'zlib';
  if (beginsWith(body, GZIP_MAGIC)) return 'gzip';
  const frame = behindSkippableFrames(body);
  if (beginsWith(frame, LZ4_MAGIC)) return 'lz4';
  return beginsWith(frame, ZSTD_MAGIC) ? 'zstd' : null;
}

/** RFC 1950, 2.2: the method is 8, and the first two bytes are a multiple of 31. */
function beginsWithZlib(body: Uint8Array): boolean {
  const [method, flags] = [body[0] ?? 0, body[1] ?? 0];
  return (method & 0x8f) === 8 && (method * 256 + flags) % 31 === 0;
}

/** null if the body is invalid, or expands beyond `sizeBytesMax`. */
export function expandBody(body: Uint8Array, sizeBytesMax: number): Uint8Array | null {
  const plain = tryExpand(body, sizeBytesMax);
  return typeof plain === 'string' ? null : plain;
}

function tryExpand(
  body: Uint8Array,
  sizeBytesMax: number,
  timeoutMs?: number,
): Uint8Array | 'damaged' | 'beyondLimit' {
  const compression = compressionOf(body);
  try {
    switch (compression) {
      case null:
        return 'damaged';
      case 'gzip':
        return gunzipSync(body, { maxOutputLength: sizeBytesMax });
      case 'zlib':
        return inflateStreams(body, sizeBytesMax);
      case 'lz4':
        return expandLz4Frames(body, sizeBytesMax);
      case 'zstd':
        return expandZstdFrames(body, sizeBytesMax, timeoutMs);
      default:
        return unreachable(compression);
    }
  } catch (error) {
    if (error instanceof CorruptionError)
      return error instanceof BeyondLimit ? 'beyondLimit' : 'damaged';
    // zlib's errors for invalid input and for too much output have a code.
    if (error instanceof Error && 'code' in error)
      return error.code === 'ERR_BUFFER_TOO_LARGE' ? 'beyondLimit' : 'damaged';
    throw error;
  }
}

/** What `inflateSync` returns with the option `info`, which its declaration lacks. */
interface Inflated {
  readonly buffer: Uint8Array;
  readonly engine: { readonly bytesWritten: number };
}

/** zlib stops after the first stream. Bytes behind the last one are ignored, as every client does. */
function inflateStreams(body: Uint8Array, sizeBytesMax: number): Uint8Array | 'beyondLimit' {
  const parts: Uint8Array[] = [];
  let leftBytes = sizeBytesMax;
  for (let rest = body; beginsWithZlib(rest);) {
    if (parts.length === FRAME_COUNT_MAX) return 'beyondLimit';
    const options = { info: true, maxOutputLength: Math.max(1, leftBytes) };
    const { buffer, engine } = inflateSync(rest, options) as unknown as Inflated;
    leftBytes -= buffer.length;
    if (leftBytes < 0) return 'beyondLimit';
    parts.push(buffer);
    rest = rest.subarray(engine.bytesWritten);
  }
  return parts.length === 1 ? parts[0]! : concatBytes(parts);
}

/** Expands the first stream, which is all that clients read, on zlib's own threads, and keeps none of it. */
export async function verifyZlib(body: Uint8Array): Promise<'valid' | 'damaged' | 'beyondLimit'> {
  let sizeBytes = 0;
  try {
    for await (const part of createInflate({ chunkSize: MIB }).end(body)) {
      sizeBytes += part.length;
      if (sizeBytes > VERIFIED_SIZE_BYTES_MAX) return 'beyondLimit';
    }
    return 'valid';
  } catch (error) {
    if (error instanceof Error && 'code' in error) return 'damaged';
    throw error;
  }
}

/** The compressed bodies of one answer. */
export interface Expansion {
  readonly bodies: readonly Uint8Array[];
  /** The size limit for all bodies together, unless the first alone is larger. */
  readonly roomBytes: number;
  /** A larger body is compressed again, as gzip. */
  readonly plainSizeBytesMax: number;
  /** The caller needs only the forms, so the results have no bytes. */
  readonly dropsBytes?: boolean;
}

export interface ExpandedBody {
  readonly body: Uint8Array;
  /** `damaged`: no client can expand it. It has no bytes, and comes last. */
  readonly form: 'plain' | 'gzip' | 'damaged';
}

export interface ExpansionTime {
  /** Checked between two bodies. */
  readonly isLate?: () => boolean;
  /** Timeout for one Zstandard body. The work on other formats is bounded by their size. */
  readonly timeoutMs?: number;
}

/** @returns the first bodies, as many as fit in the room and the time; none if the first one is beyond a limit */
export function expandBodies(
  { bodies, dropsBytes = false, plainSizeBytesMax, roomBytes }: Expansion,
  { isLate = () => false, timeoutMs }: ExpansionTime = {},
): readonly ExpandedBody[] {
  const expanded: ExpandedBody[] = [];
  let leftBytes = roomBytes;
  for (const body of bodies) {
    const sizeBytesMax = expanded.length === 0 ? EXPANDED_SIZE_BYTES_MAX : leftBytes;
    const plain = tryExpand(body, sizeBytesMax, timeoutMs);
    if (plain === 'damaged') expanded.push({ body: NO_BYTES, form: plain });
    if (typeof plain === 'string') break;
    const isLarge = plain.length > plainSizeBytesMax;
    const kept = dropsBytes ? NO_BYTES : isLarge ? gzipSync(plain) : plain;
    expanded.push({ body: kept, form: isLarge ? 'gzip' : 'plain' });
    leftBytes -= plain.length;
    if (leftBytes <= 0 || isLate()) break;
  }
  return expanded;
}
