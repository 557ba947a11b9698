/**
 * The peer transport: one stream per ordered pair of nodes (docs/format/peer-protocol.md). This node opens its own
 * streams; those of the others arrive through `peerService()`.
 */

import type { ServiceDefinition } from '@grpc/grpc-js';
import { assert } from '../../base/assert.ts';
import type { RandomSource } from '../../base/random-source.ts';
import type { NodeId } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import type { LoggedMembership } from '../../raft/membership.ts';
import type { Message } from '../../raft/messages.ts';
import type { InboundStream } from '../../rpc/framed/framed-acceptor.ts';
import { HANDSHAKE_MS_MAX } from '../limits.ts';
import { GrpcPeerLink } from './grpc-peer-link.ts';
import { peerServiceDefinition } from './grpc-peer-method.ts';
import type { LocalRosterOptions, PeerRoster } from './handshake.ts';
import { PeerRegistry } from './peer-registry.ts';
import { InboundSession } from './peer-session.ts';
import type {
  PeerCounters,
  PeerEvent,
  PeerLink,
  PeerReceiver,
  PeerTransport,
} from './peer-transport.ts';
import { newPeerCounts } from './peer-transport.ts';

export { PEER_SERVER_OPTIONS } from './grpc-peer-method.ts';

export interface GrpcPeerTransportOptions extends LocalRosterOptions {
  readonly clock: Clock;
  readonly random: RandomSource;
  readonly onEvent: (event: PeerEvent) => void;
  /** Receives bugs, and failures to pin the store of a peer. */
  readonly onFatal: (error: Error) => void;
}

export interface GrpcPeerTransport extends PeerTransport {
  /** The source `ip:port` of each admitted stream. */
  peerAddresses(): readonly string[];
  /**
   * Opens this node's streams. Call it after `start`, once the server listens: a peer calls back at once, and backs
   * off for up to a second if it finds the port closed.
   */
  callPeers(): void;
  /** The arguments for `server.addService` of a server made with PEER_SERVER_OPTIONS. */
  peerService(): {
    readonly definition: ServiceDefinition;
    readonly implementation: {
      readonly stream: (call: InboundStream) => void;
    };
  };
}

export function createGrpcPeerTransport(options: GrpcPeerTransportOptions): GrpcPeerTransport {
  return new GrpcPeers(options);
}

class GrpcPeers implements GrpcPeerTransport {
  readonly #options: GrpcPeerTransportOptions;
  readonly #registry: PeerRegistry<GrpcPeerLink>;
  readonly #counts = newPeerCounts();
  /** All streams of others that are open, with their source addresses. */
  readonly #sessions = new Map<InboundSession, string>();
  #receiver: PeerReceiver | null = null;
  #closed = false;

  constructor(options: GrpcPeerTransportOptions) {
    this.#options = options;
    const { clock, random, onEvent } = options;
    const onFatal = (error: unknown) => this.#fail(error);
    const createLink = (peer: NodeId, address: string, roster: PeerRoster) =>
      new GrpcPeerLink({
        roster,
        peer,
        address,
        clock,
        random,
        onEvent,
        onFatal,
        counts: this.#counts,
        onWelcomed: () => {
          this.#registry.onWelcomed(peer);
          this.#onStreamOpen();
        },
        onUnreachable: () => this.#receiver?.onUnreachable(peer),
      });
    this.#registry = new PeerRegistry({ ...options, createLink, onFatal });
  }

  get counters(): PeerCounters {
    return this.#counts;
  }

