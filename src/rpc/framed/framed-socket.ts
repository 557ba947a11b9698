/**
 * A stream of messages between two nodes on a socket of its own: what a bidirectional gRPC call does, for a fraction of
 * its cost (ADR-11). docs/format/peer-protocol.md has the bytes.
 */

import { EventEmitter } from 'node:events';
import { performance } from 'node:perf_hooks';
import type { Duplex } from 'node:stream';
import { totalSizeBytes } from '../../base/bytes.ts';
import { CorruptionError } from '../../base/errors.ts';
import { FrameSplitter, SIZE_SIZE_BYTES } from '../../base/frame-splitter.ts';
import { Loan } from '../../base/loan.ts';
import { MIB } from '../../base/sizes.ts';

/** `F`. HTTP/2 begins with `P` from a client and with 0 from a server, TLS with 0x16. */
export const FRAMED_MARK = 0x46;
/** The limit equals that of a gRPC message at the port for peers. */
const FRAME_SIZE_BYTES_MAX = 32 * MIB;
const KEEPALIVE_MS = 1_000;
/** Silence is counted in timer periods, so that a pause of this process is not mistaken for silence of the other end. */
const SILENT_PERIODS_MAX = 3;
/** A message this recent makes a keepalive unnecessary. Raft's heartbeats are more frequent, also in an idle group. */
const RECENT_MS = 550;
const KEEPALIVE = Buffer.alloc(0);

/** Emits `data` for each message and `drain` as a Node stream does; then `close` once, with the reason. */
export class FramedSocket extends EventEmitter {
  readonly #socket: Duplex;
  readonly #splitter = new FrameSplitter(checkedSize);
  #silentPeriods = 0;
  #writtenAtMs = Number.NEGATIVE_INFINITY;
  #why = 'Connection dropped';

  /** @param socket must not read written bytes after their callback, as a stream in memory would */
  constructor(socket: Duplex, keepaliveMs = KEEPALIVE_MS) {
    super();
    this.#socket = socket;
    const stopKeepalive = repeatTogether(keepaliveMs, () => this.#keepAlive());
    socket.on('data', (piece: Buffer) => this.#read(piece));
    socket.on('drain', () => this.emit('drain'));
    socket.on('end', () => this.destroy('Connection dropped'));
    socket.on('error', (error) => {
      this.#why = error.message;
    });
    socket.once('close', () => {
      stopKeepalive();
      this.emit('close', this.#why);
    });
  }

  /** @returns false: wait for `drain` */
  write(message: Uint8Array, onWritten?: () => void): boolean {
    return this.writePieces([message], onWritten);
  }

  /** Writes one message. The pieces are copied at once: TLS would otherwise join them in new memory. */
  writePieces(pieces: readonly Uint8Array[], onWritten?: () => void): boolean {
    const socket = this.#socket;
    if (!socket.writable) return false;
    this.#writtenAtMs = performance.now();
    const sizeBytes = totalSizeBytes(pieces);
    const frame = new Loan(SIZE_SIZE_BYTES + sizeBytes);
    frame.view.setUint32(frame.extend(SIZE_SIZE_BYTES), sizeBytes);
    for (const piece of pieces) frame.bytes.set(piece, frame.extend(piece.length));
    return socket.write(frame.bytes.subarray(0, frame.length), () => {
      frame.end();
      onWritten?.();
    });
  }

  /** Ends after what was written. */
  end(): void {
    this.#socket.end();
  }

  destroy(why: string): void {
    this.#why = why;
    this.#socket.destroy();
  }

  #read(piece: Buffer): void {
    // The other side cannot keep a stream open that this side has ended.
    if (!this.#socket.writable) return;
    this.#silentPeriods = 0;
    let frames: readonly Buffer[];
    try {
      frames = this.#splitter.push(piece);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.destroy(error.message);
      return;
    }
    for (const frame of frames) {
      if (this.#socket.destroyed) return;
      if (frame.length > SIZE_SIZE_BYTES) this.emit('data', frame.subarray(SIZE_SIZE_BYTES));
    }
  }

  #keepAlive(): void {
    const isQuiet = performance.now() - this.#writtenAtMs > RECENT_MS;
    if (++this.#silentPeriods > SILENT_PERIODS_MAX) this.destroy('the other node is silent');
    else if (isQuiet && !this.#socket.writableNeedDrain) this.write(KEEPALIVE);
  }
}

const sharedTimers = new Map<number, { timer: NodeJS.Timeout; readonly runs: Set<() => void> }>();

/** All sockets share a timer, so that an idle process wakes once for all of them. @returns a function that stops the runs */
function repeatTogether(periodMs: number, run: () => void): () => void {
  const runs = sharedTimers.get(periodMs)?.runs ?? new Set();
  const runAll = (): void => {
    for (const each of runs) each();
  };
  const timer = sharedTimers.get(periodMs)?.timer ?? setInterval(runAll, periodMs).unref();
  sharedTimers.set(periodMs, { timer, runs: runs.add(run) });
  return () => {
    runs.delete(run);
    if (runs.size > 0) return;
    clearInterval(timer);
    sharedTimers.delete(periodMs);
  };
}

function checkedSize(sizeBytes: number): number {
  if (sizeBytes <= FRAME_SIZE_BYTES_MAX) return sizeBytes;
  throw new CorruptionError(`A frame of ${sizeBytes} bytes; the limit is ${FRAME_SIZE_BYTES_MAX}`);
}
