/** Fast searches in raw bytes: for bytes that are not zero, and for possible entry headers. */
import { ENTRY_MAGIC } from '../../../protocol/log/entry-codec.ts';

/** Entries start at multiples of 8, which is two words. */
const WORD_SIZE_BYTES = 4;
const WORDS_PER_PLACE = 2;
const MAGIC_WORD = new Int32Array(magicBytes().buffer)[0];

export function isZero(bytes: Uint8Array): boolean {
  return indexOfNonZero(bytes) === null;
}

/** Compares whole words, because this runs over a gigabyte at each start after a crash. */
export function indexOfNonZero(bytes: Uint8Array): number | null {
  const words = wordsOf(bytes);
  let word = 0;
  while (word < words.length && words[word] === 0) word++;
  for (let at = word * WORD_SIZE_BYTES; at < bytes.length; at++) {
    if (bytes[at] !== 0) return at;
  }
  return null;
}

/** One past the last byte that is not zero; 0 when all are. */
export function endOfNonZero(bytes: Uint8Array): number {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  return end;
}

/** Where an entry header could start. */
export function placesOfMagic(bytes: Uint8Array): readonly number[] {
  const words = wordsOf(bytes);
  const places: number[] = [];
  for (let word = 0; word < words.length; word += WORDS_PER_PLACE) {
    if (words[word] === MAGIC_WORD) places.push(word * WORD_SIZE_BYTES);
  }
  return places;
}

/** A view if the bytes are aligned, otherwise a copy. A partial word at the end is left out. */
function wordsOf(bytes: Uint8Array): Int32Array {
  const wordCount = Math.floor(bytes.length / WORD_SIZE_BYTES);
  const isAligned = bytes.byteOffset % WORD_SIZE_BYTES === 0;
  const aligned = isAligned ? bytes : bytes.slice();
  return new Int32Array(aligned.buffer, aligned.byteOffset, wordCount);
}

/** The magic as it lies in a file, to be compared as a word of this machine. */
function magicBytes(): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(WORD_SIZE_BYTES);
  new DataView(bytes.buffer).setUint32(0, ENTRY_MAGIC);
  return bytes;
}
