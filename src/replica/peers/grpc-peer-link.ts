/**
 * The stream that carries this node's messages to one peer, opened again whenever it is lost: the
 * first time at once, then after growing pauses with jitter. Each attempt has a channel of its own,
 * so that no back-off hidden in gRPC delays the next one.
 */
import { totalSizeBytes } from '../../base/bytes.ts';
import { intBelow, type RandomSource } from '../../base/random-source.ts';
import type { NodeId } from '../../base/units.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Message } from '../../raft/messages.ts';
import { OutboundStream } from '../../rpc/framed/outbound-stream.ts';
import {
  FRAME_OVERHEAD_SIZE_BYTES_MAX,
  HANDSHAKE_MS_MAX,
  OUTBOUND_SIZE_BYTES_MAX,
  RECONNECT_MS_MAX,
  RECONNECT_MS_MIN,
  REFUSED_PAUSE_MS,
  STREAM_HEALTHY_MS,
} from '../limits.ts';
import { PEER_CHANNEL_OPTIONS, PEER_STREAM_PATH } from './grpc-peer-method.ts';
import type { PeerRoster } from './handshake.ts';
import type { ManagedLink } from './peer-links.ts';
import { OutboundSession } from './peer-session.ts';
import type { PeerCounts, PeerEvent, PeerRefusal } from './peer-transport.ts';

type Pieces = readonly Uint8Array[];

/**
 * Queues the frames that a socket does not take at once, bounded in bytes. A queued frame is never dropped alone,
 * because the gap in sequence numbers would break the stream.
 */
class FramePipe {
  /** Hands a frame to the socket; false: it is full now. */
  readonly #write: (frame: Pieces) => boolean;
  #waiting: Pieces[] = [];
  #waitingSizeBytes = 0;
  #blocked = false;

  constructor(write: (frame: Pieces) => boolean) {
    this.#write = write;
  }

  /** Ask before encoding a frame: its sequence number commits us to sending it. */
  hasRoomFor(sizeBytes: number): boolean {
    return this.#waitingSizeBytes + sizeBytes <= OUTBOUND_SIZE_BYTES_MAX;
  }

  push(frame: Pieces): void {
    if (!this.#blocked) {
      this.#blocked = !this.#write(frame);
      return;
    }
    this.#waiting.push(frame);
    this.#waitingSizeBytes += totalSizeBytes(frame);
  }

  /** The socket takes frames again. */
  drain(): void {
    this.#blocked = false;
    let written = 0;
    while (written < this.#waiting.length && !this.#blocked) {
      const frame = this.#waiting[written]!; // written < length
      this.#blocked = !this.#write(frame);
      this.#waitingSizeBytes -= totalSizeBytes(frame);
      written++;
    }
    this.#waiting = this.#waiting.slice(written);
  }
}

export interface GrpcPeerLinkOptions {
  readonly roster: PeerRoster;
  readonly peer: NodeId;
  readonly address: string;
  readonly clock: Clock;
  /** Used only for jitter. */
  readonly random: RandomSource;
  readonly counts: PeerCounts;
  readonly onEvent: (event: PeerEvent) => void;
  readonly onWelcomed: () => void;
  readonly onUnreachable: () => void;
  readonly onFatal: (error: unknown) => void;
}

interface Attempt {
  readonly call: OutboundStream;
  readonly session: OutboundSession;
  readonly pipe: FramePipe;
  readonly handshakeTimer: Timer;
  welcomedAtMs: number | null;
  refused: boolean;
}

export class GrpcPeerLink implements ManagedLink {
  readonly #options: GrpcPeerLinkOptions;
  #attempt: Attempt | null = null;
  #retryTimer: Timer | null = null;
  #failureCount = 0;
  #overflowing = false;
  #refusal: PeerRefusal | null = null;
  #closed = false;

  constructor(options: GrpcPeerLinkOptions) {
    this.#options = options;
  }

  get connected(): boolean {
    return this.#attempt?.session.welcomed === true;
  }

  get bootId(): string | null {
    return this.#attempt?.session.bootId ?? null;
  }

  get refusal(): PeerRefusal | null {
    return this.#refusal;
  }

  open(): void {
    this.#connect();
  }

