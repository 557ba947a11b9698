/** The bytes of an HTTP/2 client, well-formed or not, and a reader for those of a server. */
import { FLAG, FRAME, NO_BYTES, PREFACE } from '../../src/rpc/http2/frames.ts';
import { encodeFields, HpackDecoder } from '../../src/rpc/http2/hpack.ts';

export type Fields = readonly (readonly [name: string, value: string])[];

export function u32(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [at, value] of values.entries()) bytes.writeUInt32BE(value, 4 * at);
  return bytes;
}

export function frame(type: number, flags: number, id: number, payload: Buffer = NO_BYTES): Buffer {
  return Buffer.concat([u32(payload.length * 256 + type), Buffer.of(flags), u32(id), payload]);
}

export function settings(...entries: readonly (readonly [id: number, value: number])[]): Buffer {
  const parts = entries.flatMap(([id, value]) => [Buffer.of(0, id), u32(value)]);
  return frame(FRAME.settings, 0, 0, Buffer.concat(parts));
}

export const GREETING = Buffer.concat([PREFACE, settings()]);
export const PING = frame(FRAME.ping, 0, 0, Buffer.alloc(8));
export const PONG = frame(FRAME.ping, FLAG.ack, 0, Buffer.alloc(8));
export const reset = (id: number): Buffer => frame(FRAME.reset, 0, id, u32(8));
export const widen = (id: number, sizeBytes: number): Buffer =>
  frame(FRAME.windowUpdate, 0, id, u32(sizeBytes));

export function requestBlock(path: string, more: Fields = []): Buffer {
  return encodeFields([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':authority', 'host'],
    [':path', path],
    ['content-type', 'application/grpc'],
    ...more,
  ]);
}

export function headers(id: number, path: string, more: Fields = []): Buffer {
  return frame(FRAME.headers, FLAG.endHeaders, id, requestBlock(path, more));
}

export function prefix(sizeBytes: number, flag = 0): Buffer {
  return Buffer.concat([Buffer.of(flag), u32(sizeBytes)]);
}

export function message(body: string | Buffer, flag = 0): Buffer {
  return Buffer.concat([prefix(body.length, flag), Buffer.from(body)]);
}

/** As many frames as the bytes need. */
export function data(id: number, bytes: Buffer, endsStream = false): Buffer {
  const frames: Buffer[] = [];
  for (let at = 0; at === 0 || at < bytes.length; at += 16_384) {
    const flags = endsStream && at + 16_384 >= bytes.length ? FLAG.endStream : 0;
    frames.push(frame(FRAME.data, flags, id, bytes.subarray(at, at + 16_384)));
  }
  return Buffer.concat(frames);
}

export function call(id: number, path: string, body: string | Buffer, more: Fields = []): Buffer {
  return Buffer.concat([headers(id, path, more), data(id, message(body), true)]);
}

/** @param make gets the stream ids 1, 3, 5 and so on */
export function times(count: number, make: (id: number) => Buffer | readonly Buffer[]): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, at) => make(2 * at + 1)).flat());
}

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
}

/** Leaves out an incomplete last frame. */
export function framesIn(bytes: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let at = 0; at + 9 <= bytes.length;) {
    const end = at + 9 + bytes.readUIntBE(at, 3);
    if (end > bytes.length) break;
    const [type, flags, id] = [bytes[at + 3]!, bytes[at + 4]!, bytes.readUInt32BE(at + 5)];
    frames.push({ type, flags, id, payload: bytes.subarray(at + 9, end) });
    at = end;
  }
  return frames;
}

export interface HeardStream {
  readonly fields: Record<string, string>;
  readonly pieces: Buffer[];
  isEnded: boolean;
  resetCode: number | null;
  grantedBytes: number;
}

/** What a server has said so far. */
export class Heard {
  readonly frames: Frame[] = [];
  goAway: { readonly lastId: number; readonly code: number; readonly why: string } | null = null;
  readonly #streams = new Map<number, HeardStream>();
  readonly #hpack = new HpackDecoder();
  #rest = NO_BYTES;

  add(chunk: Buffer): void {
    this.#rest = Buffer.concat([this.#rest, chunk]);
    for (const each of framesIn(this.#rest)) {
      this.#rest = this.#rest.subarray(9 + each.payload.length);
      this.frames.push(each);
      this.#take(each);
    }
  }

  stream(id: number): HeardStream {
    const known = this.#streams.get(id);
    if (known !== undefined) return known;
    const stream = { fields: {}, pieces: [], isEnded: false, resetCode: null, grantedBytes: 0 };
    this.#streams.set(id, stream);
    return stream;
  }

  /** As `8 Received message larger...`, or `0`. */
  status(id: number): string {
    const { 'grpc-status': code = 'none', 'grpc-message': text = '' } = this.stream(id).fields;
    return `${code} ${decodeURI(text)}`.trim();
  }

  body(id: number): Buffer {
    return Buffer.concat(this.stream(id).pieces);
  }

  #take({ type, flags, id, payload }: Frame): void {
    const stream = this.stream(id);
    if (type === FRAME.data) stream.pieces.push(payload);
    if (type === FRAME.reset) stream.resetCode = payload.readUInt32BE();
    if (type === FRAME.windowUpdate) stream.grantedBytes += payload.readUInt32BE();
    if (type <= FRAME.headers && (flags & FLAG.endStream) !== 0) stream.isEnded = true;
    if (type === FRAME.headers) {
      for (const { name, value } of this.#hpack.decode(payload, 0, payload.length))
        stream.fields[name] = value;
    }
    if (type === FRAME.goAway) {
      const why = payload.toString('latin1', 8);
      this.goAway = { lastId: payload.readUInt32BE(), code: payload.readUInt32BE(4), why };
    }
  }
}
