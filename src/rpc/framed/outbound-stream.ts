/**
 * A bidirectional stream of bytes to a method of another node: framed where that node accepts it, else by gRPC. No
 * message leaves before that is decided, so none arrives twice.
 */
import { connect, type Socket } from 'node:net';
import { type ChannelOptions, Metadata, status } from '@grpc/grpc-js';
import { PORT_MAX } from '../../base/port.ts';
import { nodeClient, nodeCredentials, nodeHeaders } from '../../io/node-channel.ts';
import { FRAMED_MARK, FramedSocket } from './framed-socket.ts';

/** The time allowed for connecting, TLS and the answer to the opening. */
const OPENING_MS_MAX = 6_000;

export interface OutboundStreamOptions {
  /** `host:port` */
  readonly address: string;
  readonly path: string;
  readonly channelOptions: ChannelOptions;
  readonly onMessage: (message: Buffer) => void;
  readonly onDrain?: () => void;
  /** Runs once, and not after `close`. `unsupported`: the node does not know the method. */
  readonly onLost: (why: string, reason: 'unreachable' | 'unsupported') => void;
}

type Write = (message: readonly Uint8Array[], onWritten: (() => void) | undefined) => boolean;

export class OutboundStream {
  readonly #options: OutboundStreamOptions;
  readonly #timer: NodeJS.Timeout;
  /** Messages written before the stream is open. Writers stop at the first one, because `write` reports no room. */
  readonly #waiting: Parameters<Write>[] = [];
  #write: Write | null = null;
  #release: () => void = () => {};
  #isClosed = false;

  constructor(options: OutboundStreamOptions) {
    this.#options = options;
    this.#timer = setTimeout(
      () => this.#lose(`no answer within ${OPENING_MS_MAX} ms`),
      OPENING_MS_MAX,
    );
    const [, host, port] = /^\[?(.+?)\]?:(\d{1,5})$/.exec(options.address) ?? [];
    if (host === undefined || Number(port) > PORT_MAX) {
      queueMicrotask(() => this.#openGrpc());
      return;
    }
    const socket = connect({ host, port: Number(port), noDelay: true });
    this.#release = () => socket.destroy();
    const onError = (error: NodeJS.ErrnoException) =>
      this.#lose(error.message || `connect ${error.code}`);
    socket.on('error', onError);
    socket.once('connect', () => {
      socket.off('error', onError).on('error', awaitClose);
      // If TLS fails, gRPC meets the same fault and reports it.
      void secureNodeSocket(socket, options.address).then(
        (secured) => this.#offer(secured),
        () => this.#openGrpc(),
      );
    });
  }

  /** @param message in pieces. @returns false: wait for `onDrain` */
  write(message: readonly Uint8Array[], onWritten?: () => void): boolean {
    if (this.#isClosed) return false;
    if (this.#write !== null) return this.#write(message, onWritten);
    this.#waiting.push([message, onWritten]);
    return false;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#release();
  }

  #offer(socket: Socket): void {
    this.#release = () => socket.destroy();
    const onDeclined = (): void => this.#openGrpc();
    socket.on('error', awaitClose).once('close', onDeclined);
    if (this.#isClosed) socket.destroy();
    const headers = new URLSearchParams({ ...nodeHeaders(), path: this.#options.path });
    socket.write(`${String.fromCharCode(FRAMED_MARK)}${headers}\n`);
    socket.once('data', (piece: Buffer) => {
      if (piece[0] !== FRAMED_MARK) {
        socket.destroy();
        return;
      }
      socket.off('close', onDeclined);
      const framed = new FramedSocket(socket).on('close', (why: string) => this.#lose(why));
      this.#use(framed, (pieces, onWritten) => framed.writePieces(pieces, onWritten));
      socket.unshift(piece.subarray(1));
    });
  }

  #openGrpc(): void {
    if (this.#isClosed) return;
    const { address, path, channelOptions } = this.#options;
    const client = nodeClient(address, channelOptions);
    const call = client.makeBidiStreamRequest(path, asIs, asIs, new Metadata());
    this.#release = () => {
      call.cancel();
      client.close();
    };
    call.on('end', () => this.#lose('the peer ended the stream'));
    // gRPC reports every way to lose a stream here, our own cancel among them.
    call.on('error', ({ code, message }: Error & { readonly code?: status }) =>
      this.#lose(message, code === status.UNIMPLEMENTED ? 'unsupported' : 'unreachable'),
    );
    this.#use(call, (pieces, onWritten) => call.write(Buffer.concat(pieces), onWritten));
  }

  #use(stream: NodeJS.EventEmitter, write: Write): void {
    const { onMessage, onDrain } = this.#options;
    clearTimeout(this.#timer);
    stream.on('data', onMessage).on('drain', () => onDrain?.());
    this.#write = write;
    for (const waiting of this.#waiting.splice(0)) this.#write(...waiting);
    onDrain?.();
  }

  #lose(why: string, reason: 'unreachable' | 'unsupported' = 'unreachable'): void {
    if (this.#isClosed) return;
    this.close();
    this.#options.onLost(why, reason);
  }
}

/** Does to a connected socket what a gRPC channel of this process would: TLS, or nothing. */
async function secureNodeSocket(socket: Socket, address: string): Promise<Socket> {
  const connector = nodeCredentials()._createSecureConnector({ scheme: 'dns', path: address }, {});
  try {
    return (await connector.connect(socket)).socket;
  } finally {
    connector.destroy();
  }
}

/** `close` follows each error of a socket and is handled. An error without a listener would end the process. */
function awaitClose(): void {}

function asIs(message: Buffer): Buffer {
  return message;
}
