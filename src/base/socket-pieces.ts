/**
 * Reads a TCP socket without its readable stream (ADR-11). The stream allocates 64 KiB for each read and then shrinks it,
 * which costs more than a small frame does, and it cuts a large frame into several reads.
 *
 * Node offers this as the option `onread`, but only to the side that connects. So this module sets the fields behind that
 * option. If a version of Node lacks them, the bytes keep coming from the stream.
 */
import type { Duplex } from 'node:stream';
import { KIB } from './sizes.ts';

const PIECE_SIZE_BYTES_MAX = 256 * KIB;

interface Handle {
  readonly useUserBuffer?: (buffer: Uint8Array) => void;
}

/** All sockets read into it, and each piece is copied out before the next read. */
let readBuffer: Buffer | null = null;

/** Replaces a listener of `data`. Pausing, resuming and all other events work as before. */
export function readPieces(stream: Duplex, onPiece: (piece: Buffer) => void): void {
  let hasTried = false;
  stream.on('data', (piece: Buffer) => {
    // Bytes that wait in the stream must come first.
    if (!hasTried && stream.readableLength === 0) {
      hasTried = true;
      bypassStream(stream, onPiece);
    }
    onPiece(piece);
  });
}

function bypassStream(stream: Duplex, onPiece: (piece: Buffer) => void): void {
  const handle: Handle | null | undefined = Reflect.get(stream, '_handle');
  const symbols = Object.getOwnPropertySymbols(stream);
  const bufferKey = symbols.find(({ description }) => description === 'kBuffer');
  const callbackKey = symbols.find(({ description }) => description === 'kBufferCb');
  // TLS can deliver several records from one read, also after a pause. Only its stream holds them back.
  if (bufferKey === undefined || callbackKey === undefined || 'encrypted' in stream) return;
  if (handle?.useUserBuffer === undefined) return;
  readBuffer ??= Buffer.allocUnsafeSlow(PIECE_SIZE_BYTES_MAX);
  const { buffer } = readBuffer;
  Reflect.set(stream, bufferKey, readBuffer);
  Reflect.set(stream, callbackKey, (sizeBytes: number): boolean => {
    const piece = Buffer.allocUnsafe(sizeBytes);
    piece.set(new Uint8Array(buffer, 0, sizeBytes));
    onPiece(piece);
    return !stream.isPaused();
  });
  handle.useUserBuffer(readBuffer);
}
