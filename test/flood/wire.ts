/** A producer's connection without a client's work: each send is a copy of a template, with new ids. */
import { connect, type Socket } from 'node:net';
import { ByteBuilder, writeDigits } from '../../src/base/byte-builder.ts';
import { MIB } from '../../src/base/sizes.ts';

/** Ten digits from the first number to the last, so that all sends have one size. */
export const NUMBER_FIRST = 1_000_000_000;
export const NUMBER_DIGITS = 10;
/** Marks the place of the send's number in a template. */
export const NUMBER_MARK = '#'.repeat(NUMBER_DIGITS);
/** Beyond it, the client is the limit: a send is left out instead of waiting here. */
const UNWRITTEN_BYTES_MAX = 4 * MIB;

export type Outcome = 'stored' | 'refused' | 'failed';

export interface SendShape {
  readonly topic: string;
  readonly bodySizeBytes: number;
  readonly batchCount: number;
}

export interface WireListener {
  onAnswer(number: number, outcome: Outcome): void;
  onClose(): void;
}

export interface Template {
  readonly bytes: Buffer;
  readonly marksAt: readonly number[];
}

export function templateOf(bytes: Buffer): Template {
  const marksAt: number[] = [];
  for (let at = bytes.indexOf(NUMBER_MARK); at >= 0; at = bytes.indexOf(NUMBER_MARK, at + 1))
    marksAt.push(at);
  return { bytes, marksAt };
}

export function stamp({ marksAt }: Template, target: Buffer, at: number, number: number): void {
  for (const markAt of marksAt)
    writeDigits(target, at + markAt, NUMBER_DIGITS, NUMBER_FIRST + number);
}

export abstract class Wire {
  protected readonly listener: WireListener;
  protected readonly output = new ByteBuilder();
  readonly #socket: Socket;
  #rest: Buffer | null = null;

  constructor(address: string, listener: WireListener) {
    const cut = address.lastIndexOf(':');
    const [host, port] = [address.slice(0, cut), Number(address.slice(cut + 1))];
    this.listener = listener;
    this.#socket = connect({ host, port, noDelay: true });
    this.#socket.on('data', (chunk: Buffer) => {
      const bytes = this.#rest === null ? chunk : Buffer.concat([this.#rest, chunk]);
      const end = this.read(bytes);
      this.#rest = end === bytes.length ? null : bytes.subarray(end);
    });
    // `close` follows each error.
    this.#socket.on('error', () => {}).once('close', () => listener.onClose());
  }

  get hasRoom(): boolean {
    return this.#socket.writableLength + this.output.length < UNWRITTEN_BYTES_MAX;
  }

  /** @param number counts the sends of this connection, from 0 */
  abstract send(number: number): void;
  abstract giveUp(number: number): void;
  /** Called once for each send, when it is answered or given up. */
  onEnded(): void {}
  /** @returns the end of the last whole frame */
  protected abstract read(bytes: Buffer): number;

  flush(): void {
    if (this.output.length > 0) this.#socket.write(this.output.take());
  }

  close(): void {
    this.#socket.destroy();
  }
}