  send(message: Message, entryBytes: readonly Uint8Array[]): void {
    const attempt = this.#attempt;
    const { counts } = this.#options;
    if (attempt === null || !attempt.session.welcomed) {
      counts.messagesDropped++;
      return;
    }
    const sizeBytes = FRAME_OVERHEAD_SIZE_BYTES_MAX + totalSizeBytes(entryBytes);
    if (!attempt.pipe.hasRoomFor(sizeBytes)) {
      this.#overflow();
      return;
    }
    this.#overflowing = false;
    attempt.pipe.push(attempt.session.encode(message, entryBytes));
  }

  /** The peer has just called us, so there is no reason to wait longer. */
  hurry(): void {
    if (this.#retryTimer === null) return;
    this.#retryTimer.cancel();
    this.#connect();
  }

  reset(why: string): void {
    this.#attempt?.session.end(why);
  }

  close(why: string): void {
    this.#closed = true;
    this.#retryTimer?.cancel();
    this.#retryTimer = null;
    this.#attempt?.session.end(why);
  }

  #overflow(): void {
    this.#options.counts.messagesDropped++;
    if (this.#overflowing) return;
    this.#overflowing = true;
    this.#options.onUnreachable();
  }

  #connect(): void {
    this.#retryTimer = null;
    const { roster, peer, clock, counts, onWelcomed, onEvent, onFatal } = this.#options;
    counts.streamsOpened++;
    const call = this.#openStream(() => attempt);
    const pipe = new FramePipe((frame) => {
      counts.framesSent++;
      counts.bytesSent += totalSizeBytes(frame);
      return call.write(frame);
    });
    const stream = {
      write: (frame: Uint8Array) => pipe.push([frame]),
      end: (why: string) => this.#onLost(attempt, why),
    };
    const session = new OutboundSession(roster, peer, stream, {
      onWelcome: () => {
        attempt.handshakeTimer.cancel();
        attempt.welcomedAtMs = clock.monotonicMs();
        this.#refusal = null;
        onEvent({ kind: 'peerUp', peer, direction: 'outbound' });
        onWelcomed();
      },
      onRefused: (refusal) => {
        attempt.refused = true;
        counts.handshakesRefused++;
        onEvent({ kind: 'refusedPeer', ...refusal });
      },
      onRefusedByPeer: (code, sentence) => {
        attempt.refused = true;
        this.#refusal = { code, sentence };
        onEvent({ kind: 'refusedByPeer', peer, code, sentence });
      },
      onCorrupt: (problem) => {
        counts.framesCorrupt++;
        onEvent({ kind: 'corruptFrame', from: peer, problem });
      },
      onFatal,
    });
    const handshakeTimer = clock.setTimer(HANDSHAKE_MS_MAX, () =>
      session.end(`no handshake reply within ${HANDSHAKE_MS_MAX} ms`),
    );
    const attempt: Attempt = {
      call,
      session,
      pipe,
      handshakeTimer,
      welcomedAtMs: null,
      refused: false,
    };
    this.#attempt = attempt;
    session.open();
  }

  #openStream(attempt: () => Attempt): OutboundStream {
    const { address, counts } = this.#options;
    return new OutboundStream({
      address,
      path: PEER_STREAM_PATH,
      channelOptions: PEER_CHANNEL_OPTIONS,
      onMessage: (frame) => {
        counts.framesReceived++;
        counts.bytesReceived += frame.length;
        attempt().session.receive(frame);
      },
      onDrain: () => attempt().pipe.drain(),
      onLost: (why) => attempt().session.end(why),
    });
  }

  #onLost(attempt: Attempt, why: string): void {
    const { clock, peer, onEvent, onUnreachable } = this.#options;
    attempt.handshakeTimer.cancel();
    attempt.call.close();
    this.#attempt = null;
    const { welcomedAtMs } = attempt;
    if (welcomedAtMs !== null) {
      onEvent({ kind: 'peerDown', peer, direction: 'outbound', why });
      if (!this.#closed) onUnreachable();
      if (clock.monotonicMs() - welcomedAtMs >= STREAM_HEALTHY_MS) this.#failureCount = 0;
    }
    if (this.#closed) return;
    const pauseMs = attempt.refused ? REFUSED_PAUSE_MS : this.#pauseMs();
    this.#retryTimer = clock.setTimer(pauseMs, () => this.#connect());
  }

  #pauseMs(): number {
    const failures = this.#failureCount++;
    if (failures === 0) return 0;
    const pauseMs = Math.min(RECONNECT_MS_MAX, RECONNECT_MS_MIN * 2 ** Math.min(failures - 1, 10));
    return pauseMs / 2 + intBelow(this.#options.random, Math.floor(pauseMs / 2) + 1);
  }
}
