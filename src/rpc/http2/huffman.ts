/** Decodes the Huffman code of HPACK (RFC 7541, section 5.2). */
import { ConnectionError, ERROR } from './frames.ts';

/** Bits of each byte's code, and last of EOS (appendix B). The code is canonical, so the lengths define it. */
const CODE_BITS = `
  13 23 28 28 28 28 28 28 28 24 30 28 28 30 28 28 28 28 28 28 28 28 30 28 28 28 28 28 28 28 28 28
   6 10 10 12 13  6  8 11 10 10  8 11  8  6  6  6  5  5  5  6  6  6  6  6  6  6  7  8 15  6 12 10
  13  6  7  7  7  7  7  7  7  7  7  7  7  7  7  7  7  7  7  7  7  7  7  7  8  7  8 13 19 13 14  6
  15  5  6  5  6  5  6  6  6  5  7  7  6  6  6  5  6  7  6  5  5  6  7  7  7  7  7 15 11 14 13 28
  20 22 20 20 22 22 22 23 22 23 23 23 23 23 24 23 24 24 22 23 24 23 23 23 23 21 22 23 22 23 23 24
  22 21 20 22 22 23 23 21 23 22 22 24 21 22 23 23 21 21 22 21 23 22 23 23 20 22 22 22 23 22 22 23
  26 26 20 19 22 23 22 25 26 26 26 27 27 26 24 25 19 21 26 27 27 26 27 24 21 21 26 26 28 27 27 27
  20 24 20 21 22 21 21 23 22 22 25 25 24 24 26 23 26 27 26 26 27 27 27 27 27 28 27 27 27 27 27 26
  30`
  .trim()
  .split(/\s+/)
  .map(Number);
const EOS = 256;
const PADDING_BITS_MAX = 7;
const FIRST_BIT = 0x80;

/** In the order of their codes. */
const SYMBOLS = [...CODE_BITS.keys()].sort((a, b) => CODE_BITS[a]! - CODE_BITS[b]! || a - b);
/** By length in bits. The codes of one length are consecutive numbers, and come before the beginnings of longer ones. */
const CODE_COUNTS = new Uint8Array(CODE_BITS[EOS]! + 1);
for (const bits of CODE_BITS) CODE_COUNTS[bits]!++;

const scratch = Buffer.alloc(1_024);

/** @returns one character for each byte. @throws ConnectionError */
export function decodeHuffman(bytes: Buffer, from: number, to: number): string {
  const sizeBytesMax = 2 * (to - from);
  const text = sizeBytesMax <= scratch.length ? scratch : Buffer.allocUnsafe(sizeBytesMax);
  // The bits read of the current code, their distance from the first code of that length, and the number of shorter codes.
  let [length, bits, rank, shorterCount] = [0, 0, 0, 0];
  for (let at = from; at < to; at++) {
    for (let bit = FIRST_BIT; bit > 0; bit >>= 1) {
      shorterCount += CODE_COUNTS[bits]!;
      rank = 2 * (rank - CODE_COUNTS[bits++]!) + ((bytes[at]! & bit) === 0 ? 0 : 1);
      if (rank >= CODE_COUNTS[bits]!) continue;
      const symbol = SYMBOLS[shorterCount + rank]!;
      if (symbol === EOS) throw new ConnectionError(ERROR.compression, 'A string holds EOS');
      text[length++] = symbol;
      bits = rank = shorterCount = 0;
    }
  }
  // The padding is the beginning of EOS, whose bits are all set.
  const padding = (1 << bits) - 1;
  if (bits > PADDING_BITS_MAX || (bytes[to - 1]! & padding) !== padding)
    throw new ConnectionError(ERROR.compression, 'A string is badly padded');
  return text.toString('latin1', 0, length);
}
