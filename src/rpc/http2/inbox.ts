/**
 * The bytes of a call's requests that have arrived and are not yet taken, in gRPC's framing: a flag for compression, a size
 * as u32, the message. Memory follows the bytes that arrive, within a factor, never the size that they claim.
 */
import { KIB } from '../../base/sizes.ts';
import type { Allowance } from './allowance.ts';
import { NO_BYTES } from './frames.ts';

export const PREFIX_BYTES = 5;
export const MESSAGE_FLAG = { plain: 0, compressed: 1 } as const;

/** Each doubling is a new buffer and a copy. So a user's request up to this size gets all its memory once this share has arrived. */
const AT_ONCE = { sizeBytesMax: 256 * KIB, share: 1 / 16 } as const;

export class Inbox {
  readonly #allowance: Allowance;
  /** Either a chunk of the socket, borrowed until `keep`, or a buffer of our own. */
  #bytes = NO_BYTES;
  #ownBytes = 0;
  #from = 0;
  #to = 0;

  constructor(allowance: Allowance) {
    this.#allowance = allowance;
  }

  get sizeBytes(): number {
    return this.#to - this.#from;
  }

  /** The declared size of the first message; -1 until its prefix is complete. */
  get messageBytes(): number {
    return this.sizeBytes < PREFIX_BYTES ? -1 : this.#bytes.readUInt32BE(this.#from + 1);
  }

  get hasMessage(): boolean {
    return this.sizeBytes >= PREFIX_BYTES && this.sizeBytes >= PREFIX_BYTES + this.messageBytes;
  }

  get flag(): number {
    return this.#bytes[this.#from] ?? 0;
  }

  get isBorrowing(): boolean {
    return this.#ownBytes === 0 && this.sizeBytes > 0;
  }

  /** @param isLent the bytes are reused when this returns */
  append(bytes: Buffer, from: number, to: number, isLent = false): void {
    if (from === to) return;
    if (this.sizeBytes === 0) {
      this.#bytes = bytes;
      this.#from = from;
      this.#to = to;
      if (isLent) this.keep();
      return;
    }
    if (this.#to + to - from > this.#ownBytes) {
      const neededBytes = this.sizeBytes + to - from;
      const wholeBytes = PREFIX_BYTES + this.messageBytes;
      const isAtOnce = wholeBytes <= AT_ONCE.sizeBytesMax && !this.#allowance.isStranger;
      const isWhole =
        neededBytes <= wholeBytes && neededBytes >= wholeBytes * (isAtOnce ? AT_ONCE.share : 1 / 2);
      this.#move(isWhole ? wholeBytes : 2 * neededBytes);
    }
    this.#to += bytes.copy(this.#bytes, this.#to, from, to);
  }

  /** Copies borrowed bytes, so that a few of them cannot keep a whole chunk alive. */
  keep(): void {
    if (this.isBorrowing) this.#move(this.sizeBytes);
  }

  /** Requires `hasMessage`. The bytes are never overwritten. */
  take(): Buffer {
    const from = this.#from + PREFIX_BYTES;
    this.#from = from + this.messageBytes;
    const message = this.#bytes.subarray(from, this.#from);
    if (this.sizeBytes === 0) this.clear();
    return message;
  }

  clear(): void {
    this.#replace(NO_BYTES, 0);
  }

  #move(capacityBytes: number): void {
    const own = Buffer.allocUnsafeSlow(capacityBytes);
    this.#replace(own, this.#bytes.copy(own, 0, this.#from, this.#to));
  }

  #replace(own: Buffer, sizeBytes: number): void {
    this.#allowance.hold(own.length - this.#ownBytes);
    this.#bytes = own;
    this.#ownBytes = own.length;
    this.#from = 0;
    this.#to = sizeBytes;
  }
}
