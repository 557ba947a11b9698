/**
 * The port to the other replicas. Messages may be lost, never altered, never reordered within one
 * direction of one stream; who sent a message was proven by a handshake (H21, H22).
 *
 * Implementations: grpc-peer-transport.ts, and one in memory for tests.
 */
import type { NodeId } from '../../base/units.ts';
import type { ReceivedEntry } from '../../protocol/nodes/peer-codec.ts';
import type { LoggedMembership } from '../../raft/membership.ts';
import type { Message } from '../../raft/messages.ts';
import type { DurableClaim } from '../../store/log/commit-log.ts';
import type { RememberedPeer } from '../../store/log/remembered-peer.ts';
import type { NodeAddresses } from '../replica.ts';
import type { RefusalCode } from './refusals.ts';

export interface PeerTransport {
  /** Opens the streams; called once. Nothing is delivered before. */
  start(receiver: PeerReceiver): void;
  /**
   * Never blocks. Without a welcomed stream to the node the message is dropped; when the queue to the peer is
   * full it is dropped and the receiver is told `onUnreachable`.
   *
   * @param entryBytes the raw entries of an appendRequest, in order; empty for all else
   */
  send(to: NodeId, message: Message, entryBytes: readonly Uint8Array[]): void;
  /**
   * Sets the membership, which starts as the one that the log was opened with. New members are called; former members
   * stay connected for a grace period.
   */
  setMembership(current: LoggedMembership): void;
  /** The removal of these nodes is committed, so their streams may end. */
  dismiss(removed: readonly NodeId[]): void;
  linkOf(peer: NodeId): PeerLink;
  readonly counters: PeerCounters;
  /** Idempotent; nothing is delivered after the call. */
  close(): Promise<void>;
}

export interface PeerReceiver {
  /** `entries` are verified: header CRC, payload CRC, contiguity and the chain between them. */
  onMessage(from: NodeId, message: Message, entries: readonly ReceivedEntry[]): void;
  onUnreachable(peer: NodeId): void;
  /** Streams to and from every other member are open. */
  onAllConnected?(): void;
}

export interface PeerLink {
  /** A stream in either direction is open. */
  readonly connected: boolean;
  /** The peer has welcomed our stream, at the address that the membership gives it. */
  readonly isReachable: boolean;
  /** Which start of the peer is connected; null: none. */
  readonly bootId: string | null;
  readonly addresses: NodeAddresses | null;
  /** The store with which the peer was last trusted; null if it was never met. */
  readonly storeUuid: string | null;
  /** Its term and the end of its log at that time; absent if it was not met since this node started. */
  readonly claim?: DurableClaim | undefined;
  /** The peer's last refusal of us; null once it welcomes us. */
  readonly refusal: PeerRefusal | null;
}

/** What a peer answers instead of a welcome. */
export interface PeerRefusal {
  /** A `RefusalCode` of the peer's version. */
  readonly code: string;
  readonly sentence: string;
}

/** Cumulative counts, for metrics. */
export interface PeerCounters {
  readonly framesSent: number;
  readonly framesReceived: number;
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** Frames whose CRC, sequence or content was wrong; each cost its stream (H28). */
  readonly framesCorrupt: number;
  readonly messagesDropped: number;
  readonly streamsOpened: number;
  readonly handshakesRefused: number;
}

/** What an operator should read in the log. */
export type PeerEvent =
  | { readonly kind: 'peerUp'; readonly peer: NodeId; readonly direction: StreamDirection }
  | {
      readonly kind: 'peerDown';
      readonly peer: NodeId;
      readonly direction: StreamDirection;
      readonly why: string;
    }
  /** We refused someone. */
  | { readonly kind: 'refusedPeer'; readonly code: RefusalCode; readonly sentence: string }
  /** Someone refused us. */
  | {
      readonly kind: 'refusedByPeer';
      readonly peer: NodeId;
      readonly code: string;
      readonly sentence: string;
    }
  /** A node outside our membership talks to us: it may belong to one that we do not know yet. */
  | { readonly kind: 'strangerAdmitted'; readonly peer: NodeId; readonly raftAddress: string }
  /**
   * Since we last saw the peer, it has started more often than it keeps boot ids, so an older image cannot be ruled
   * out. The peer is trusted.
   */
  | {
      readonly kind: 'unprovenStart';
      readonly peer: NodeId;
      readonly storeUuid: string;
      readonly bootCount: number;
      readonly bootCountSeen: number;
    }
  /** The address in the membership, or in the node's Hello, is invalid. */
  | { readonly kind: 'unusableAddress'; readonly peer: NodeId; readonly address: string }
  | { readonly kind: 'corruptFrame'; readonly from: string; readonly problem: string };

/** The direction as seen from this node: `outbound` carries our messages. */
export type StreamDirection = 'inbound' | 'outbound';

/** Durable memory of peers; the commit log is one. */
export interface PeerMemory {
  readonly peers: ReadonlyMap<NodeId, RememberedPeer>;
  /** Resolves when the record is durable. */
  rememberPeer(nodeId: NodeId, peer: RememberedPeer): Promise<void>;
  /** The record becomes durable eventually. */
  notePeer(nodeId: NodeId, peer: RememberedPeer): void;
}

export type PeerCounts = { -readonly [Name in keyof PeerCounters]: number };

export function newPeerCounts(): PeerCounts {
  return {
    framesSent: 0,
    framesReceived: 0,
    bytesSent: 0,
    bytesReceived: 0,
    framesCorrupt: 0,
    messagesDropped: 0,
    streamsOpened: 0,
    handshakesRefused: 0,
  };
}
