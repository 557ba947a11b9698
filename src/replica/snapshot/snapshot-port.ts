/**
 * The port for snapshots between replicas. Each call ends in bounded time, with an answer or a reason.
 * Implementations: snapshot-client.ts with snapshot-service.ts, and one in memory for tests.
 */
import type { NodeId } from '../../base/units.ts';
import type { SnapshotAsk, SnapshotOffer, SnapshotRead } from '../../protocol/nodes/snapshots.ts';

/** `gone`: there is no such snapshot there. */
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
  /** Answered when the peer has all of it, durable. */
  offer(to: PeerAddress, offer: SnapshotOffer, timeoutMs: number): Promise<Answer<null>>;
  read(from: PeerAddress, read: SnapshotRead): Promise<Answer<Uint8Array>>;
  newest(of: PeerAddress, ask: SnapshotAsk): Promise<Answer<SnapshotOffer>>;
  /** Ends what is open. Idempotent. */
  close(): void;
}

/** The answering side. Nothing that a caller does makes it reject. */
export interface SnapshotAnswers {
  offer(offer: SnapshotOffer): Promise<Answer<null>>;
  read(read: SnapshotRead): Promise<Answer<Uint8Array>>;
  newest(ask: SnapshotAsk): Promise<Answer<SnapshotOffer>>;
}
