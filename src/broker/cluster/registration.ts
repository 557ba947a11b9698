/**
 * Registers this node, its role and its topics with every name server: at start,
 * every 30 s, at once when role, term or topics change or the node is told to leave, when the connection ends, and again within a second
 * while a name server does not answer.
 *
 * Invariants: one call at a time per name server, so that registrations arrive in order; each is
 * built when it is sent, so that none is stale.
 *
 * Not here: what a name server makes of it (namesrv/route-table.ts).
 */

import type { NameServer } from '../../client/name-server-client.ts';
import { NameServerClient, NameServerUnavailable } from '../../client/name-server-client.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import {
  type ClassicPort,
  historyRefusalText,
  lostText,
  outclaimedText,
  type RegisterOutcome,
  type Registration,
  type Roster,
  replacedText,
  type Standing,
  type Unregistration,
} from '../../protocol/nodes/name-server.ts';
import type { NameConflict } from '../../protocol/requests/status.ts';
import { servesClients } from '../../raft/standbys.ts';
import type { NodeAddresses, Replica } from '../../replica/replica.ts';
import { isToldToLeave } from '../common/routable-nodes.ts';
import { classicListing } from './classic-listing.ts';

/** RocketMQ's interval; four missed ones expire a node. */
export const REGISTER_INTERVAL_MS = 30_000;
export const REGISTER_RETRY_DELAY_MS = 1_000;
/** Bounds the rate of registrations at a name server that ends every connection. */
export const RECONNECT_DELAY_MS = 100;
export const REGISTER_TIMEOUT_MS = 1_000;
/**
 * A registration carries all topics. For every this many topics, its timeout grows by 1 ms, and so does the pause
 * before the next change of topics is registered. Without that pause, creating many topics would take quadratic time.
 */
export const TOPICS_PER_PAUSE_MS = 50;

const TOPIC_RESULTS: readonly string[] = [
  'catalogueChanged',
  'topicPut',
  'topicDeleted',
  'placementPut',
];

const GROUP_RESULTS: readonly string[] = ['historyPut', 'brokerGroupPut', 'lossPut', 'settingPut'];

export interface RegistrationOptions {
  readonly replica: Pick<
    Replica,
    | 'status'
    | 'state'
    | 'awaitsMigration'
    | 'leadership'
    | 'onLeadership'
    | 'onRoleChange'
    | 'onApplied'
  >;
  readonly addresses: NodeAddresses;
  /** `host:port` of each name server. With an empty list, nothing is registered. */
  readonly nameServers: readonly string[];
  readonly clock: Clock;
  /** Left out: no clients of RocketMQ 4 are served. */
  readonly classic?: Pick<ClassicPort, 'address' | 'zone'> | null;
  /** The setting `auto-create-topics`. Left out: it is off. */
  readonly createsTopics?: () => boolean;
  readonly onEvent?: (event: RegistrationEvent) => void;
  /** While true, the node registers without topics, so that no route has it. */
  readonly awaitsCatalogue?: () => boolean;
  /** While stale, the node is in no classic route. */
  readonly freshness?: { readonly isStale: boolean; onStaleChange(listener: () => void): void };
  /** null: there is nothing to tell. */
  readonly roster?: () => Roster | null;
  /** The fingerprints of revoked certificates. */
  readonly revoked?: () => readonly string[];
  /** A restored group has taken the place of this one for good. The node must stop serving. */
  readonly onReplaced?: (why: string) => void;
  /** The group has failed over without this node, or was declared lost. The node must stop serving. */
  readonly onSuperseded?: (why: string) => void;
  /** For tests. Default: a network client. */
  readonly connect?: (address: string) => NameServer;
}

/** Events are emitted on a change, not at each attempt. */
export type RegistrationEvent =
  | { readonly kind: 'nameServerReached'; readonly nameServer: string }
  | { readonly kind: 'nameServerLost'; readonly nameServer: string; readonly why: string }
  /** `historyRefused`: the name server refuses this group. `rivalRefused`: it refuses another group with the same name. */
  | {
      readonly kind: 'historyRefused' | 'rivalRefused';
      readonly nameServer: string;
      readonly why: string;
    }
  | {
      readonly kind: 'claimRefused';
      readonly nameServer: string;
      readonly outcome: Extract<RegisterOutcome, { kind: 'claimRefused' }>;
    };

