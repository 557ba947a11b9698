/**
 * Requests and replies in both directions between a node and one of its front processes, on a stream that only they
 * hold. All that one turn of the event loop produces is one write.
 *
 *     | size of the rest u32 | kind u8 | number u32 | bytes |
 *
 * Invariant: parts are handled in the order in which they were sent. So a front knows a change before it hears the
 * answer to the request that made it.
 */
import type { Duplex } from 'node:stream';
import { FrameSplitter, SIZE_SIZE_BYTES } from '../../../base/frame-splitter.ts';
import { InFlightMap } from '../../../base/in-flight-map.ts';
import type { Clock } from '../../../io/clock.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { NEVER } from '../../common/call-scope.ts';
import { LINK_LIMITS as LIMITS } from './limits.ts';

/** `call`: a broker request. `question`: one of messages.ts. */
export type Subject = 'call' | 'question';

const KIND = { reply: 0, cancel: 1, call: 2, question: 3, notice: 4 } as const;
/** Added to the kind of a request that a `cancel` may follow. */
const CANCELLABLE = 0x80;
const HEADER_SIZE_BYTES = SIZE_SIZE_BYTES + 5;
const NOTHING = new Uint8Array(0);

export interface ChannelOptions {
  readonly stream: Duplex;
  readonly clock: Pick<Clock, 'setTimer'>;
  /** Rejects only on a bug, which ends the process. */
  readonly answer: (subject: Subject, bytes: Buffer, signal: AbortSignal) => Promise<Uint8Array>;
  /** Only one end may stop reading while the other does not read, or both could wait for ever. */
  readonly isNode: boolean;
  readonly onClose: () => void;
}

interface Part {
  readonly kind: number;
  readonly number: number;
  readonly bytes: Uint8Array;
}

interface Open {
  readonly sizeBytes: number;
  readonly resolve: (reply: Buffer) => void;
  readonly reject: (error: BrokerError) => void;
}

export class Channel {
  readonly #options: ChannelOptions;
  readonly #open = new InFlightMap<number, Open>();
  #openSizeBytes = 0;
  /** The other end's cancellable requests. */
  readonly #serving = new InFlightMap<number, AbortController>();
  #unsent: Part[] = [];
  #lastNumber = 0;
  #isClosed = false;

  constructor(options: ChannelOptions) {
    this.#options = options;
    const { stream } = options;
    const splitter = new FrameSplitter((sizeBytes) => sizeBytes);
    stream.on('data', (piece: Buffer) => {
      for (const { bytes, from, to } of splitter.spans(piece)) {
        const at = from + SIZE_SIZE_BYTES;
        const rest = bytes.subarray(from + HEADER_SIZE_BYTES, to);
        this.#receive(bytes.readUInt8(at), bytes.readUInt32BE(at + 1), rest);
      }
    });
    stream.on('drain', () => stream.resume());
    for (const event of ['end', 'error', 'close']) stream.on(event, () => this.close());
  }

  /** For requests that clients cause. @throws BrokerError busy */
  requireRoom(): void {
    const { size } = this.#open;
    if (size < LIMITS.openCountMax && this.#openSizeBytes < LIMITS.openSizeBytesMax) return;
    throw new BrokerError(
      'busy',
      `${size} calls with ${this.#openSizeBytes} bytes wait for this node, which is the most. Send slower.`,
    );
  }

  /**
   * @param signal is passed on, and the reply still comes: it may have messages that the caller must give back
   * @throws BrokerError timeout, if the channel closes first
   */
  request(subject: Subject, bytes: Uint8Array, signal = NEVER): Promise<Buffer> {
    if (this.#isClosed) return Promise.reject(closed());
    this.#lastNumber = (this.#lastNumber + 1) >>> 0;
    const number = this.#lastNumber;
    const reply = new Promise<Buffer>((resolve, reject) =>
      this.#open.set(number, { sizeBytes: bytes.length, resolve, reject }),
    );
    this.#openSizeBytes += bytes.length;
    this.#send(KIND[subject] | (signal === NEVER ? 0 : CANCELLABLE), number, bytes);
    if (signal === NEVER) return reply;
    const cancel = (): void => this.#send(KIND.cancel, number, NOTHING);
    if (signal.aborted) cancel();
    signal.addEventListener('abort', cancel, { once: true });
    return reply.finally(() => signal.removeEventListener('abort', cancel));
  }

  /** A question that gets no reply. */
  notify(bytes: Uint8Array): void {
    this.#send(KIND.notice, 0, bytes);
  }

  /** Cancels what the other end has asked, and fails what this end has. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.stream.destroy();
    this.#options.onClose();
    for (const controller of this.#serving.values()) controller.abort();
    for (const { reject } of this.#open.values()) reject(closed());
  }

  #receive(kind: number, number: number, bytes: Buffer): void {
    if (this.#isClosed) return;
    if (kind === KIND.reply) this.#settle(number, bytes);
    else if (kind === KIND.cancel) this.#serving.get(number)?.abort();
    else if (kind === KIND.notice) void this.#options.answer('question', bytes, NEVER);
    else this.#serve(kind, number, bytes);
  }

  #settle(number: number, bytes: Buffer): void {
    const open = this.#open.get(number);
    this.#open.delete(number);
    this.#openSizeBytes -= open?.sizeBytes ?? 0;
    open?.resolve(bytes);
  }

  #serve(kind: number, number: number, bytes: Buffer): void {
    const controller = kind & CANCELLABLE ? new AbortController() : null;
    if (controller !== null) this.#serving.set(number, controller);
    const subject = (kind & ~CANCELLABLE) === KIND.call ? 'call' : 'question';
    void this.#options.answer(subject, bytes, controller?.signal ?? NEVER).then((reply) => {
      if (controller !== null) this.#serving.delete(number);
      this.#send(KIND.reply, number, reply);
    });
  }

  #send(kind: number, number: number, bytes: Uint8Array): void {
    if (this.#isClosed) return;
    if (this.#unsent.push({ kind, number, bytes }) === 1)
      this.#options.clock.setTimer(0, () => this.#flush());
  }

  #flush(): void {
    const { stream, isNode } = this.#options;
    const parts = this.#unsent;
    this.#unsent = [];
    if (this.#isClosed) return;
    if (isNode && stream.writableLength > LIMITS.abandonedSizeBytesMax) {
      this.close();
      return;
    }
    stream.write(frameOf(parts));
    if (isNode && stream.writableLength > LIMITS.unreadSizeBytesMax) stream.pause();
  }
}

function frameOf(parts: readonly Part[]): Buffer {
  let sizeBytes = 0;
  for (const { bytes } of parts) sizeBytes += HEADER_SIZE_BYTES + bytes.length;
  const frame = Buffer.allocUnsafe(sizeBytes);
  let at = 0;
  for (const { kind, number, bytes } of parts) {
    at = frame.writeUInt32BE(HEADER_SIZE_BYTES - SIZE_SIZE_BYTES + bytes.length, at);
    at = frame.writeUInt32BE(number, frame.writeUInt8(kind, at));
    frame.set(bytes, at);
    at += bytes.length;
  }
  return frame;
}

function closed(): BrokerError {
  return new BrokerError('timeout', 'A process of this node has ended. Ask again.');
}
