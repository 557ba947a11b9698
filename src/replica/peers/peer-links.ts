/**
 * Decides which peers this node calls: the members; strangers that called us, because answers travel on our own
 * stream; and former members for a grace period.
 *
 * The transport provides the links; this module opens and closes them.
 */

import { PORT_MAX } from '../../base/port.ts';
import type { NodeId } from '../../base/units.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Member } from '../../raft/membership.ts';
import { DISMISSAL_MS, FAREWELL_MS } from '../limits.ts';

/** The outbound stream to one peer, reopened whenever it is lost. */
export interface ManagedLink {
  /** Which start of the peer has welcomed us; null: none now. */
  readonly bootId: string | null;
  /** Called once. */
  open(): void;
  /** Gives up the stream that is open; another one takes its place. */
  reset(why: string): void;
  close(why: string): void;
}

export interface PeerLinksOptions<Link extends ManagedLink> {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly createLink: (peer: NodeId, address: string) => Link;
  /** The address is invalid. */
  readonly onUnusable: (peer: NodeId, address: string) => void;
  /** The grace of a peer is over, and its link is closed. */
  readonly onGone: (peer: NodeId) => void;
}

interface Place<Link> {
  readonly link: Link;
  readonly address: string;
  isMember: boolean;
  farewell: Timer | null;
}

export const NOT_A_MEMBER = 'it is no longer a member of the broker group';

export class PeerLinks<Link extends ManagedLink> {
  readonly #options: PeerLinksOptions<Link>;
  readonly #places = new Map<NodeId, Place<Link>>();
  #state: 'new' | 'started' | 'closed' = 'new';

  constructor(options: PeerLinksOptions<Link>) {
    this.#options = options;
  }

  get(peer: NodeId): Link | null {
    return this.#places.get(peer)?.link ?? null;
  }

  start(): void {
    if (this.#state !== 'new') return;
    this.#state = 'started';
    for (const { link } of this.#places.values()) link.open();
  }

  /** @param members all members; this node may be among them */
  setMembers(members: readonly Member[]): void {
    if (this.#state === 'closed') return;
    const wanted = members.filter(({ nodeId }) => nodeId !== this.#options.self);
    for (const { nodeId, raftAddress } of wanted) this.#hold(nodeId, raftAddress, true);
    for (const [peer, place] of this.#places) {
      if (!place.isMember || wanted.some(({ nodeId }) => nodeId === peer)) continue;
      place.isMember = false;
      this.#startFarewell(peer, place);
    }
  }

  /** Shortens the grace period of a peer whose removal is committed. */
  dismiss(peer: NodeId): void {
    const place = this.#places.get(peer);
    if (this.#state === 'closed' || place === undefined || place.farewell === null) return;
    place.farewell.cancel();
    this.#startFarewell(peer, place, DISMISSAL_MS);
  }

  /** A node outside the membership called us and was admitted. */
  callBack(stranger: NodeId, address: string): void {
    if (this.#state !== 'closed') this.#hold(stranger, address, false);
  }

  /** An inbound stream has ended. The link to a stranger is no longer needed. */
  letGo(peer: NodeId): void {
    if (this.#state === 'closed') return;
    const place = this.#places.get(peer);
    if (place === undefined) this.#options.onGone(peer);
    else if (!place.isMember && place.farewell === null) this.#startFarewell(peer, place);
  }

  close(): void {
    this.#state = 'closed';
    for (const { link, farewell } of this.#places.values()) {
      farewell?.cancel();
      link.close('this node is shutting down');
    }
  }

  #hold(peer: NodeId, address: string, isMember: boolean): void {
    const place = this.#places.get(peer);
    if (place !== undefined && place.address === address) {
      place.farewell?.cancel();
      place.farewell = null;
      place.isMember = isMember;
      return;
    }
    if (place !== undefined) this.#remove(peer, place, `its address changed to ${address}`);
    if (!isCallable(address)) {
      this.#options.onUnusable(peer, address);
      return;
    }
    const link = this.#options.createLink(peer, address);
    this.#places.set(peer, { link, address, isMember, farewell: null });
    if (this.#state === 'started') link.open();
  }

  #startFarewell(peer: NodeId, place: Place<Link>, graceMs = FAREWELL_MS): void {
    place.farewell = this.#options.clock.setTimer(graceMs, () => {
      this.#remove(peer, place, NOT_A_MEMBER);
      this.#options.onGone(peer);
    });
  }

  #remove(peer: NodeId, { link, farewell }: Place<Link>, why: string): void {
    farewell?.cancel();
    this.#places.delete(peer);
    link.close(why);
  }
}

/** Addresses come from operators and other nodes, and the transport does not accept arbitrary text. */
function isCallable(address: string): boolean {
  const parts = /^(?:[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\]):(\d{1,5})$/.exec(address);
  const port = Number(parts?.[1]);
  return port >= 1 && port <= PORT_MAX;
}
