/**
 * The classic clients connected to this node. They are reported to the leader, which returns the members of their consumer
 * groups on all nodes. When the members change, the clients here are notified and rebalance.
 */
import { SetMap } from '../../../../base/set-map.ts';
import type { Clock, Timer } from '../../../../io/clock.ts';
import type { ListedMembers } from '../../../../protocol/requests/pull.ts';
import {
  ask,
  BrokerError,
  type BrokerGateway,
  type GroupMembers,
  type MessageFilter,
} from '../../../common/broker-api.ts';
import { filterText } from '../../../common/parse-sql-filter.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { ClosedSubscriptions } from './closed-subscriptions.ts';
import type { ConsumerGroup, Heartbeat, Subscription } from './heartbeat-body.ts';
import { HeartbeatShares } from './heartbeat-shares.ts';
import { LastPulls } from './last-pulls.ts';
import { MemberFilters } from './member-filters.ts';
import { type MemberNotice, MemberNotices } from './member-notices.ts';
import type { Peer } from './peer.ts';
import { QueueStarts } from './queue-starts.ts';

export interface LocalMembersOptions {
  readonly gateway: BrokerGateway;
  readonly clock: Clock;
  /** An id that changes with each start of the process. */
  readonly bootId: string;
}

/** By consumer group. */
type Members = ReadonlyMap<string, ListedMembers>;
const NO_MEMBERS: Members = new Map();

/**
 * Invariant: the indexes list each peer in `#peers` under the names in its last heartbeat. One report is in flight at a
 * time.
 */
export class LocalMembers {
  readonly pulls: LastPulls;
  readonly starts: QueueStarts;
  readonly closed = new ClosedSubscriptions();
  /** Clients by producer group. */
  readonly producers = new SetMap<Peer>();
  readonly #byClientId = new SetMap<Peer>();
  readonly #shares = new HeartbeatShares();
  readonly #filters = new MemberFilters();
  readonly #options: LocalMembersOptions;
  readonly #notices: MemberNotices;
  readonly #peers = new Set<Peer>();
  /** Consumers by consumer group; read on every pull. */
  readonly #byGroup = new Map<string, Set<Peer>>();
  /** Members on all nodes, as last told to the clients of this node. */
  readonly #told = new Map<string, readonly string[]>();
  /** Consumer groups that a member has left on purpose since the last report. */
  readonly #leftGroups = new Set<string>();
  readonly #closing = new AbortController();
  /** Resolves when the next report may begin. */
  #busy: Promise<void> | null = null;
  #next: Promise<Members> | null = null;
  #timer: Timer | null = null;

  constructor(options: LocalMembersOptions) {
    this.#options = options;
    this.#notices = new MemberNotices(options.clock);
    this.pulls = new LastPulls(options.clock);
    this.starts = new QueueStarts(options.clock);
  }

  get clientCount(): number {
    return this.#peers.size;
  }

  /** Resolves when the leader has the change, or could not be reached. @throws BrokerError busy */
  async heard(peer: Peer, heartbeat: Heartbeat): Promise<void> {
    // The connection may have closed while the request waited for authorization. Nothing would remove such a member.
    if (peer.signal.aborted) return;
    this.#shares.count(peer, heartbeat);
    const before = namesIn(peer.heartbeat);
    for (const [group, { isClustering }] of peer.heartbeat?.consumerGroups ?? [])
      if (isClustering && !heartbeat.consumerGroups.has(group)) this.#leftGroups.add(group);
    this.#unlist(peer);
    peer.heartbeat = heartbeat;
    this.#peers.add(peer);
    this.#byClientId.add(heartbeat.clientId, peer);
    for (const group of heartbeat.producerGroups) this.producers.add(group, peer);
    for (const group of heartbeat.consumerGroups.keys()) {
      const members = this.#byGroup.get(group) ?? new Set();
      this.#byGroup.set(group, members.add(peer));
    }
    if (before !== namesIn(heartbeat)) await this.#report();
  }

