/**
 * The bytes of a call's requests that have arrived and are not yet taken, in gRPC's framing: a flag for compression, a size
 * as u32, the message. Memory follows the bytes that arrive, never the size that they claim.
 */
import type { Allowance } from './allowance.ts';
import { NO_BYTES } from './frames.ts';

export const PREFIX_BYTES = 5;
export const MESSAGE_FLAG = { plain: 0, compressed: 1 } as const;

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

  append(bytes: Buffer, from: number, to: number): void {
    if (from === to) return;
    if (this.sizeBytes === 0) {
      this.#bytes = bytes;
      this.#from = from;
      this.#to = to;
      return;
    }
    if (this.#to + to - from > this.#ownBytes) {
      const neededBytes = this.sizeBytes + to - from;
      const wholeBytes = PREFIX_BYTES + this.messageBytes;
      this.#move(
        neededBytes <= wholeBytes ? Math.min(wholeBytes, 2 * neededBytes) : 2 * neededBytes,
      );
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
