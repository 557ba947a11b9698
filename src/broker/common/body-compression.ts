/** How a record says in which way its body is compressed. */
import { compressionOf } from '../../protocol/compression/compressed-body.ts';
import { SYS_FLAG } from '../../protocol/message/message-record.ts';

/** Consumers of RocketMQ 4 go by them. */
export function compressionFlagsOf(body: Uint8Array): number {
  const { bodyCompressed, bodyIsLz4, bodyIsZstd } = SYS_FLAG;
  const compression = compressionOf(body);
  if (compression === 'lz4') return bodyCompressed | bodyIsLz4;
  return compression === 'zstd' ? bodyCompressed | bodyIsZstd : bodyCompressed;
}