  /** Resolves when the leader has a filter that only pulls show. */
  async pulledWith(peer: Peer, group: string, topic: string, filter: MessageFilter): Promise<void> {
    if (this.#filters.notePull(peer, group, topic, filter)) await this.#report();
  }

  async left(peer: Peer): Promise<void> {
    if (this.#peers.has(peer)) this.closed.note(peer);
    this.#unlist(peer);
    this.#shares.release(peer);
    if (this.#peers.delete(peer) && namesIn(peer.heartbeat) !== '') await this.#report();
  }

  consumersOf(group: string): Iterable<Peer> {
    return this.#byGroup.get(group) ?? [];
  }

  get peers(): ReadonlySet<Peer> {
    return this.#peers;
  }

  named(clientId: string): readonly Peer[] {
    return [...this.#byClientId.get(clientId)];
  }

  /** The client's own description of the consumer group; before its first heartbeat on this connection, another member's. */
  groupOf(peer: Peer, group: string): ConsumerGroup | null {
    const [other] = this.consumersOf(group);
    const own = peer.heartbeat?.consumerGroups.get(group);
    return own ?? other?.heartbeat?.consumerGroups.get(group) ?? null;
  }

  /** The newest subscription among the members of the consumer group. */
  subscriptionOf(group: string, topic: string): Subscription | undefined {
    return [...this.consumersOf(group)]
      .flatMap(
        ({ heartbeat }) => heartbeat?.consumerGroups.get(group)?.subscriptions.get(topic) ?? [],
      )
      .sort((a, b) => b.version - a.version)[0];
  }

  /** null: not all nodes have reported their members yet. */
  async membersOf(group: string): Promise<ListedMembers | null> {
    return (await this.#report()).get(group) ?? null;
  }

  close(): void {
    this.#closing.abort();
    this.#timer?.cancel();
  }

  /** Sends one report at a time, with a pause when there are many clients. Calls made meanwhile share the next report. */
  #report(): Promise<Members> {
    if (this.#busy === null) return this.#begin();
    this.#next ??= this.#busy.then(() => {
      this.#next = null;
      return this.#begin();
    });
    return this.#next;
  }

  #begin(): Promise<Members> {
    const report = this.#ask();
    this.#busy = this.#pauseAfter(report);
    return report;
  }

  /** A report lists all clients, so without a pause the cost would be quadratic in the number of clients that connect together. */
  async #pauseAfter(report: Promise<unknown>): Promise<void> {
    await report;
    const pauseMs = Math.floor(
      Math.max(
        this.#peers.size / LIMITS.clientsPerPauseMs,
        this.#shares.membershipCount / LIMITS.membershipsPerPauseMs,
      ),
    );
    if (pauseMs > 0) {
      await new Promise<void>((resolve) => this.#options.clock.setTimer(pauseMs, resolve));
    }
    this.#busy = null;
  }

  async #ask(): Promise<Members> {
    const { bootId, clock, gateway } = this.#options;
    if (this.#closing.signal.aborted) return NO_MEMBERS;
    this.#timer?.cancel();
    const groups = this.#groups();
    if (groups.length > 0) this.#reportIn(LIMITS.reportPeriodMs);
    const deadlineAtMonotonicMs = clock.monotonicMs() + LIMITS.callMs;
    const context = { deadlineAtMonotonicMs, signal: this.#closing.signal };
    // If the report is lost, the leader learns of these departures from the members' silence.
    const left = this.#leftGroups.size > 0 && { leftGroups: [...this.#leftGroups] };
    this.#leftGroups.clear();
    try {
      const answer = await ask(
        gateway,
        { kind: 'membersReport', bootId, groups, ...left },
        context,
      );
      this.#tell(answer.groups);
      if (answer.groups.some(({ isMixed }) => isMixed)) this.#reportIn(LIMITS.mixedReportPeriodMs);
      return new Map(answer.groups.map((listed) => [listed.group, listed]));
    } catch (error) {
      // Without a leader no client is notified, and members keep their queues.
      if (!(error instanceof BrokerError)) throw error;
      return NO_MEMBERS;
    }
  }

  #reportIn(pauseMs: number): void {
    this.#timer?.cancel();
    if (this.#closing.signal.aborted) return;
    this.#timer = this.#options.clock.setTimer(pauseMs, () => void this.#report());
  }

  #groups(): readonly GroupMembers[] {
    const groups: GroupMembers[] = [];
    for (const [group, peers] of this.#byGroup) {
      const clientIds: string[] = [];
      for (const { heartbeat } of peers)
        if (heartbeat?.consumerGroups.get(group)?.isClustering) clientIds.push(heartbeat.clientId);
      if (clientIds.length > 0)
        groups.push({ group, clientIds, filters: this.#filters.of(group, peers) });
    }
    return groups;
  }

  #unlist(peer: Peer): void {
    if (peer.heartbeat === null) return;
    this.#byClientId.delete(peer.heartbeat.clientId, peer);
    for (const group of peer.heartbeat.producerGroups) this.producers.delete(group, peer);
    for (const group of peer.heartbeat.consumerGroups.keys()) {
      const members = this.#byGroup.get(group);
      members?.delete(peer);
      if (members?.size !== 0) continue;
      this.#byGroup.delete(group);
      this.#told.delete(group);
    }
  }

  /**
   * A new push consumer rebalances by itself after its first heartbeats. An earlier rebalance would leave this node with
   * an outdated subscription for half a minute, so it is notified later. A lite pull consumer waits for the notification,
   * and sends its subscription with each pull.
   */
  #tell(groups: readonly ListedMembers[]): void {
    const [now, later]: [MemberNotice[], MemberNotice[]] = [[], []];
    for (const { group, clientIds: active, idleIds = [] } of groups) {
      // The empty string separates the two lists; no client id is empty.
      const clientIds = [...active, '', ...idleIds];
      const before = this.#told.get(group) ?? [];
      if (before.join(' ') === clientIds.join(' ')) continue;
      this.#told.set(group, clientIds);
      const known = new Set(before);
      for (const peer of this.consumersOf(group)) {
        const { heartbeat } = peer;
        const member = heartbeat?.consumerGroups.get(group);
        if (heartbeat === null || member?.isClustering !== true) continue;
        const isPulling = member.said['consumeType'] === 'CONSUME_ACTIVELY';
        (isPulling || known.has(heartbeat.clientId) ? now : later).push({ peer, group });
      }
    }
    this.#notices.send(now);
    if (later.length > 0)
      this.#options.clock.setTimer(LIMITS.newcomerPauseMs, () => this.#notices.send(later));
  }
}

/** The text stays equal as long as a client is a member of the same groups, with the same filters. */
function namesIn(heartbeat: Heartbeat | null): string {
  if (heartbeat === null || heartbeat.consumerGroups.size === 0) return '';
  const names = [...heartbeat.consumerGroups].flatMap(([group, { subscriptions }]) => [
    group,
    ...[...subscriptions].map(([topic, { filter }]) => `${group} ${topic} ${filterText(filter)}`),
  ]);
  return [heartbeat.clientId, ...names.sort()].join(' ');
}
