/** Writes the frames of one connection into one buffer, until the buffer is taken for the socket. */
import { Loan } from '../../base/loan.ts';
import {
  FLAG,
  FRAME,
  FRAME_HEAD_BYTES,
  HEAD_AT,
  NO_BYTES,
  SETTING_BYTES,
  WORD_BYTES,
} from './frames.ts';
import { NO_TABLE } from './hpack.ts';

export class FrameWriter {
  bytes = NO_BYTES;
  sizeBytes = 0;
  /** Called when the buffer stops being empty. */
  readonly wake: () => void;
  /** The memory of the last output. The caller may end the loan when the socket has written it. */
  taken: Loan | null = null;
  #loan: Loan | null = null;
  #hasSentHeaders = false;

  constructor(wake: () => void) {
    this.wake = wake;
  }

  take(): Buffer | null {
    if (this.sizeBytes === 0) return null;
    const taken = this.bytes.subarray(0, this.sizeBytes);
    this.taken = this.#loan;
    this.#loan = null;
    this.bytes = NO_BYTES;
    this.sizeBytes = 0;
    return taken;
  }

  /** May replace `bytes`. @returns where in it the caller must write the whole payload */
  frame(type: number, flags: number, streamId: number, payloadBytes: number): number {
    this.#loan ??= new Loan(FRAME_HEAD_BYTES + payloadBytes);
    const at = this.#loan.extend(FRAME_HEAD_BYTES + payloadBytes);
    this.sizeBytes = this.#loan.length;
    this.bytes = this.#loan.bytes;
    const { bytes } = this;
    bytes.writeUIntBE(payloadBytes, at, HEAD_AT.type);
    bytes[at + HEAD_AT.type] = type;
    bytes[at + HEAD_AT.flags] = flags;
    bytes.writeUInt32BE(streamId, at + HEAD_AT.streamId);
    if (at === 0) this.wake();
    return at + FRAME_HEAD_BYTES;
  }

  /** The block must fit in one frame. */
  headers(streamId: number, block: Buffer, endsStream: boolean): void {
    const flags = FLAG.endHeaders | (endsStream ? FLAG.endStream : 0);
    const extraBytes = this.#hasSentHeaders ? 0 : 1;
    const at = this.frame(FRAME.headers, flags, streamId, extraBytes + block.length);
    if (!this.#hasSentHeaders) this.bytes[at] = NO_TABLE;
    this.#hasSentHeaders = true;
    this.bytes.set(block, at + extraBytes);
  }

  /** RST_STREAM with its code, or WINDOW_UPDATE with its increment. */
  word(type: number, streamId: number, value: number): void {
    const at = this.frame(type, 0, streamId, WORD_BYTES);
    this.bytes.writeUInt32BE(value, at);
  }

  settings(entries: readonly (readonly [id: number, value: number])[]): void {
    let at = this.frame(FRAME.settings, 0, 0, SETTING_BYTES * entries.length);
    for (const [id, value] of entries)
      at = this.bytes.writeUInt32BE(value, this.bytes.writeUInt16BE(id, at));
  }

  ping(flags: number, payload: Buffer): void {
    const at = this.frame(FRAME.ping, flags, 0, payload.length);
    this.bytes.set(payload, at);
  }

  goAway(lastStreamId: number, code: number, why: string): void {
    const at = this.frame(FRAME.goAway, 0, 0, 2 * WORD_BYTES + why.length);
    this.bytes.writeUInt32BE(lastStreamId, at);
    this.bytes.writeUInt32BE(code, at + WORD_BYTES);
    this.bytes.write(why, at + 2 * WORD_BYTES, 'latin1');
  }
}