export interface RunningRegistration {
  /** The conflict in the name servers' last answers; undefined: none knows two histories of this group. */
  nameConflict(): NameConflict | undefined;
  /** The name servers that have not answered the last registration. */
  unreached(): readonly string[];
  /** A name server serves this history of the group, and none refuses it. */
  isServed(): boolean;
  /** Registers with these name servers from now on, and leaves the routes of the others. */
  moveTo(addresses: readonly string[]): void;
  /** Takes the node out of the routes, best effort, within a second. */
  close(): Promise<void>;
}

export function startRegistration(options: RegistrationOptions): RunningRegistration {
  const { replica, clock } = options;
  const connect = options.connect ?? ((address: string) => new NameServerClient(address));
  const sequence = new Sequence(clock.wallMs());
  const linkTo = (address: string) => new Link(connect(address), sequence, options);
  let links = options.nameServers.map(linkTo);
  const tellAll = (): void => {
    for (const link of links) link.tell();
  };
  replica.onRoleChange(tellAll);
  replica.onLeadership(tellAll);
  options.freshness?.onStaleChange(tellAll);
  let wasLeaving = isLeaving(replica);
  replica.onApplied((entry, results) => {
    if (results.some(({ kind }) => kind === 'adminApplied')) {
      if (wasLeaving !== isLeaving(replica)) tellAll();
      wasLeaving = isLeaving(replica);
    }
    if (entry.type === 'config' || results.some(({ kind }) => GROUP_RESULTS.includes(kind)))
      tellAll();
    if (results.some(({ kind }) => TOPIC_RESULTS.includes(kind))) {
      for (const link of links) link.tellTopics();
    }
  });
  tellAll();

  let closing: Promise<void> | null = null;
  let leaving: Promise<unknown> = Promise.resolve();
  return {
    nameConflict: () => conflictOf(links),
    unreached: () => links.filter(({ isReached }) => !isReached).map(({ address }) => address),
    isServed: () => links.some(({ standing }) => standing === 'served') && !links.some(isRefused),
    moveTo: (addresses) => {
      if (closing !== null) return;
      const gone = links.filter(({ address }) => !addresses.includes(address));
      const added = addresses.filter((each) => links.every(({ address }) => address !== each));
      const fresh = added.map(linkTo);
      links = [...links.filter((link) => !gone.includes(link)), ...fresh];
      leaving = Promise.all([leaving, ...gone.map((link) => link.close())]);
      for (const link of fresh) link.tell();
    },
    close: () => {
      closing ??= Promise.all([leaving, ...links.map((link) => link.close())]).then(() => {});
      return closing;
    },
  };
}

function isLeaving(replica: RegistrationOptions['replica']): boolean {
  return isToldToLeave(replica.state.admin, replica.status().nodeId);
}

function isUnlisted(replica: RegistrationOptions['replica']): boolean {
  const { membership, nodeId } = replica.status();
  return !servesClients(membership.membership, nodeId);
}

function isRefused({ standing }: Link): boolean {
  return standing === 'refused' || standing === 'outclaimed';
}

function conflictOf(links: readonly Link[]): NameConflict | undefined {
  const troubled = links.filter(({ conflict }) => conflict !== '');
  const refusing = troubled.filter(isRefused);
  const first = refusing[0] ?? troubled[0];
  if (first === undefined) return undefined;
  const rivalledAtCount = troubled.length - refusing.length;
  return { sentence: first.conflict, refusedByCount: refusing.length, rivalledAtCount };
}

/**
 * Numbers that also rise across restarts of the process, as far as the wall clock allows. Where it does not, the name
 * server's answer tells how far to skip.
 *
 * Invariant: `next` is greater than every earlier result, and than every number passed to `skipTo`.
 */
class Sequence {
  #last: number;
  constructor(wallMs: number) {
    this.#last = Math.max(1, Math.floor(wallMs));
  }

  next(): number {
    this.#last += 1;
    return this.#last;
  }

  skipTo(seen: number): void {
    this.#last = Math.max(this.#last, seen);
  }
}

/**
 * Registration with one name server.
 *
 * Invariant: at most one call is in flight. A change during that call causes another registration after it.
 */
