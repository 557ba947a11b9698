/**
 * Decides which nodes may connect (hazards H21 to H23). A group trusts a node only with the directory that it was
 * first seen with. A wiped node has another store uuid and has forgotten its promises, so it is refused until an
 * operator replaces it. So is a node whose directory is an older image (peer-history.ts).
 *
 * Both ends check: the called node on Hello, the caller on Welcome. One of them may know an older membership. An
 * unknown node is therefore admitted if its membership index shows that a config entry added it: it may lead a group
 * that has moved on without us. An unknown node at index 0 cannot be such a member. A node known as removed is always
 * refused.
 */

import { assert } from '../../base/assert.ts';
import { NodeId } from '../../base/units.ts';
import {
  PEER_PROTOCOL_VERSION,
  type PeerHello,
  type PeerIdentity,
} from '../../protocol/nodes/peer-codec.ts';
import {
  isMember,
  type LoggedMembership,
  type Member,
  type Membership,
} from '../../raft/membership.ts';
import type { CommitLog, DurableClaim } from '../../store/log/commit-log.ts';
import { NO_PROMISE, type RememberedPeer } from '../../store/log/remembered-peer.ts';
import { STRANGERS_MAX } from '../limits.ts';
import { recoveredMembership } from '../membership-in-force.ts';
import type { GroupMember, NodeAddresses } from '../replica.ts';
import { verifyHistory, withPromise } from './peer-history.ts';
import type { PeerEvent, PeerMemory } from './peer-transport.ts';
import { olderStore, type Refusal, refusal } from './refusals.ts';
import { RememberedPeers } from './remembered-peers.ts';
import { refusalOfFormer } from './supersession.ts';

export type { Refusal, RefusalCode } from './refusals.ts';

/** The role of the other end of a stream. */
type Part = 'caller' | 'called';

/** The part of a node's identity that is constant while its process runs. */
export type FixedIdentity = Omit<PeerIdentity, 'membershipIndex' | 'voters' | keyof DurableClaim>;

export interface RosterOptions {
  readonly self: FixedIdentity;
  /** This node's current durable term and last entry. */
  readonly claim: () => DurableClaim;
  /** The founding members. */
  readonly founders: readonly NodeId[];
  readonly membership: LoggedMembership;
  readonly memory: PeerMemory;
  readonly onEvent: (event: PeerEvent) => void;
}

export interface LocalRosterOptions {
  readonly log: Pick<
    CommitLog,
    'identity' | 'recovered' | 'durable' | 'peers' | 'rememberPeer' | 'notePeer' | 'forgetPeer'
  >;
  /** The founding members. */
  readonly members: readonly GroupMember[];
  readonly addresses: NodeAddresses;
}

/** The roster of the node that owns a log. */
export function createRoster(
  { log, members, addresses }: LocalRosterOptions,
  onEvent: RosterOptions['onEvent'],
): PeerRoster {
  const { identity, recovered } = log;
  const membership = recoveredMembership(recovered, members);
  if (membership.index <= recovered.provenCommitIndex) forgetReplaced(log, membership.membership);
  const self: FixedIdentity = {
    protocolVersion: PEER_PROTOCOL_VERSION,
    clusterId: identity.clusterId,
    groupId: identity.groupId,
    nodeId: identity.nodeId,
    storeUuid: identity.storeUuid,
    bootCount: recovered.bootCount,
    bootIds: recovered.bootIds,
    segmentSizeBytes: identity.segmentSizeBytes,
    addresses,
  };
  return new PeerRoster({
    self,
    membership,
    onEvent,
    claim: () => log.durable,
    founders: members.map(({ nodeId }) => nodeId),
    memory: log,
  });
}

/** Forgets removed nodes and replaced stores. The membership must be proven committed, so it cannot be rolled back. */
function forgetReplaced(
  log: Pick<CommitLog, 'peers' | 'forgetPeer'>,
  { members, removed }: Membership,
): void {
  for (const nodeId of removed) log.forgetPeer(nodeId);
  for (const { nodeId, storeUuid } of members) {
    const known = log.peers.get(nodeId);
    if (storeUuid !== null && known !== undefined && known.storeUuid !== storeUuid) {
      log.forgetPeer(nodeId);
    }
  }
}

