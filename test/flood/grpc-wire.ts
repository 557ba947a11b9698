/** `SendMessage` over just enough HTTP/2: it keeps the server's windows and its limit on streams, and cancels what is late. */
import { randomBytes } from 'node:crypto';
import { ByteBuilder } from '../../src/base/byte-builder.ts';
import { ENCODING, MESSAGE_TYPE } from '../../src/protocol/grpc-v2/enums.ts';
import { serviceDefinition } from '../../src/protocol/schema.ts';
import {
  ERROR,
  FLAG,
  FRAME,
  FRAME_HEAD_BYTES,
  FRAME_PAYLOAD_BYTES_MAX,
  HEAD_AT,
  INITIAL_WINDOW_BYTES,
  PREFACE,
  SETTING,
  SETTING_BYTES,
  U31_MAX,
  WORD_BYTES,
} from '../../src/rpc/http2/frames.ts';
import { PREFIX_BYTES } from '../../src/rpc/http2/inbox.ts';
import { STRANGER_LIMITS } from '../../src/rpc/http2/limits.ts';
import {
  NUMBER_MARK,
  type SendShape,
  stamp,
  type Template,
  templateOf,
  Wire,
  type WireListener,
} from './wire.ts';

const METHOD = serviceDefinition('apache.rocketmq.v2.MessagingService')['sendMessage']!;
const CODE = { ok: 20_000, tooManyRequests: 42_900 };
/** HPACK (RFC 7541): the marks of a field from the table and of a new entry, and the first entry. */
const HPACK = { indexed: 0x80, added: 0x40, firstIndex: 62 };
const UPLOADS_MAX = 1_000;

interface Upload {
  sentBytes: number;
  windowBytes: number;
}

export class GrpcWire extends Wire {
  readonly #template: Template;
  readonly #firstHeaders: Buffer;
  readonly #laterHeaders: Buffer;
  /** By stream id. */
  readonly #uploads = new Map<number, Upload>();
  #windowBytes = INITIAL_WINDOW_BYTES;
  #receivedBytes = 0;
  #openCount = 0;
  #openMax = STRANGER_LIMITS.callsMax;

  constructor(address: string, listener: WireListener, shape: SendShape, timeoutMs: number) {
    super(address, listener);
    this.#template = templateOf(requestOf(shape));
    const fields = Object.entries({
      ':method': 'POST',
      ':scheme': 'http',
      ':path': METHOD.path,
      ':authority': address,
      'content-type': 'application/grpc',
      te: 'trailers',
      'grpc-timeout': `${timeoutMs}m`,
      'x-mq-client-id': `flood-${randomBytes(4).toString('hex')}`,
    });
    const block = new ByteBuilder();
    for (const [name, value] of fields)
      block.u8(HPACK.added).u8(name.length).binary(name).u8(value.length).binary(value);
    this.#firstHeaders = block.take();
    const lastIndex = HPACK.firstIndex + fields.length - 1;
    this.#laterHeaders = Buffer.from(fields.map((_, at) => HPACK.indexed | (lastIndex - at)));
    this.output.append(PREFACE);
    this.#head(FRAME.settings, 0, 0, 0);
    this.#head(FRAME.windowUpdate, 0, 0, WORD_BYTES).u32(U31_MAX - INITIAL_WINDOW_BYTES);
  }

  override get hasRoom(): boolean {
    const hasWindow = this.#windowBytes > 0 && this.#uploads.size < UPLOADS_MAX;
    return super.hasRoom && hasWindow && this.#openCount < this.#openMax;
  }