  start(receiver: PeerReceiver): void {
    assert(this.#receiver === null, 'a transport starts once');
    if (this.#closed) return;
    this.#receiver = receiver;
  }

  callPeers(): void {
    this.#registry.start();
  }

  send(to: NodeId, message: Message, entryBytes: readonly Uint8Array[]): void {
    if (this.#closed) return;
    const link = this.#registry.link(to);
    // There is no link to a stranger that has disconnected, or to a member with an invalid address.
    if (link === null) this.#counts.messagesDropped++;
    else link.send(message, entryBytes);
  }

  setMembership(current: LoggedMembership): void {
    this.#registry.setMembership(current);
  }

  dismiss(removed: readonly NodeId[]): void {
    this.#registry.dismiss(removed);
  }

  linkOf(peer: NodeId): PeerLink {
    return this.#registry.linkOf(peer);
  }

  peerAddresses(): readonly string[] {
    return [...this.#sessions].flatMap(([{ peer }, address]) => (peer === null ? [] : address));
  }

  peerService() {
    return {
      definition: peerServiceDefinition(),
      implementation: {
        stream: (call: InboundStream) => this.#accept(call),
      },
    };
  }

  /** Ends all streams at once. The caller closes the server. */
  close(): Promise<void> {
    this.#closed = true;
    this.#registry.close();
    for (const session of this.#sessions.keys()) session.end('this node is shutting down');
    return Promise.resolve();
  }

  #accept(call: InboundStream): void {
    const { clock, onEvent } = this.#options;
    const counts = this.#counts;
    const handshakeTimer = clock.setTimer(HANDSHAKE_MS_MAX, () => {
      if (session.peer === null) session.end(`no handshake within ${HANDSHAKE_MS_MAX} ms`);
    });
    const stream = {
      write: (frame: Uint8Array) => {
        counts.framesSent++;
        counts.bytesSent += frame.length;
        // At most two frames go in this direction, so backpressure does not matter.
        call.write(Buffer.from(frame));
      },
      end: (why: string) => {
        handshakeTimer.cancel();
        call.end();
        this.#onInboundEnd(session, why);
      },
    };
    const session = new InboundSession(this.#registry.roster, stream, {
      onAdmitted: (peer) => {
        handshakeTimer.cancel();
        this.#onAdmitted(peer, session);
      },
      onMessage: (from, message, entries) => this.#receiver?.onMessage(from, message, entries),
      onRefused: (refusal) => {
        counts.handshakesRefused++;
        onEvent({ kind: 'refusedPeer', ...refusal });
      },
      onCorrupt: (problem) => {
        counts.framesCorrupt++;
        onEvent({ kind: 'corruptFrame', from: session.peer ?? call.getPeer(), problem });
      },
      onFatal: (error) => this.#fail(error),
    });
    this.#sessions.set(session, call.getPeer());
    this.#listen(call, session);
    // Streams arrive as soon as the server listens, possibly before the replica can receive messages.
    if (this.#receiver === null || this.#closed) session.end('this node is not ready');
  }

  #listen(call: InboundStream, session: InboundSession): void {
    call.on('data', (frame: Buffer) => {
      this.#counts.framesReceived++;
      this.#counts.bytesReceived += frame.length;
      session.receive(frame);
    });
    call.on('end', () => session.end('the peer ended the stream'));
    call.on('cancelled', () => session.end('the stream was lost'));
    call.on('error', (error: Error) => session.end(error.message));
  }

  #onAdmitted(peer: NodeId, session: InboundSession): void {
    if (!this.#registry.onAdmitted(peer, session)) return;
    this.#options.onEvent({ kind: 'peerUp', peer, direction: 'inbound' });
    this.#registry.link(peer)?.hurry();
    this.#onStreamOpen();
  }

  #onStreamOpen(): void {
    if (this.#registry.areAllConnected) this.#receiver?.onAllConnected?.();
  }

  #onInboundEnd(session: InboundSession, why: string): void {
    this.#sessions.delete(session);
    const { peer } = session;
    if (!this.#registry.onEnded(session) || peer === null) return;
    this.#options.onEvent({ kind: 'peerDown', peer, direction: 'inbound', why });
  }

  #fail(error: unknown): void {
    if (this.#closed) return;
    this.#options.onFatal(error instanceof Error ? error : new Error(String(error)));
  }
}