class Link {
  /** The standing is sent to the name server, which forgets it at a restart. */
  standing: Standing = 'new';
  /** A description of the name conflict; empty if there is none. */
  conflict = '';
  readonly #nameServer: NameServer;
  readonly #sequence: Sequence;
  readonly #options: RegistrationOptions;
  #inFlight: Promise<void> | null = null;
  /** Something changed while a call was under way. */
  #changed = false;
  #timer: Timer | null = null;
  /** Delays changes of topics after the start of a registration with many topics. */
  #pause: Timer | null = null;
  #hasNewTopics = false;
  #reached: boolean | null = null;
  #refusedTerm = 0;
  #isClosed = false;

  constructor(nameServer: NameServer, sequence: Sequence, options: RegistrationOptions) {
    this.#nameServer = nameServer;
    this.#sequence = sequence;
    this.#options = options;
  }

  get isReached(): boolean {
    return this.#reached === true;
  }

  get address(): string {
    return this.#nameServer.address;
  }

  tell(): void {
    if (this.#isClosed) return;
    if (this.#inFlight !== null) {
      this.#changed = true;
      return;
    }
    this.#timer?.cancel();
    this.#changed = false;
    this.#inFlight = this.#register().then((nextInMs) => {
      this.#inFlight = null;
      if (this.#isClosed) return;
      // After a failure, even a change waits for the retry timer. That bounds the rate of attempts.
      const isPressing = this.#changed && nextInMs === REGISTER_INTERVAL_MS;
      if (isPressing) this.tell();
      else this.#tellIn(nextInMs);
      // The name server may have restarted, and then knows nothing.
      if (nextInMs === REGISTER_INTERVAL_MS)
        this.#nameServer.onceDisconnected?.(() => this.#tellIn(RECONNECT_DELAY_MS));
    });
  }

  #tellIn(delayMs: number): void {
    if (this.#isClosed) return;
    this.#timer?.cancel();
    this.#timer = this.#options.clock.setTimer(delayMs, () => this.tell());
  }

