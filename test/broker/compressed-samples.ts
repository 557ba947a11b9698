/** Compressed bodies that are small, and large or slow once they are expanded. */
import { KIB } from '../../src/base/sizes.ts';
import { ZSTD_MAGIC } from '../../src/protocol/compression/zstd-frame.ts';

/** Without a content size, and with a window of 8 MiB. */
const ZSTD_HEADER = [...ZSTD_MAGIC, 0, 13 << 3];
const BLOCK = { repeatedByte: 1, compressed: 2 } as const;

function blockHeader(type: number, sizeBytes: number, isLast: boolean): readonly number[] {
  const header = (sizeBytes << 3) | (type << 1) | Number(isLast);
  return [header & 0xff, (header >> 8) & 0xff, header >> 16];
}

/** 64 KiB of `x` for each block; 128 blocks are 518 bytes. */
export function repetitiveZstd(blockCount: number): Buffer {
  const blocks = Array.from({ length: blockCount }, (_, at) => [
    ...blockHeader(BLOCK.repeatedByte, 64 * KIB, at === blockCount - 1),
    0x78,
  ]);
  return Buffer.from([...ZSTD_HEADER, ...blocks.flat()]);
}

/** Not valid: each block has no literals, and 98,047 matches of 64 KiB. */
export function endlessZstd(): Buffer {
  const block = [0, 0xff, 0xff, 0xff, 0x54, 0, 0, 52, 1];
  const blocks = Array.from({ length: 32 }, (_, at) => [
    ...blockHeader(BLOCK.compressed, block.length, at === 31),
    ...block,
  ]);
  return Buffer.from([...ZSTD_HEADER, ...blocks.flat()]);
}
