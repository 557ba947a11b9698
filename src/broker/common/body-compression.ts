/** The flags by which a record marks the compression of its body. */
import { compressionOf } from '../../protocol/compression/compressed-body.ts';
import { SYS_FLAG } from '../../protocol/message/message-record.ts';

/** RocketMQ 4 consumers choose the decompressor by these flags. */
export function compressionFlagsOf(body: Uint8Array): number {
  const { bodyCompressed, bodyIsLz4, bodyIsZstd } = SYS_FLAG;
  const compression = compressionOf(body);
  if (compression === 'lz4') return bodyCompressed | bodyIsLz4;
  return compression === 'zstd' ? bodyCompressed | bodyIsZstd : bodyCompressed;
}