  tellTopics(): void {
    if (this.#pause === null) this.tell();
    else this.#hasNewTopics = true;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#pause?.cancel();
    this.#timer?.cancel();
    await this.#inFlight;
    try {
      await this.#nameServer.unregister(this.#unregistration(), REGISTER_TIMEOUT_MS);
    } catch (error) {
      // Best effort: silence takes the node out of the routes as well.
      if (!(error instanceof NameServerUnavailable)) throw error;
    } finally {
      this.#nameServer.close();
    }
  }

  /** @returns when to register next. */
  async #register(): Promise<number> {
    const registration = this.#registration();
    const pauseMs = Math.floor(registration.topics.length / TOPICS_PER_PAUSE_MS);
    this.#beginPause(pauseMs);
    let outcome: RegisterOutcome;
    try {
      outcome = await this.#nameServer.register(registration, REGISTER_TIMEOUT_MS + pauseMs);
    } catch (error) {
      if (!(error instanceof NameServerUnavailable)) throw error;
      this.#noteReached(false, error.message);
      return REGISTER_RETRY_DELAY_MS;
    }
    if (outcome.kind === 'superseded') {
      this.#options.onSuperseded?.(
        `The broker group has failed over without node ${registration.nodeId}: incarnation ${outcome.incarnation} serves, says name server ${this.#nameServer.address}`,
      );
      return REGISTER_RETRY_DELAY_MS;
    }
    if (outcome.kind === 'lost') {
      this.#options.onSuperseded?.(lostText(registration.group, `name server ${this.address}`));
      return REGISTER_RETRY_DELAY_MS;
    }
    if (outcome.kind === 'historyRefused') {
      if (outcome.isReplaced) this.#options.onReplaced?.(replacedText(registration));
      // Reset, so that the first success is logged.
      this.#reached = null;
      this.#noteConflict('refused', historyRefusalText(registration, outcome.served));
      return REGISTER_RETRY_DELAY_MS;
    }
    this.#noteReached(true, '');
    if (outcome.kind === 'recorded') {
      const { cluster, group } = registration;
      const rivals = outcome.rivals?.join(', ') ?? '';
      const text = `serves ${group} of ${cluster}, and refuses ${group} of ${rivals}`;
      this.#noteConflict('served', rivals === '' ? '' : text);
    }
    if (outcome.kind === 'stale') {
      this.#sequence.skipTo(outcome.sequenceSeen);
      return REGISTER_RETRY_DELAY_MS;
    }
    if (outcome.kind !== 'claimRefused') return REGISTER_INTERVAL_MS;
    this.#noteRefusal(registration, outcome);
    return REGISTER_RETRY_DELAY_MS;
  }

  #beginPause(pauseMs: number): void {
    this.#hasNewTopics = false;
    this.#pause?.cancel();
    this.#pause = null;
    if (pauseMs === 0) return;
    this.#pause = this.#options.clock.setTimer(pauseMs, () => {
      this.#pause = null;
      if (this.#hasNewTopics) this.tell();
    });
  }

  #noteConflict(standing: Standing, text: string): void {
    const nameServer = this.#nameServer.address;
    const why = text === '' ? '' : `name server ${nameServer} ${text}`;
    const isNews = why !== '' && why !== this.conflict;
    [this.standing, this.conflict] = [standing, why];
    const kind = isRefused(this) ? 'historyRefused' : 'rivalRefused';
    if (isNews) this.#options.onEvent?.({ kind, nameServer, why });
  }

  #noteReached(reached: boolean, why: string): void {
    if (this.#reached === reached) return;
    this.#reached = reached;
    const nameServer = this.#nameServer.address;
    if (reached) this.#options.onEvent?.({ kind: 'nameServerReached', nameServer });
    else this.#options.onEvent?.({ kind: 'nameServerLost', nameServer, why });
  }

  #noteRefusal(
    registration: Registration,
    outcome: Extract<RegisterOutcome, { kind: 'claimRefused' }>,
  ): void {
    // A new member is refused for a moment, until its leader has listed it.
    if (!registration.claimsLeadership) return;
    if (outcome.why !== 'lowerTerm') {
      this.#noteConflict('outclaimed', outclaimedText(registration));
      return;
    }
    if (this.#refusedTerm === outcome.highestTerm) return;
    this.#refusedTerm = outcome.highestTerm;
    this.#options.onEvent?.({
      kind: 'claimRefused',
      nameServer: this.#nameServer.address,
      outcome,
    });
  }

  #registration(): Registration {
    const { replica, addresses } = this.#options;
    // Without a classic port a node is in no route, and the command line still finds it.
    const isAvoided =
      isUnlisted(replica) || replica.awaitsMigration() || this.#options.freshness?.isStale === true;
    const classic =
      isAvoided || replica.status().isStranded ? null : (this.#options.classic ?? null);
    // The topics of a stranded node are those of another log.
    const { isStranded = false } = replica.status();
    const isWaiting = isStranded || (this.#options.awaitsCatalogue?.() ?? false);
    const topics = isWaiting ? [] : replica.state.topics();
    const leadership = replica.leadership();
    const said = this.#unregistration();
    const roster = this.#options.roster?.() ?? null;
    const { members } = replica.status().membership.membership;
    const revoked = this.#options.revoked?.() ?? [];
    return {
      ...said,
      term: leadership?.term ?? said.term,
      claimsLeadership: leadership !== null,
      standing: this.standing,
      members: members.map(({ nodeId, storeUuid }) => ({
        nodeId,
        storeUuid: nodeId === said.nodeId ? said.storeUuid : (storeUuid ?? ''),
      })),
      ...(roster !== null && { roster }),
      ...(revoked.length > 0 && { revoked }),
      addresses,
      topics: topics.map(({ topic }) => topic),
      topicsVersion: isStranded ? 0 : replica.state.appliedIndex,
      ...(classic !== null && {
        classic: {
          ...classic,
          createsTopics: this.#options.createsTopics?.() === true && !isWaiting,
          ...(isLeaving(replica) && { isLeaving: true }),
          ...classicListing(replica.state, said.group, topics),
        },
      }),
    };
  }

  #unregistration(): Unregistration {
    const { clusterId, groupId, nodeId, storeUuid, term } = this.#options.replica.status();
    const sequence = this.#sequence.next();
    return { cluster: clusterId, group: groupId, nodeId, storeUuid, term, sequence };
  }
}
