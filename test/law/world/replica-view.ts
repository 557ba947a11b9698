/** The ideal log of the group as one process sees it. */
import type { NodeId } from '../../../src/base/units.ts';
import type { NodeReplica } from '../../../src/node/broker/node-ports.ts';
import { bootstrapMembership } from '../../../src/raft/membership.ts';
import type { Replica, ReplicaStatus } from '../../../src/replica/replica.ts';
import type { IdealGroup } from './ideal-group.ts';
import { addressesOf, nodeIdsOf } from './names.ts';
import { switching } from './switching.ts';

type Listener<Name extends 'onLeadership' | 'onRoleChange' | 'onApplied'> = Parameters<
  Replica[Name]
>[0];

type Watcher = Parameters<Replica['state']['watch']>[0];

const CLOSED = { kind: 'refused', why: 'closed' } as const;

export class ReplicaView implements NodeReplica {
  readonly state: Replica['state'];
  readonly log: Replica['log'];
  readonly bootId: string;
  readonly addressesOf = addressesOf;
  readonly #group: IdealGroup;
  readonly #inner: Replica;
  readonly #nodeId: NodeId;
  readonly #members: ReturnType<typeof bootstrapMembership>;
  readonly #watchers: Watcher[] = [];
  readonly #onLeadership: Listener<'onLeadership'>[] = [];
  readonly #onRoleChange: Listener<'onRoleChange'>[] = [];
  readonly #onApplied: Listener<'onApplied'>[] = [];

  constructor(group: IdealGroup, nodeId: NodeId, bootId: string) {
    this.#group = group;
    this.#inner = group.options.log;
    this.#nodeId = nodeId;
    this.bootId = bootId;
    const { copy, log, name } = group.options;
    this.#members = bootstrapMembership(
      nodeIdsOf(name).map((each) => ({ nodeId: each, raftAddress: addressesOf(each).raft })),
    );
    const own = () => (copy !== null && group.lagging?.node.view === this ? copy : log);
    this.state = copy === null ? log.state : switching(() => own().state, { watch: this.#watch });
    this.log = copy === null ? log.log : switching(() => own().log);
  }

  readonly propose: Replica['propose'] = (proposal, onQueued) =>
    this.#isLeader
      ? this.#group.propose(proposal, onQueued)
      : Promise.resolve({ kind: 'rejected', why: 'notLeader' });

  readonly readBarrier: Replica['readBarrier'] = () => {
    const confirm: Replica['readBarrier'] = () =>
      this.#isLeader
        ? this.#inner.readBarrier()
        : Promise.resolve({ kind: 'rejected', why: 'notLeader' });
    return (
      this.#group.cluster.waits
        .hold('barrier', () => String(this.#inner.state.appliedIndex))
        ?.then(confirm) ?? confirm()
    );
  };

  readonly leadership = () => (this.#isLeader ? this.#inner.leadership() : null);
  readonly awaitsMigration = () => false;
  readonly leader = () =>
    this.#group.isCutOff(this) ? null : (this.#group.leader?.nodeId ?? null);
  readonly term = () => this.#inner.leadership()?.term ?? this.#inner.term();
  readonly transferLeadership: Replica['transferLeadership'] = (...args) =>
    this.#inner.transferLeadership(...args);
  readonly changeMembership: Replica['changeMembership'] = (...args) =>
    this.#inner.changeMembership(...args);
  readonly logExtent = () => this.#group.extent;
  readonly snapshotService = null;
  /** The run itself moves an ideal log to its standby. */
  readonly fence = async () => CLOSED;
  readonly force = async () => CLOSED;

  status(): ReplicaStatus {
    const others = [...this.#group.nodes.values()].filter(({ view }) => view !== this);
    const status = this.#inner.status();
    return {
      ...status,
      membership: { ...status.membership, membership: this.#members },
      clusterId: this.#group.clusterId,
      groupId: this.#group.options.name,
      nodeId: this.#nodeId,
      bootId: this.bootId,
      leader: this.leader(),
      role: this.#isLeader ? 'leader' : 'follower',
      peers: others.map(({ nodeId, view }) => ({
        nodeId,
        bootId: view.bootId,
        addresses: addressesOf(nodeId),
        connected: true,
        isReachable: true,
        isActive: !this.#group.isCutOff(view),
        isDiskStalled: false,
        matchIndex: null,
        lagBytes: null,
      })),
    };
  }

  onLeadership(listener: Listener<'onLeadership'>): void {
    this.#onLeadership.push(listener);
  }

  onRoleChange(listener: Listener<'onRoleChange'>): void {
    this.#onRoleChange.push(listener);
  }

  onApplied(listener: Listener<'onApplied'>): void {
    this.#onApplied.push(listener);
  }

  /** As `state.watch`, but a node that lags or is dead hears nothing. */
  readonly #watch = (watcher: Watcher): void => {
    const group = this.#group;
    this.#watchers.push(watcher);
    group.options.log.state.watch((changes) => {
      const isRunning = group.nodes.get(this.#nodeId)?.view === this;
      if (isRunning && group.lagging?.node.view !== this) watcher(changes);
    });
  };

  tellCaughtUp(): void {
    for (const watcher of this.#watchers) watcher(null);
  }

  tellLeadership(): void {
    for (const listener of this.#onLeadership) listener(this.leadership());
  }

  tellRole(): void {
    for (const listener of this.#onRoleChange) listener(this.status());
  }

  readonly tellApplied: Listener<'onApplied'> = (entry, results) => {
    for (const listener of this.#onApplied) listener(entry, results);
  };

  /** The log outlives the process. */
  async close(): Promise<void> {}

  get #isLeader(): boolean {
    return this.#group.leader?.view === this;
  }
}
