/** Which bodies each official client reads, as its source shows (docs/internals/grpc.md). */
import { MIB } from '../../../base/sizes.ts';
import { compressionOf } from '../../../protocol/compression/compressed-body.ts';
import type { WireMessage } from '../../../protocol/grpc-v2/types.ts';
import { EXPANDING } from '../../common/limits/messages.ts';
import { type ClientSoftware, isNodeClient } from './dialing.ts';

/** The Node.js, C# and Rust clients keep gRPC's default limit, and fail the whole call at a larger message. */
const READ_SIZE_BYTES_MAX = 4 * MIB;
/** 5.0.8 and later tell the format by its first bytes. Earlier ones take the encoding GZIP for zlib. */
const DETECTING_JAVA_VERSION = /^5\.(0\.([89]|\d\d)|[1-9])/;

/** Whether the client expands this body when it is marked with the encoding GZIP. */
export function expandsItself({ language, version }: ClientSoftware, body: Uint8Array): boolean {
  const compression = compressionOf(body);
  switch (language) {
    case 'JAVA':
      return compression === 'zlib' || DETECTING_JAVA_VERSION.test(version);
    case 'CPP':
      return compression === 'zlib';
    case 'PYTHON':
      return compression === 'zlib' || compression === 'gzip';
    case 'RUST':
    case 'PHP':
      return false;
    default:
      return compression === 'gzip';
  }
}

/** A cheap test that rules out nearly all messages. */
export function mayBeTooLarge(body: Uint8Array): boolean {
  return body.length > EXPANDING.grpcBodySizeBytesMax;
}

export function isTooLargeFor(
  software: ClientSoftware,
  { body, ...envelope }: WireMessage,
): boolean {
  const isLimited = ['RUST', 'DOT_NET'].includes(software.language) || isNodeClient(software);
  if (!isLimited || !mayBeTooLarge(body)) return false;
  // As JSON, the envelope is a few hundred bytes longer than on the wire.
  return body.length + Buffer.byteLength(JSON.stringify(envelope)) > READ_SIZE_BYTES_MAX;
}
