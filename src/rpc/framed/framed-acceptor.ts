/**
 * Accepts framed streams at a gRPC port and passes each to the handler of its gRPC method, with the same checks of
 * the caller. A refused stream is closed without a reason: its caller retries by gRPC and gets the reason there.
 */
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Metadata } from '@grpc/grpc-js';
import { KIB } from '../../base/sizes.ts';
import { IDENTITY_HEADER, identityUri, verifiedIdentityOf } from '../../io/certificate-identity.ts';
import type { ConnectionAcceptor } from '../../io/grpc-server.ts';
import { createSortingAcceptor } from '../../io/sorting-acceptor.ts';
import { FRAMED_MARK, FramedSocket } from './framed-socket.ts';

/** Limits on a caller that has not identified itself yet. */
const OPENING_SIZE_BYTES_MAX = 8 * KIB;
const OPENING_MS_MAX = 10_000;

/** The members that a framed stream and a bidirectional call of grpc-js have in common. */
export interface InboundStream {
  readonly metadata: Pick<Metadata, 'get'>;
  getPeer(): string;
  on(event: 'data', listener: (message: Buffer) => void): unknown;
  on(event: 'end' | 'cancelled', listener: () => void): unknown;
  on(event: 'error', listener: (error: Error) => void): unknown;
  /** Refuses the stream, or breaks it off. */
  emit(event: 'error', status: { readonly code: number; readonly details: string }): unknown;
  write(message: Buffer, onWritten?: () => void): boolean;
  end(): unknown;
}

/** The handlers, by the path of the gRPC method. */
export type StreamHandlers = ReadonlyMap<string, (stream: InboundStream) => void>;

export function createFramedAcceptor(
  acceptor: ConnectionAcceptor | null,
  handlers: StreamHandlers,
): ConnectionAcceptor {
  return createSortingAcceptor({
    acceptor,
    isOther: (firstByte) => firstByte === FRAMED_MARK,
    admitOther: (connection) => readOpening(connection, handlers),
  });
}

function readOpening(connection: Duplex, handlers: StreamHandlers): void {
  const timer = setTimeout(() => connection.destroy(), OPENING_MS_MAX).unref();
  let line = '';
  const read = (piece: Buffer): void => {
    line += piece.toString('latin1');
    if (line.length > OPENING_SIZE_BYTES_MAX) connection.destroy();
    else if (line.endsWith('\n')) {
      clearTimeout(timer);
      connection.off('data', read);
      accept(connection, new URLSearchParams(line.slice(1, -1)), handlers);
    }
  };
  connection.on('data', read);
}

function accept(connection: Duplex, headers: URLSearchParams, handlers: StreamHandlers): void {
  const handler = handlers.get(headers.get('path') ?? '');
  if (handler === undefined || !(connection instanceof Socket)) {
    connection.destroy();
    return;
  }
  const identity = verifiedIdentityOf(connection);
  if (identity === null) headers.delete(IDENTITY_HEADER);
  else headers.set(IDENTITY_HEADER, identityUri(identity));
  const peer = `${connection.remoteAddress}:${connection.remotePort}`;
  const framed = new FramedSocket(connection.setNoDelay());
  framed.on('error', ({ details }: { details: string }) => framed.destroy(details));
  framed.on('close', () => framed.emit('cancelled'));
  // The mark is not sent if the handler refuses at once.
  connection.cork();
  connection.write(Uint8Array.of(FRAMED_MARK));
  const metadata = { get: (name: string) => headers.getAll(name) };
  handler(Object.assign(framed, { metadata, getPeer: () => peer }));
  connection.uncork();
}
