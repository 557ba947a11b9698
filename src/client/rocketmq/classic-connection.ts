/**
 * A connection to one RocketMQ server in its classic protocol. It is opened on demand, and reopened after it breaks.
 * Requests in flight then fail, and the caller retries.
 */
import { createHmac } from 'node:crypto';
import type { Duplex } from 'node:stream';
import pLimit from 'p-limit';
import { CorruptionError } from '../../base/errors.ts';
import type { Clock } from '../../io/clock.ts';
import { PROTOCOL_VERSION } from '../../protocol/remoting/codes.ts';
import { encodeFrames, type Frame, FrameReader } from '../../protocol/remoting/frame.ts';

/** The server is unreachable, or has refused the request. */
export class SourceError extends Error {
  override readonly name = 'SourceError';
  /** Response code of RocketMQ; null: there was no answer. */
  readonly code: number | null;
  /** What an operator must do; null if the problem may pass by itself. */
  readonly remedy: string | null;

  constructor(message: string, code: number | null = null, remedy: string | null = null) {
    super(message);
    this.code = code;
    this.remedy = remedy;
  }
}

/** Credentials for a RocketMQ cluster with access control. */
export interface AccessKeys {
  readonly accessKey: string;
  readonly secretKey: string;
}

export interface SourceWorld {
  /** An open connection, or one that is being opened. */
  readonly openStream: (address: string) => Duplex;
  readonly clock: Clock;
  readonly keys: AccessKeys | null;
}

export interface AskOptions {
  readonly body?: Uint8Array;
  /** The timeout starts when the request is sent. */
  readonly timeoutMs?: number;
  /** The server holds the request. Long polls bypass the in-flight limit, so the caller must bound their number. */
  readonly isLongPoll?: boolean;
}

type Fields = Readonly<Record<string, string | number>>;

const TIMEOUT_MS = 5_000;
/** A broker queues requests for a few threads, and a long queue there ends in timeouts here. */
export const IN_FLIGHT_MAX = 32;
const NOTHING = new Uint8Array(0);

interface Waiting {
  readonly answer: (frame: Frame) => void;
  readonly fail: (problem: SourceError) => void;
}

export class ClassicConnection {
  readonly address: string;
  readonly #world: SourceWorld;
  readonly #waiting = new Map<number, Waiting>();
  readonly #permits = pLimit(IN_FLIGHT_MAX);
  #lastBreak: SourceError | null = null;
  #isClosed = false;
  #stream: Duplex | null = null;
  #lastOpaque = 0;
  #heardCount = 0;

  constructor(address: string, world: SourceWorld) {
    this.address = address;
    this.#world = world;
  }

  /** @returns the answer, whatever its code. @throws SourceError if no answer comes */
  ask(code: number, fields: Fields, options: AskOptions = {}): Promise<Frame> {
    const breakBefore = this.#lastBreak;
    const send = async (): Promise<Frame> => {
      if (this.#isClosed) throw new SourceError(`the connection to ${this.address} is closed`);
      // Otherwise each request that waited for a permit would wait for a dead server again.
      if (this.#lastBreak !== breakBefore) throw this.#lastBreak;
      return this.#send(code, fields, options);
    };
    return options.isLongPoll === true ? send() : this.#permits(send);
  }

  /** Changes after each break of the connection, during which the server may have restarted. */
  get session(): object {
    return this.#lastBreak ?? this;
  }

  close(): void {
    this.#isClosed = true;
    this.#stream?.destroy();
  }

  #send(
    code: number,
    fields: Fields,
    { body = NOTHING, timeoutMs = TIMEOUT_MS }: AskOptions,
  ): Promise<Frame> {
    const opaque = ++this.#lastOpaque;
    const stream = this.#stream ?? this.#open();
    const heardBefore = this.#heardCount;
    return new Promise((resolve, reject) => {
      const timer = this.#world.clock.setTimer(timeoutMs, () => {
        this.#waiting.delete(opaque);
        reject(new SourceError(`${this.address} has not answered within ${timeoutMs} ms`));
        // The other end may have gone without closing the connection. The next request reconnects.
        if (this.#heardCount === heardBefore) stream.destroy();
      });
      const settled =
        <T>(settle: (value: T) => void) =>
        (value: T): void => {
          timer.cancel();
          settle(value);
        };
      this.#waiting.set(opaque, { answer: settled(resolve), fail: settled(reject) });
      for (const part of encodeFrames([this.#request(code, opaque, fields, body)]))
        stream.write(part);
    });
  }

  #request(code: number, opaque: number, fields: Fields, body: Uint8Array): Frame {
    const texts = new Map(Object.entries(fields).map(([name, value]) => [name, String(value)]));
    return {
      form: 'json',
      code,
      opaque,
      isResponse: false,
      isOneway: false,
      remark: null,
      language: 'OTHER',
      version: PROTOCOL_VERSION,
      fields: this.#world.keys === null ? texts : signed(texts, body, this.#world.keys),
      body,
    };
  }

  #open(): Duplex {
    const stream = this.#world.openStream(this.address);
    const reader = new FrameReader();
    let why = 'it has ended the connection';
    stream.on('error', (error) => {
      // OpenSSL's message has its source position around the reason.
      why = 'library' in error && 'reason' in error ? `TLS: ${error.reason}` : error.message;
    });
    stream.on('data', (piece: Buffer) => {
      this.#heardCount++;
      try {
        for (const frame of reader.push(piece)) this.#take(frame);
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error;
        why = `it does not speak RocketMQ's protocol: ${error.message}`;
        stream.destroy();
      }
    });
    stream.once('close', () => {
      this.#stream = null;
      const open = [...this.#waiting.values()];
      this.#waiting.clear();
      this.#lastBreak = new SourceError(`${this.address}: ${why}`);
      for (const { fail } of open) fail(this.#lastBreak);
    });
    this.#stream = stream;
    return stream;
  }

  #take(frame: Frame): void {
    // Requests from the server, and late answers, are ignored.
    if (!frame.isResponse) return;
    this.#waiting.get(frame.opaque)?.answer(frame);
    this.#waiting.delete(frame.opaque);
  }
}

/** Signs as RocketMQ's AclUtils does: the values of all fields in the order of their names, then the body. */
function signed(
  fields: ReadonlyMap<string, string>,
  body: Uint8Array,
  { accessKey, secretKey }: AccessKeys,
): ReadonlyMap<string, string> {
  const all = new Map([...fields, ['AccessKey', accessKey]]);
  const names = [...all.keys()].sort();
  const hmac = createHmac('sha1', secretKey);
  hmac.update(names.map((name) => all.get(name)).join('')).update(body);
  return all.set('Signature', hmac.digest('base64'));
}
