/**
 * A Bloom filter over the 64-bit fingerprints of keys, in memory. It has generations, so that it can forget the keys that
 * have left the log. A fingerprint sets one bit in each word of a block, so a generation costs a look-up one cache miss.
 *
 * Invariant: no false negatives for a fingerprint that was added and not forgotten. At its bound, false positives rise.
 */
import { PRINT_FILTER } from '../../limits.ts';

const BLOCK_WORDS = 16;
const BLOCK_SIZE_BYTES = 4 * BLOCK_WORDS;
const GROWTH = 16;
/** An odd factor, whose powers spread a fingerprint over the words. */
const SPREAD = 0x9e37_79b1;
/** The five highest bits choose one of the 32 bits of a word. */
const BIT_NUMBER_SHIFT = 27;

interface Generation {
  readonly words: Int32Array;
  readonly capacity: number;
  count: number;
  /** No message of the generation has a higher number. */
  lastNumber: number;
}

export class FingerprintFilter {
  readonly #bounds: typeof PRINT_FILTER;
  /** Oldest first. */
  #generations: Generation[] = [];

  constructor(bounds = PRINT_FILTER) {
    this.#bounds = bounds;
  }

  get sizeBytes(): number {
    return this.#generations.reduce((sum, { words }) => sum + words.byteLength, 0);
  }

  add(high: number, low: number, number: number): void {
    const last = this.#generations.at(-1);
    const generation = last !== undefined && last.count < last.capacity ? last : this.#open();
    const { words } = generation;
    const from = blockOf(words, high);
    for (let at = from, bits = low; at < from + BLOCK_WORDS; at++) {
      bits = Math.imul(bits, SPREAD);
      words[at]! |= 1 << (bits >>> BIT_NUMBER_SHIFT); // within the block
    }
    generation.count++;
    generation.lastNumber = Math.max(generation.lastNumber, number);
  }

  mayHave(high: number, low: number): boolean {
    // Touching all blocks first lets their cache misses overlap. A block with an empty word has no key.
    let touched = 0;
    for (const { words } of this.#generations) {
      const from = blockOf(words, high);
      touched |= words[from]! | words[from + BLOCK_WORDS - 1]!; // within the block
    }
    if (touched === 0) return false;
    for (const { words } of this.#generations) if (hasBits(words, high, low)) return true;
    return false;
  }

  forgetBefore(number: number): void {
    this.#generations = this.#generations.filter(({ lastNumber }) => lastNumber >= number);
  }

  #open(): Generation {
    const { keysMin, keysMax, keySizeBytes, generationsMax } = this.#bounds;
    const largest = this.#generations.filter(({ capacity }) => capacity === keysMax);
    if (largest.length === generationsMax) this.#mergeEmptiest(largest);
    const count = this.#generations.reduce((sum, each) => sum + each.count, 0);
    const capacity = Math.min(keysMax, Math.max(keysMin, GROWTH * count));
    const blockCount = Math.ceil((capacity * keySizeBytes) / BLOCK_SIZE_BYTES);
    const words = new Int32Array(blockCount * BLOCK_WORDS);
    const generation = { words, capacity, count: 0, lastNumber: 0 };
    this.#generations.push(generation);
    return generation;
  }

  /** Merges the two neighbours with the fewest keys. @param equal at least two generations of one size */
  #mergeEmptiest(equal: readonly Generation[]): void {
    const counts = equal.slice(1).map(({ count }, at) => count + equal[at]!.count); // its predecessor
    const at = counts.indexOf(Math.min(...counts));
    const [older, newer] = [equal[at]!, equal[at + 1]!]; // a counted pair
    for (let word = 0; word < newer.words.length; word++) newer.words[word]! |= older.words[word]!; // of one size
    newer.count += older.count;
    newer.lastNumber = Math.max(older.lastNumber, newer.lastNumber);
    this.#generations = this.#generations.filter((each) => each !== older);
  }
}

function blockOf({ length }: Int32Array, high: number): number {
  return ((high >>> 1) % (length / BLOCK_WORDS)) * BLOCK_WORDS;
}

function hasBits(words: Int32Array, high: number, low: number): boolean {
  const from = blockOf(words, high);
  for (let at = from, bits = low; at < from + BLOCK_WORDS; at++) {
    bits = Math.imul(bits, SPREAD);
    if ((words[at]! & (1 << (bits >>> BIT_NUMBER_SHIFT))) === 0) return false; // within the block
  }
  return true;
}
