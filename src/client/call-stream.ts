/**
 * Many small calls to one address on one stream, because a separate gRPC call costs more than the rest of a send. The
 * first call opens the stream, and the next call reopens it after a loss.
 */

import { InFlightMap } from '../base/in-flight-map.ts';
import { decodeCallFrame } from '../protocol/call-frames.ts';
import { verbatim, type Worded, worded } from '../protocol/failures/reasons.ts';
import { CodecError, type MethodDefinition } from '../protocol/schema.ts';
import { OutboundStream } from '../rpc/framed/outbound-stream.ts';
import { BrokerCallFailure, CALL_CHANNEL_OPTIONS } from './call-client.ts';
import { CallPipe } from './call-pipe.ts';
import { shortReason } from './short-reason.ts';

export interface CallStreamCodec<Call, Reply> {
  /** A bidirectional method whose messages are frames of calls. */
  readonly method: MethodDefinition;
  /** The bytes are copied at once. */
  encode(call: Call): Uint8Array;
  /** @throws CodecError */
  decode(bytes: Uint8Array): Reply;
}

const CANCEL = new Uint8Array(0);

interface Pending<Reply> {
  resolve(reply: Reply): void;
  reject(error: BrokerCallFailure): void;
}

interface OpenStream<Reply> {
  readonly call: OutboundStream;
  readonly pipe: CallPipe;
  readonly pending: InFlightMap<number, Pending<Reply>>;
}

export class CallStream<Call, Reply> {
  readonly #address: string;
  readonly #codec: CallStreamCodec<Call, Reply>;
  #open: OpenStream<Reply> | null = null;
  #nextNumber = 0;

  constructor(address: string, codec: CallStreamCodec<Call, Reply>) {
    this.#address = address;
    this.#codec = codec;
  }

  /**
   * Rejects with BrokerCallFailure only; `unsupported`: the node knows no such stream, or not this call, and has
   * done nothing.
   */
  call(call: Call, signal: AbortSignal): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const { pending, pipe } = this.#stream();
      const number = this.#nextNumber;
      this.#nextNumber = (number + 1) >>> 0;
      const cancel = () => {
        if (pending.get(number) !== undefined) pipe.push({ number, bytes: CANCEL });
        pending.delete(number);
        reject(
          new BrokerCallFailure('cancelled', worded('callCancelled', { address: this.#address })),
        );
      };
      if (signal.aborted) return cancel();
      if (pipe.isFull) return reject(this.#failure('unreachable', worded('readsTooSlowly')));
      const settle = () => {
        pending.delete(number);
        signal.removeEventListener('abort', cancel);
      };
      pending.set(number, {
        resolve: (reply) => {
          settle();
          resolve(reply);
        },
        reject: (error) => {
          settle();
          reject(error);
        },
      });
      signal.addEventListener('abort', cancel, { once: true });
      pipe.push({ number, bytes: this.#codec.encode(call) });
    });
  }

  close(): void {
    if (this.#open !== null) this.#onLost(this.#open, 'unreachable', worded('nodeCloses'));
  }

  #stream(): OpenStream<Reply> {
    if (this.#open !== null) return this.#open;
    const call = new OutboundStream({
      address: this.#address,
      path: this.#codec.method.path,
      channelOptions: CALL_CHANNEL_OPTIONS,
      onMessage: (frame) => this.#onFrame(open, frame),
      onLost: (why, reason) => this.#onLost(open, reason, shortReason(why)),
    });
    const pipe = new CallPipe((frame, onWritten) => void call.write([frame], onWritten));
    const open: OpenStream<Reply> = { call, pipe, pending: new InFlightMap() };
    this.#open = open;
    return open;
  }

  #onFrame(open: OpenStream<Reply>, frame: Buffer): void {
    try {
      for (const { number, bytes } of decodeCallFrame(frame)) {
        const pending = open.pending.get(number);
        // The caller has given up.
        if (pending === undefined) continue;
        if (bytes.length > 0) pending.resolve(this.#codec.decode(bytes));
        else pending.reject(this.#failure('unsupported', worded('callUnknown')));
      }
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#onLost(open, 'unreachable', verbatim(error.message));
    }
  }

  #onLost(open: OpenStream<Reply>, reason: 'unreachable' | 'unsupported', why: Worded): void {
    if (this.#open === open) this.#open = null;
    open.call.close();
    const failure = this.#failure(reason, why);
    for (const pending of open.pending.values()) pending.reject(failure);
  }

  #failure(reason: 'unreachable' | 'unsupported', why: Worded): BrokerCallFailure {
    const message = worded('didNotAnswer', { address: this.#address, why });
    return new BrokerCallFailure(reason, message);
  }
}