/** Knows the members, what is remembered of them, and what they said about themselves. */
export class PeerRoster {
  readonly #options: RosterOptions;
  readonly #self: FixedIdentity;
  readonly #founders: string;
  readonly #memories: RememberedPeers;
  #current: LoggedMembership;
  /** The identity last accepted for each node id, members and strangers alike. */
  readonly #seen = new Map<NodeId, PeerIdentity>();

  constructor(options: RosterOptions) {
    this.#options = options;
    this.#self = options.self;
    this.#founders = options.founders.toSorted().join();
    this.#memories = new RememberedPeers(options.memory);
    this.#current = options.membership;
  }

  get self(): PeerIdentity {
    const { index, membership } = this.#current;
    return {
      ...this.#self,
      ...this.#options.claim(),
      membershipIndex: index,
      voters: membership.voters.toSorted(),
    };
  }

  get membership(): Membership {
    return this.#current.membership;
  }

  /**
   * Applies to all later handshakes. A connected stranger that becomes a member is remembered with its store, durably
   * when this resolves.
   */
  async setMembership(current: LoggedMembership): Promise<void> {
    this.#current = current;
    const writes: Promise<void>[] = [];
    for (const { nodeId, storeUuid } of current.membership.members) {
      const seen = this.#seen.get(nodeId);
      if (seen === undefined || this.#memories.durable(nodeId) !== null) continue;
      if (storeUuid !== null && storeUuid !== seen.storeUuid) continue;
      const known = this.#memories.of(nodeId, seen.storeUuid);
      writes.push(this.#memories.write(nodeId, memoryAfter(known, seen)));
    }
    await Promise.all(writes);
  }

  isMember(nodeId: NodeId): boolean {
    return isMember(this.membership, nodeId);
  }

  /** Connected peers whose store differs from the one that the membership now names. */
  mistrusted(): readonly NodeId[] {
    return [...this.#seen.keys()].filter((nodeId) => {
      const agreed = this.#member(nodeId)?.storeUuid ?? null;
      return agreed !== null && agreed !== this.#seen.get(nodeId)?.storeUuid;
    });
  }

  /** Called when no stream to the node is left. A member's identity is kept, because its addresses are still needed. */
  forget(nodeId: NodeId): void {
    if (this.isMember(nodeId)) return;
    this.#seen.delete(nodeId);
    this.#memories.forgetInPassing(nodeId);
  }

  /** Checks a Hello. @returns the caller, or why it is refused */
  admit(hello: PeerHello): Promise<NodeId | Refusal> {
    if (hello.toNodeId === this.#self.nodeId) return this.#verify(hello.from, 'caller');
    const from = this.#strangeness(hello.from, 'caller');
    if (typeof from !== 'string') return Promise.resolve(from);
    return Promise.resolve(
      refusal(
        'wrongNode',
        `Node ${from} expected node ${hello.toNodeId}, but this is node ${this.#self.nodeId}`,
      ),
    );
  }

  /** Checks a Welcome. @returns the called node, or why it is refused */
  recognise(expected: NodeId, welcome: PeerIdentity): Promise<NodeId | Refusal> {
    if (welcome.nodeId !== expected && welcome.nodeId !== this.#self.nodeId) {
      return Promise.resolve(
        refusal('wrongNode', `Node ${welcome.nodeId} answers at the address of node ${expected}`),
      );
    }
    // We call a node that was removed only to tell it so.
    return this.#verify(welcome, 'called');
  }

  addressesOf(peer: NodeId): NodeAddresses | null {
    return this.#seen.get(peer)?.addresses ?? null;
  }

  /** The identity that the peer gave when it was last trusted. */
  seen(peer: NodeId): PeerIdentity | null {
    return this.#seen.get(peer) ?? null;
  }

  async #verify(other: PeerIdentity, part: Part): Promise<NodeId | Refusal> {
    for (;;) {
      const peer = this.#strangeness(other, part);
      if (typeof peer !== 'string') return peer;
      const wrongStore = this.#verifyStore(peer, other);
      if (wrongStore !== null) return wrongStore;
      const known = this.#memories.of(peer, other.storeUuid);
      const verdict = known === null ? null : verifyHistory(known, other);
      const memory =
        verdict?.kind === 'older'
          ? memoryOfRefused(known, other, verdict)
          : memoryAfter(known, other);
      // A peer is trusted only once our record of it is durable. After the write the checks run again, because
      // another stream may have met the peer meanwhile.
      if (this.#mustWrite(peer, known, memory)) {
        if (verdict?.kind === 'laterStart' && !verdict.isProven)
          this.#tellUnproven(peer, known, other);
        await this.#memories.write(peer, memory);
        continue;
      }
      if (verdict?.kind === 'older') return olderStore(peer, verdict.clause);
      if (this.#isDurable(peer, memory)) this.#memories.note(peer, memory);
      else this.#memories.keepInPassing(peer, memory);
      this.#seen.set(peer, other);
      return peer;
    }
  }

  #mustWrite(peer: NodeId, known: RememberedPeer | null, memory: RememberedPeer): boolean {
    if (!this.#isDurable(peer, memory)) return false;
    return (
      this.#memories.isWriting(peer) ||
      known?.bootId !== memory.bootId ||
      known.refusedBootId !== memory.refusedBootId
    );
  }

  /** Strangers are remembered in memory only: nothing depends on their promises. */
  #isDurable(peer: NodeId, { storeUuid }: RememberedPeer): boolean {
    const durable = this.#memories.durable(peer);
    return this.isMember(peer) && (durable === null || durable.storeUuid === storeUuid);
  }

  #tellUnproven(peer: NodeId, known: RememberedPeer | null, other: PeerIdentity): void {
    const { storeUuid, bootCount } = other;
    const bootCountSeen = known?.bootCount ?? 0;
    this.#options.onEvent({ kind: 'unprovenStart', peer, storeUuid, bootCount, bootCountSeen });
  }

