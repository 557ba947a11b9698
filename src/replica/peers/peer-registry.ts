/**
 * What all peer transports share: the handshake (handshake.ts), the outbound links (peer-links.ts), the admitted
 * inbound streams, and the effect of a membership change on all three.
 */
import type { NodeId } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import type { LoggedMembership } from '../../raft/membership.ts';
import { createRoster, type LocalRosterOptions, type PeerRoster } from './handshake.ts';
import { type ManagedLink, NOT_A_MEMBER, PeerLinks } from './peer-links.ts';
import type { InboundSession } from './peer-session.ts';
import type { PeerEvent, PeerLink, PeerRefusal } from './peer-transport.ts';

export interface PeerRegistryOptions<Link extends ManagedLink> extends LocalRosterOptions {
  readonly clock: Clock;
  readonly createLink: (peer: NodeId, address: string, roster: PeerRoster) => Link;
  readonly onEvent: (event: PeerEvent) => void;
  readonly onFatal: (error: unknown) => void;
}

const ANOTHER_START = 'another process with the same store is connected';

interface BookedLink extends ManagedLink {
  readonly connected: boolean;
  readonly refusal: PeerRefusal | null;
}

export class PeerRegistry<Link extends BookedLink> {
  readonly roster: PeerRoster;
  readonly #options: PeerRegistryOptions<Link>;
  readonly #links: PeerLinks<Link>;
  /** The open inbound stream of each peer. */
  readonly #admitted = new Map<NodeId, InboundSession>();
  #closed = false;

  constructor(options: PeerRegistryOptions<Link>) {
    this.#options = options;
    this.roster = createRoster(options, options.onEvent);
    this.#links = new PeerLinks({
      self: options.log.identity.nodeId,
      clock: options.clock,
      createLink: (peer, address) => options.createLink(peer, address, this.roster),
      onUnusable: (peer, address) => options.onEvent({ kind: 'unusableAddress', peer, address }),
      onGone: (peer) => {
        this.#admitted.get(peer)?.end(NOT_A_MEMBER);
        this.roster.forget(peer);
      },
    });
    this.#links.setMembers(this.roster.membership.members);
  }

  /** Opens the links. */
  start(): void {
    this.#links.start();
  }

  setMembership(current: LoggedMembership): void {
    if (this.#closed) return;
    this.roster.setMembership(current).catch(this.#options.onFatal);
    this.#links.setMembers(current.membership.members);
    for (const peer of this.roster.mistrusted()) {
      const why = 'the membership records a different store for the node';
      this.#admitted.get(peer)?.end(why);
      this.#links.get(peer)?.reset(why);
    }
  }

  dismiss(removed: readonly NodeId[]): void {
    for (const nodeId of removed) this.#links.dismiss(nodeId);
  }

  link(peer: NodeId): Link | null {
    return this.#links.get(peer);
  }

  linkOf(peer: NodeId): PeerLink {
    const link = this.link(peer);
    const seen = this.roster.seen(peer);
    const isReachable = link?.connected === true;
    const connected = isReachable || this.#admitted.has(peer);
    return {
      connected,
      isReachable,
      bootId: connected ? this.#bootIdOf(peer) : null,
      addresses: seen?.addresses ?? null,
      storeUuid: seen?.storeUuid ?? null,
      claim: seen ?? undefined,
      refusal: link?.refusal ?? null,
    };
  }

  /** Whether streams to and from every other member are open. */
  get areAllConnected(): boolean {
    return this.roster.membership.members
      .filter(({ nodeId }) => nodeId !== this.#options.log.identity.nodeId)
      .every(({ nodeId }) => this.link(nodeId)?.connected === true && this.#admitted.has(nodeId));
  }

  /** A link was welcomed. */
  onWelcomed(peer: NodeId): void {
    this.#dropEarlierStarts(peer);
  }

  /**
   * An inbound stream was welcomed.
   *
   * @returns false when a later start of the peer has connected meanwhile, and the stream was ended
   */
  onAdmitted(peer: NodeId, session: InboundSession): boolean {
    if (session.bootId !== this.#bootIdOf(peer)) {
      session.end(ANOTHER_START);
      return false;
    }
    this.#admitted.get(peer)?.end('a newer stream from the peer replaced it');
    this.#admitted.set(peer, session);
    this.#dropEarlierStarts(peer);
    if (this.roster.isMember(peer)) return true;
    const raftAddress = this.roster.addressesOf(peer)?.raft ?? '';
    this.#options.onEvent({ kind: 'strangerAdmitted', peer, raftAddress });
    this.#links.callBack(peer, raftAddress);
    return true;
  }

  /** @returns whether the peer has no stream to us any more */
  onEnded(session: InboundSession): boolean {
    const { peer } = session;
    if (peer === null || this.#admitted.get(peer) !== session) return false;
    this.#admitted.delete(peer);
    if (!this.#closed && !this.roster.isMember(peer)) this.#links.letGo(peer);
    return true;
  }

  /** Only one start of a peer may be connected. If an original and its clone both connect, the one checked last stays. */
  #dropEarlierStarts(peer: NodeId): void {
    const bootId = this.#bootIdOf(peer);
    const session = this.#admitted.get(peer);
    if (session !== undefined && session.bootId !== bootId) session.end(ANOTHER_START);
    const link = this.link(peer);
    if (link !== null && link.bootId !== null && link.bootId !== bootId) link.reset(ANOTHER_START);
  }

  #bootIdOf(peer: NodeId): string | null {
    return this.roster.seen(peer)?.bootIds[0] ?? null;
  }

  close(): void {
    this.#closed = true;
    this.#links.close();
    for (const session of [...this.#admitted.values()]) session.end('this node is shutting down');
  }
}
