/**
 * The ids of the de-duplication window, in memory: every send asks for its id, and nearly every id is new. Followers
 * keep the table too, so that a new leader does not have to read a million list units first.
 *
 * A ring holds the hash of each message by its number. Messages with the same low bits are chained, newest first.
 * A match is confirmed in the message list. The table takes 12 bytes for each message.
 */
import { commonSizeBytes } from '../../../../base/byte-builder.ts';
import type { DedupWindow } from './dedup-window.ts';
import { IndexTerms, idHashOf } from './index-terms.ts';
import type { MessageList, MessageListHead } from './message-list.ts';

const FIRST_CAPACITY = 1024;
/** The mask is far above the size of the window. An even older chain leads to messages that fail the comparison. */
const DISTANCE_MASK = 2 ** 30 - 1;
/** Nearly each link misses the processor's cache. In a tight loop those misses overlap. */
const UNLINKED_MAX = 512;
const NO_ID = -1;
const NONE: readonly MessageListHead[] = [];

/** Ids whose chains are followed side by side. */
const WALK_COUNT = 256;
/** For each: its index and hash, how far back it is, and the hash and the link that it has read there. */
const walks = {
  at: new Int32Array(WALK_COUNT),
  hash: new Int32Array(WALK_COUNT),
  back: new Int32Array(WALK_COUNT),
  seen: new Int32Array(WALK_COUNT),
  step: new Int32Array(WALK_COUNT),
};

export class RecentIds {
  readonly #messageList: MessageList;
  readonly #window: DedupWindow;
  readonly #candidate = new IndexTerms();
  /** Number of the next message. */
  #next: number;
  /** Messages below this number are linked into their chains. */
  #linkedEnd = 0;
  #mask = 0;
  /** Two words for each message: its hash, and how far back the next one of its chain is; 0 ends the chain. */
  #ring = new Int32Array(0);
  /** By low bits of the hash: the low bits of the newest message's number, plus one; 0 for none. */
  #newest = new Int32Array(0);