  #member(nodeId: NodeId): Member | null {
    return this.membership.members.find((member) => member.nodeId === nodeId) ?? null;
  }

  /** The checks that need no record of the peer. */
  #strangeness(other: PeerIdentity, part: Part): NodeId | Refusal {
    const self = this.#self;
    if (other.protocolVersion !== PEER_PROTOCOL_VERSION) {
      return refusal(
        'protocolVersion',
        `Node ${other.nodeId} uses peer protocol ${other.protocolVersion}, but this node uses ${PEER_PROTOCOL_VERSION}`,
      );
    }
    if (other.clusterId !== self.clusterId) {
      return refusal(
        'otherCluster',
        `Node ${other.nodeId} belongs to cluster ${other.clusterId}, but this node belongs to ${self.clusterId}`,
      );
    }
    if (other.groupId !== self.groupId) {
      return refusal(
        'otherGroup',
        `Node ${other.nodeId} belongs to broker group ${other.groupId}, but this node belongs to ${self.groupId}`,
      );
    }
    if (other.nodeId === self.nodeId) {
      return refusal(
        'sameNode',
        `Store ${other.storeUuid} uses node id ${self.nodeId}, which belongs to this node's store ${self.storeUuid}`,
      );
    }
    const nodeId = NodeId(other.nodeId);
    const former = part === 'caller' ? refusalOfFormer(this.membership, other) : null;
    if (former !== null) return former;
    if (part === 'caller' && this.membership.removed.includes(nodeId)) {
      return refusal(
        'removedNode',
        `Node ${nodeId} was removed from this broker group, and a node id is used only once: ` +
          'start it with an empty directory under a new id, and add that one as a learner',
      );
    }
    const different = this.#differences(other);
    if (different !== null) return different;
    return this.isMember(nodeId) ? nodeId : this.#verifyStranger(other);
  }

  #verifyStranger({ nodeId, membershipIndex }: PeerIdentity): NodeId | Refusal {
    const strangers = [...this.#seen.keys()].filter((seen) => !this.isMember(seen));
    const stranger = NodeId(nodeId);
    if (membershipIndex > 0 && (strangers.includes(stranger) || strangers.length < STRANGERS_MAX)) {
      return stranger;
    }
    const members = this.membership.members.map((member) => member.nodeId).join();
    return refusal(
      'strangerNode',
      membershipIndex > 0
        ? `Node ${nodeId} is unknown, and ${strangers.length} unknown nodes are already connected`
        : `Node ${nodeId} is not a member of this broker group, whose members are ${members}: add it first`,
    );
  }

  #differences(other: PeerIdentity): Refusal | null {
    const self = this.self;
    if (other.segmentSizeBytes !== self.segmentSizeBytes) {
      return refusal(
        'otherConstants',
        `Node ${other.nodeId} has segments of ${other.segmentSizeBytes} bytes, but this node's have ${self.segmentSizeBytes}`,
      );
    }
    const { index, membership } = this.#current;
    const voters = other.voters.join();
    const { founders } = this.#options;
    // A learner that says it is a founder has founded a separate group, unless it is a demoted founder of ours.
    const isNamed = (all: readonly string[]) => all.includes(other.nodeId);
    const isNewcomer = isNamed(membership.learners) && !isNamed(founders);
    if (other.membershipIndex === 0 && isNewcomer && isNamed(other.voters)) {
      return refusal(
        'otherConstants',
        `Node ${other.nodeId} is a learner here, but was founded as a voter with ${voters}: start it with ` +
          'an empty directory and the members that this broker group was founded with',
      );
    }
    // A founder at index 0 still names the founding members, whatever our own membership is by now.
    const areFounders = isNamed(founders) && isNamed(other.voters);
    const isComparable = other.membershipIndex === 0 && (index === 0 || areFounders);
    if (isComparable && voters !== this.#founders) {
      return refusal(
        'otherConstants',
        `Node ${other.nodeId} was founded with the members ${voters}, this node with ${this.#founders}`,
      );
    }
    if (other.storeUuid === self.storeUuid) {
      return refusal(
        'otherStore',
        `Node ${other.nodeId} runs on a copy of the directory of this node, store ${self.storeUuid}`,
      );
    }
    return null;
  }

  #verifyStore(member: NodeId, other: PeerIdentity): Refusal | null {
    // The store in the membership takes precedence over the one that this node remembers.
    const agreed = this.#member(member)?.storeUuid ?? null;
    const durable = this.#memories.durable(member)?.storeUuid;
    const expected = agreed ?? durable ?? this.#seen.get(member)?.storeUuid;
    if (expected === undefined || expected === other.storeUuid) return null;
    return refusal(
      'otherStore',
      `Node ${member} has store ${other.storeUuid}, but this broker group recorded store ${expected}`,
    );
  }
}

function memoryAfter(known: RememberedPeer | null, other: PeerIdentity): RememberedPeer {
  const { storeUuid, bootCount, bootIds, term } = other;
  return {
    storeUuid,
    bootCount,
    bootId: newestOf(bootIds),
    refusedBootId: known?.refusedBootId ?? null,
    promise: withPromise(known?.promise ?? NO_PROMISE, { ...NO_PROMISE, term }),
  };
}

/** @param known never null, because only a remembered peer can be refused for its history */
function memoryOfRefused(
  known: RememberedPeer | null,
  { bootIds }: PeerIdentity,
  { isLasting }: { readonly isLasting: boolean },
): RememberedPeer {
  assert(known !== null, 'who is refused for its past is known');
  return isLasting ? { ...known, refusedBootId: newestOf(bootIds) } : known;
}

function newestOf([bootId]: readonly string[]): string {
  assert(bootId !== undefined, 'an identity of our version names its start');
  return bootId;
}