  send(number: number): void {
    const streamId = 2 * number + 1;
    const headers = number === 0 ? this.#firstHeaders : this.#laterHeaders;
    this.#head(FRAME.headers, FLAG.endHeaders, streamId, headers.length).append(headers);
    this.#openCount++;
    const upload = { sentBytes: 0, windowBytes: INITIAL_WINDOW_BYTES };
    if (!this.#upload(streamId, upload)) this.#uploads.set(streamId, upload);
  }

  giveUp(number: number): void {
    this.#head(FRAME.reset, 0, 2 * number + 1, WORD_BYTES).u32(ERROR.cancel);
    this.#uploads.delete(2 * number + 1);
  }

  override onEnded(): void {
    this.#openCount--;
  }

  /** @returns whether the request is complete */
  #upload(streamId: number, upload: Upload): boolean {
    const { bytes } = this.#template;
    if (Math.min(upload.windowBytes, this.#windowBytes) <= 0) return false;
    stamp(this.#template, bytes, 0, streamId >> 1);
    while (upload.sentBytes < bytes.length) {
      const from = upload.sentBytes;
      const roomBytes = Math.min(FRAME_PAYLOAD_BYTES_MAX, upload.windowBytes, this.#windowBytes);
      const sizeBytes = Math.min(bytes.length - from, roomBytes);
      if (sizeBytes === 0) return false;
      upload.sentBytes += sizeBytes;
      upload.windowBytes -= sizeBytes;
      this.#windowBytes -= sizeBytes;
      const flags = upload.sentBytes === bytes.length ? FLAG.endStream : 0;
      const piece = sizeBytes === bytes.length ? bytes : bytes.subarray(from, upload.sentBytes);
      this.#head(FRAME.data, flags, streamId, sizeBytes).append(piece);
    }
    return true;
  }

  protected read(bytes: Buffer): number {
    let at = 0;
    while (bytes.length - at >= FRAME_HEAD_BYTES) {
      const end = at + FRAME_HEAD_BYTES + bytes.readUIntBE(at, HEAD_AT.type);
      if (end > bytes.length) break;
      this.#onFrame(bytes, at, end);
      at = end;
    }
    if (this.#receivedBytes > U31_MAX / 2) {
      this.#head(FRAME.windowUpdate, 0, 0, WORD_BYTES).u32(this.#receivedBytes);
      this.#receivedBytes = 0;
    }
    return at;
  }

  #onFrame(bytes: Buffer, at: number, end: number): void {
    const [type, flags] = [bytes[at + HEAD_AT.type], bytes[at + HEAD_AT.flags]!];
    const [streamId, from] = [bytes.readUInt32BE(at + HEAD_AT.streamId), at + FRAME_HEAD_BYTES];
    const isAck = (flags & FLAG.ack) !== 0;
    if (type === FRAME.data) {
      this.#receivedBytes += end - from;
      const code = codeAt(bytes, from + PREFIX_BYTES);
      const refusal = code === CODE.tooManyRequests ? 'refused' : 'failed';
      this.listener.onAnswer(streamId >> 1, code === CODE.ok ? 'stored' : refusal);
    } else if (type === FRAME.reset || (type === FRAME.headers && flags & FLAG.endStream)) {
      this.#uploads.delete(streamId);
      // Only the first answer of a send counts.
      this.listener.onAnswer(streamId >> 1, 'failed');
    } else if (type === FRAME.windowUpdate) this.#widen(streamId, bytes.readUInt32BE(from));
    else if (type === FRAME.ping && !isAck)
      this.#head(FRAME.ping, FLAG.ack, 0, end - from).append(bytes.subarray(from, end));
    else if (type === FRAME.settings && !isAck) {
      for (let each = from; each < end; each += SETTING_BYTES)
        if (bytes.readUInt16BE(each) === SETTING.maxConcurrentStreams)
          this.#openMax = bytes.readUInt32BE(each + 2);
      this.#head(FRAME.settings, FLAG.ack, 0, 0);
    }
  }

  #widen(streamId: number, incrementBytes: number): void {
    const widened = this.#uploads.get(streamId);
    if (streamId === 0) this.#windowBytes += incrementBytes;
    else if (widened !== undefined) widened.windowBytes += incrementBytes;
    for (const [id, upload] of this.#uploads)
      if (this.#upload(id, upload)) this.#uploads.delete(id);
  }

  #head(type: number, flags: number, streamId: number, sizeBytes: number): ByteBuilder {
    return this.output
      .u32((sizeBytes << 8) | type)
      .u8(flags)
      .u32(streamId);
  }
}

/** The response begins with its status, and that with its code: a varint of three bytes. */
function codeAt(bytes: Buffer, from: number): number {
  const at = from + (bytes[from + 1]! < 0x80 ? 3 : 4);
  return (bytes[at]! & 0x7f) | ((bytes[at + 1]! & 0x7f) << 7) | (bytes[at + 2]! << 14);
}

function requestOf({ batchCount, bodySizeBytes, topic }: SendShape): Buffer {
  const messages = Array.from({ length: batchCount }, () => ({
    topic: { name: topic },
    body: Buffer.alloc(bodySizeBytes, 'm'),
    systemProperties: {
      messageId: randomBytes(12).toString('hex').toUpperCase() + NUMBER_MARK,
      messageType: MESSAGE_TYPE.normal,
      bodyEncoding: ENCODING.identity,
      bornTimestamp: { seconds: Math.floor(Date.now() / 1_000), nanos: 0 },
      bornHost: '127.0.0.1:1',
    },
  }));
  const request = METHOD.requestSerialize({ messages });
  return new ByteBuilder().u8(0).u32(request.length).append(request).take();
}
