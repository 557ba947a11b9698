/**
 * What this node remembers about peers. It is durable for members, because others rely on their promises. It is in
 * memory only for strangers, and for a member whose store matches the membership but not our record (that change may
 * still be rolled back).
 */
import type { NodeId } from '../../base/units.ts';
import type { RememberedPeer } from '../../store/log/remembered-peer.ts';
import type { PeerMemory } from './peer-transport.ts';

export class RememberedPeers {
  readonly #port: PeerMemory;
  readonly #inPassing = new Map<NodeId, RememberedPeer>();
  readonly #writing = new Map<NodeId, Promise<void>>();

  constructor(port: PeerMemory) {
    this.#port = port;
  }

  /** The record is durable unless a write for this peer is in progress. */
  durable(peer: NodeId): RememberedPeer | null {
    return this.#port.peers.get(peer) ?? null;
  }

  of(peer: NodeId, storeUuid: string): RememberedPeer | null {
    for (const known of [this.durable(peer), this.#inPassing.get(peer) ?? null]) {
      if (known?.storeUuid === storeUuid) return known;
    }
    return null;
  }

  isWriting(peer: NodeId): boolean {
    return this.#writing.has(peer);
  }

  /**
   * One write per peer runs at a time. A second caller only waits for the first write, and must then read the record
   * again.
   */
  write(peer: NodeId, memory: RememberedPeer): Promise<void> {
    const running = this.#writing.get(peer);
    if (running !== undefined) return running;
    const writing = this.#port.rememberPeer(peer, memory).finally(() => this.#writing.delete(peer));
    this.#writing.set(peer, writing);
    return writing;
  }

  /** The record becomes durable eventually. */
  note(peer: NodeId, memory: RememberedPeer): void {
    this.#port.notePeer(peer, memory);
  }

  keepInPassing(peer: NodeId, memory: RememberedPeer): void {
    this.#inPassing.set(peer, memory);
  }

  forgetInPassing(peer: NodeId): void {
    this.#inPassing.delete(peer);
  }
}
