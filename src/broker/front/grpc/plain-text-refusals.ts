/**
 * Where TLS is required, tells a gRPC client in plain text why it is not served. These connections have a transport of their
 * own, which has no handlers and on which nobody authenticates, so the limits for strangers always apply.
 */
import type { Socket } from 'node:net';
import type { Clock } from '../../../io/clock.ts';
import { TLS_ONLY, TLS_ONLY_STATUS } from '../../../io/grpc-server.ts';
import { NO_BYTES } from '../../../rpc/http2/frames.ts';
import type { Method, Service } from '../../../rpc/http2/service.ts';
import { type ClosureListener, Http2Sockets } from '../../../rpc/http2-sockets.ts';
import { inflateMessage } from '../../../rpc/inflate.ts';
import { PLAIN_TEXT_MS_MAX } from './limits.ts';

/** Invariant: a peer is in `#dismissals` only while its connection is open. */
export class PlainTextRefusals {
  readonly #clock: Clock;
  readonly #sockets: Http2Sockets;
  /** For each peer, the function that sends GOAWAY on its connection. */
  readonly #dismissals = new Map<string, () => void>();

  constructor(clock: Clock, onBug: Service['onBug'], onClosure: ClosureListener) {
    // A duplex call is served when it opens, so no request is ever read.
    const refusal: Method = {
      kind: 'duplex',
      decode: () => ({}),
      encode: () => NO_BYTES,
      serve: (call) => {
        call.end(TLS_ONLY_STATUS, TLS_ONLY);
        this.#dismissals.get(call.getPeer())?.();
      },
    };
    const service: Service = {
      methods: Object.assign(new Map(), { get: () => refusal }),
      metadataNames: [],
      userOf: () => null,
      onUnauthenticatedEnd: () => {},
      onUnread: () => {},
      inflate: inflateMessage,
      onBug,
    };
    this.#clock = clock;
    this.#sockets = new Http2Sockets(service, clock, onClosure);
  }

  admit(socket: Socket, peer: string): void {
    const { dismiss } = this.#sockets.admit(socket, peer);
    const timer = this.#clock.setTimer(PLAIN_TEXT_MS_MAX, dismiss);
    this.#dismissals.set(peer, dismiss);
    socket.once('close', () => {
      timer.cancel();
      this.#dismissals.delete(peer);
    });
  }

  destroy(): void {
    this.#sockets.destroy();
  }
}
