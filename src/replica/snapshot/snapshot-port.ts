/**
 * The port for snapshots between replicas. Each call ends in bounded time, with an answer or a reason.
 * Implementations: snapshot-client.ts with snapshot-service.ts, and one in memory for tests.
 */
import type { NodeId } from '../../base/units.ts';
import type { SnapshotAsk, SnapshotOffer, SnapshotRead } from '../../protocol/nodes/snapshots.ts';

/** `gone`: the peer has no such snapshot. */
export type Answer<T> =
  | { readonly kind: 'answer'; readonly value: T }
  | { readonly kind: 'gone' }
  | { readonly kind: 'failed'; readonly why: string };

export interface PeerAddress {
  readonly nodeId: NodeId;
  /** `host:port` of its peer service. */
  readonly raftAddress: string;
}

/** The calling side. */
export interface SnapshotPort {
  /** Resolves when the whole snapshot is durable at the peer. */
  offer(to: PeerAddress, offer: SnapshotOffer, timeoutMs: number): Promise<Answer<null>>;
  read(from: PeerAddress, read: SnapshotRead): Promise<Answer<Uint8Array>>;
  newest(of: PeerAddress, ask: SnapshotAsk): Promise<Answer<SnapshotOffer>>;
  /** Ends what is open. Idempotent. */
  close(): void;
}

/** The answering side. No input from a caller makes its methods reject. */
export interface SnapshotAnswers {
  offer(offer: SnapshotOffer): Promise<Answer<null>>;
  read(read: SnapshotRead): Promise<Answer<Uint8Array>>;
  newest(ask: SnapshotAsk): Promise<Answer<SnapshotOffer>>;
}