  constructor(messageList: MessageList, window: DedupWindow) {
    this.#messageList = messageList;
    this.#window = window;
    this.#next = messageList.next;
    this.#allocate(this.#next);
    for (let number = window.head; number < this.#next; number++) {
      const { topicNumber } = messageList.read(number, this.#candidate);
      this.#ring[hashAt(number, this.#mask)] = hashOf(topicNumber, this.#candidate);
    }
    this.#link(this.#next);
  }

  /** Call this after the window has followed an append to the message list. */
  follow(topicNumber: number, terms: IndexTerms): void {
    if (this.#next - this.#window.head > this.#mask) this.#resize(this.#next);
    this.#ring[hashAt(this.#next++, this.#mask)] = hashOf(topicNumber, terms);
    if (this.#next - this.#linkedEnd >= UNLINKED_MAX) this.#link(this.#next);
  }

  /** Messages of the window with the id of the terms, newest first. */
  find(
    topicNumber: number,
    id: IndexTerms,
    countMax: number,
    afterOffset: number,
  ): readonly MessageListHead[] {
    const next = this.#next;
    if (this.#linkedEnd < next) this.#link(next);
    const hash = hashOf(topicNumber, id);
    const { head } = this.#window;
    let found: MessageListHead[] | null = null;
    let number = next;
    for (let back = this.#distanceTo(hash, next); back > 0 && number - back >= head;) {
      number -= back;
      // Indices in this file are masked. Bit operators keep the low bits of numbers above 2^32.
      back = this.#ring[hashAt(number, this.#mask) + 1]!;
      if (this.#ring[hashAt(number, this.#mask)] !== hash) continue;
      const unit = this.#messageList.read(number, this.#candidate);
      if (unit.topicNumber !== topicNumber || !hasSameId(id, this.#candidate)) continue;
      if (unit.physicalOffset <= afterOffset) break;
      found ??= [];
      if (found.push(unit) === countMax) break;
    }
    return found ?? NONE;
  }

  /**
   * Looks up many ids at once. The loops that read the table have no branches that depend on it, so their cache misses overlap.
   * @param topicNumbers one for each id
   * @param idHashes see {@link idHashOf}
   * @returns the indices of those that the window may have; it has none of the others
   */
  maybeKnown(topicNumbers: readonly number[], idHashes: readonly number[]): readonly number[] {
    if (this.#linkedEnd < this.#next) this.#link(this.#next);
    const found: number[] = [];
    for (let from = 0; from < idHashes.length; from += WALK_COUNT) {
      const count = Math.min(WALK_COUNT, idHashes.length - from);
      for (let walk = 0; walk < count; walk++) {
        const at = from + walk;
        const hash = idHashes[at]! ^ topicHashOf(topicNumbers[at]!); // below the length
        walks.at[walk] = at;
        walks.hash[walk] = hash;
        walks.back[walk] = 0;
        walks.seen[walk] = NO_ID;
        walks.step[walk] = this.#distanceTo(hash, this.#next);
      }
      for (let openCount = count; openCount > 0;) openCount = this.#step(openCount, found);
    }
    return found;
  }

  /** Takes each open walk one link further. @returns how many are still open; they come first */
  #step(count: number, found: number[]): number {
    const { at, hash, back, seen, step } = walks;
    const [ring, mask, next] = [this.#ring, this.#mask, this.#next];
    const windowCount = next - this.#window.head;
    let openCount = 0;
    // All indices are below the count, or masked.
    for (let walk = 0; walk < count; walk++) {
      const distance = back[walk]! + step[walk]!;
      if (seen[walk] === hash[walk]) found.push(at[walk]!);
      else if (step[walk]! > 0 && distance <= windowCount) {
        at[openCount] = at[walk]!;
        hash[openCount] = hash[walk]!;
        back[openCount++] = distance;
      }
    }
    for (let walk = 0; walk < openCount; walk++) {
      const place = hashAt(next - back[walk]!, mask);
      seen[walk] = ring[place]!;
      step[walk] = ring[place + 1]!;
    }
    return openCount;
  }

  #resize(next: number): void {
    const [ring, mask] = [this.#ring, this.#mask];
    this.#allocate(next);
    for (let number = this.#window.head; number < next; number++) {
      this.#ring[hashAt(number, this.#mask)] = ring[hashAt(number, mask)]!;
    }
  }

  #allocate(next: number): void {
    let capacity = FIRST_CAPACITY;
    while (capacity <= next - this.#window.head) capacity *= 2;
    this.#mask = capacity - 1;
    this.#linkedEnd = this.#window.head;
    this.#ring = new Int32Array(2 * capacity);
    this.#newest = new Int32Array(capacity);
  }

  #link(end: number): void {
    for (let number = Math.max(this.#linkedEnd, this.#window.head); number < end; number++) {
      const hash = this.#ring[hashAt(number, this.#mask)]!;
      if (hash === NO_ID) continue;
      this.#ring[hashAt(number, this.#mask) + 1] = this.#distanceTo(hash, number);
      this.#newest[hash & this.#mask] = (number & DISTANCE_MASK) + 1;
    }
    this.#linkedEnd = end;
  }

  /** The distance from a message back to the newest one in the chain of the hash; 0 if the chain is empty. */
  #distanceTo(hash: number, from: number): number {
    const newest = this.#newest[hash & this.#mask]!;
    return newest === 0 ? 0 : (from + 1 - newest) & DISTANCE_MASK;
  }
}

function hashAt(number: number, mask: number): number {
  return 2 * (number & mask);
}

function hashOf(topicNumber: number, terms: IndexTerms): number {
  return terms.idSizeBytes === 0 ? NO_ID : idHashOf(terms) ^ topicHashOf(topicNumber);
}

function topicHashOf(topicNumber: number): number {
  return Math.imul(topicNumber, 0x9e3779b1) >>> 2;
}

function hasSameId(id: IndexTerms, other: IndexTerms): boolean {
  return (
    id.idSizeBytes === other.idSizeBytes &&
    commonSizeBytes(id.encoded, other.encoded.view, 0) === id.idSizeBytes
  );
}
