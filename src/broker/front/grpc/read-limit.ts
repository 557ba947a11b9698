/** The official Node.js, C# and Rust clients keep gRPC's default limit, and fail the whole call at a larger message. */
import { viewOf } from '../../../base/bytes.ts';
import { MIB } from '../../../base/sizes.ts';
import { ENCODING } from '../../../protocol/grpc-v2/enums.ts';
import type { WireMessage } from '../../../protocol/grpc-v2/types.ts';
import { EXPANDING } from '../../common/limits/messages.ts';
import { type ClientSoftware, isNodeClient } from './dialing.ts';

const READ_SIZE_BYTES_MAX = 4 * MIB;
/** RFC 1952, 2.3: a gzip member ends with its expanded size. */
const GZIP_SIZE_BYTES = 4;

/** A cheap test that rules out nearly all messages. */
export function mayBeTooLarge(body: Uint8Array, isGzip: boolean): boolean {
  const at = body.length - GZIP_SIZE_BYTES;
  const expandedBytes = isGzip && at >= 0 ? viewOf(body).getUint32(at, true) : 0;
  return Math.max(body.length, expandedBytes) > EXPANDING.grpcBodySizeBytesMax;
}

export function isTooLargeFor(
  software: ClientSoftware,
  { body, ...envelope }: WireMessage,
): boolean {
  const isGzip = envelope.systemProperties?.bodyEncoding === ENCODING.gzip;
  const isRust = software.language === 'RUST';
  const isLimited = isRust || software.language === 'DOT_NET' || isNodeClient(software);
  if (!isLimited || !mayBeTooLarge(body, isGzip)) return false;
  // The broker compresses a large classic body again, but the Rust client would take those bytes for the body.
  if (isRust && isGzip) return true;
  // As JSON, the envelope is a few hundred bytes longer than on the wire.
  return body.length + Buffer.byteLength(JSON.stringify(envelope)) > READ_SIZE_BYTES_MAX;
}
