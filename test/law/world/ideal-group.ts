/**
 * Three brokers on one ideal log: real-group.ts has consensus. Entries commit after a moment, or
 * late, and those of a lost leader survive or vanish. All nodes read the same derived state, but for one follower
 * that may lag.
 */

import { KIB } from '../../../src/base/sizes.ts';
import { advance, type NodeId, PhysicalOffset, type Term } from '../../../src/base/units.ts';
import { BrokerCallFailure } from '../../../src/client/broker-call-client.ts';
import type { NetworkPorts } from '../../../src/node/broker/node-ports.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../../src/raft/entry.ts';
import type { LogExtent, Replica, SegmentExtent } from '../../../src/replica/replica.ts';
import type { CommittedEntry } from '../../../src/store/state/derived-state.ts';
import { recordsOf } from '../../../src/store/state/features/records.ts';
import { BrokerGroup, type BrokerGroupOptions, type OpenEntries } from './broker-group.ts';
import { BrokerNode } from './broker-node.ts';
import type { Cluster } from './cluster.ts';
import { NODES_PER_GROUP, nodeAt, nodeIdsOf } from './names.ts';
import { ReplicaView } from './replica-view.ts';
import { differenceOfTwin } from './restarted-twin.ts';

const SEGMENT_SIZE_BYTES = 4 * KIB;
/** More than the other entries between two messages take, and than those of a restore. */
const MESSAGE_STRIDE_BYTES = 4 * KIB;
const COMMIT_MS_MAX = 4;
const READ_MS_MAX = 6;
const FLUSHED_ENTRIES = 64;

export class IdealGroup extends BrokerGroup {
  declare readonly nodes: Map<NodeId, BrokerNode<ReplicaView>>;
  leader: BrokerNode<ReplicaView> | null = null;
  #alignedFrom: number | null = null;
  /** Nothing commits before. */
  #stalledUntilMs = 0;
  readonly #segments: SegmentExtent[] = [];
  readonly #entries: SegmentExtent[] = [];
  /** By index. */
  readonly #digests = new Map<number, string>();
  #endOffset = PhysicalOffset(0);
  /** Their kinds, since the last commit began. */
  #results: string[] = [];
  #isCommitting = false;
  /** A proposal is held, and so are all after it. So many open entries are before it. */
  #held: { freeCount: number } | null = null;
  #bootCount = 0;
  #endSilence: (() => void) | null = null;

  constructor(cluster: Cluster, options: BrokerGroupOptions) {
    super(cluster, options);
    this.#open([]);
    this.elect();
  }

  /** All nodes die. Others start on empty logs with the entries that the standby had, and have no leader yet. */
  moveToStandby(logs: Pick<BrokerGroupOptions, 'log' | 'copy'>, kept: readonly CommittedEntry[]) {
    this.stop();
    this.options = { ...this.options, ...logs };
    this.#segments.length = 0;
    this.#entries.length = 0;
    this.#open(kept);
  }

  #open(kept: readonly CommittedEntry[]): void {
    const { log, name, random, timeline } = this.options;
    log.commitMode = 'held';
    log.beforeRead = async () => {
      const held = this.cluster.waits.hold('read', () => name);
      if (held !== null) await held;
      if (random.chance(1, 8)) await timeline.sleep(random.below(READ_MS_MAX));
    };
    log.onApplied((entry, results) => {
      const physicalOffset = advance(entry.payloadOffset, -ENTRY_HEADER_SIZE_BYTES);
      if (physicalOffset - (this.#segments.at(-1)?.physicalOffset ?? 0) >= SEGMENT_SIZE_BYTES) {
        this.#segments.push({ firstIndex: entry.index, physicalOffset });
      }
      this.#entries.push({ firstIndex: entry.index, physicalOffset });
      this.#digests.set(entry.index, log.state.digest());
      this.#results.push(...results.map(({ kind }) => kind));
      this.#endOffset = advance(entry.payloadOffset, entry.payload.length);
      for (const node of this.nodes.values()) node.view.tellApplied(entry, results);
    });
    for (const entry of kept) log.follow(entry);
    for (const nodeId of nodeIdsOf(name)) this.start(nodeId);
  }

  /**
   * From now on messages lie at equal distances, as if other topics filled the gaps. After a restore, new ones then get
   * the physical offsets of lost ones, which by chance would hardly ever happen. No backup can read such a log.
   */
  alignMessages(): void {
    this.#alignedFrom = this.#endOffset + MESSAGE_STRIDE_BYTES;
  }

  get extent(): LogExtent {
    const removableBefore = this.options.log.state.appliedIndex;
    const segments = this.cluster.hasTinySegments ? this.#entries : this.#segments;
    return { segments, endOffset: this.#endOffset, removableBefore };
  }

  get memberIds(): readonly NodeId[] {
    return nodeIdsOf(this.options.name);
  }

  get openCount(): number {
    return this.options.log.openCount;
  }

  adminTransportOf(node: BrokerNode): NetworkPorts['admin'] {
    const call: NetworkPorts['admin']['call'] = async (address, asked, signal) => {
      const peer = this.nodes.get(nodeAt(address));
      if (peer === undefined || node.isDead)
        throw new BrokerCallFailure('unreachable', 'the node is down');
      return peer.parts.admin.answer(asked, signal);
    };
    return { call, close: () => {} };
  }

  get isWhole(): boolean {
    return this.nodes.size === NODES_PER_GROUP;
  }

  start(nodeId: NodeId): void {
    const view = new ReplicaView(this, nodeId, `${this.options.name}-${++this.#bootCount}`);
    this.nodes.set(nodeId, new BrokerNode(this, nodeId, view));
  }

  async recovered(): Promise<void> {}

  async check(): Promise<void> {
    const { log, name, onReplicaViolation, random } = this.options;
    const difference = await differenceOfTwin([...log.applied], this.#digests, random);
    if (difference !== null) onReplicaViolation(`D2 in ${name}: ${difference}`);
  }

  setLagging(lagging: BrokerGroup['lagging']): void {
    const changed = (lagging ?? this.lagging)?.node;
    const node = changed && this.nodes.get(changed.nodeId);
    const { copy, log } = this.options;
    for (const entry of log.applied.slice(copy?.applied.length)) copy?.follow(entry);
    this.lagging = lagging;
    if (node === undefined || node !== changed) return;
    node.view.tellRole();
    if (lagging === null) node.view.tellCaughtUp();
  }

  isCutOff(view: BrokerNode['view']): boolean {
    return this.lagging?.node.view === view && this.lagging.isCutOff;
  }

  areApart(a: BrokerNode, b: BrokerNode): boolean {
    return this.isCutOff(a.view) || this.isCutOff(b.view);
  }

  kill(node: BrokerNode): void {
    this.nodes.delete(node.nodeId);
    node.die();
  }

  stop(openEntries: OpenEntries = 'vanish'): void {
    for (const node of [...this.nodes.values()]) this.kill(node);
    this.#loseLeader(openEntries);
  }

  depose(openEntries: OpenEntries, forMs: number): Promise<void> {
    return this.leaderlessDuring(openEntries, () => this.options.timeline.sleep(forMs));
  }

  async leaderlessDuring(openEntries: OpenEntries, pause: () => Promise<void>): Promise<void> {
    this.#loseLeader(openEntries);
    await pause();
    this.options.onElection(this.elect().nodeId);
  }

  stall(forMs: number): Promise<void> {
    const { timeline } = this.options;
    this.#stalledUntilMs = timeline.monotonicMs() + forMs;
    return timeline.sleep(forMs);
  }

  #loseLeader(openEntries: OpenEntries): void {
    const { leader } = this;
    this.leader = null;
    this.#endSilence ??= this.options.fallsSilent({ brokerGroup: this.options.name });
    this.#held = null;
    leader?.view.tellLeadership();
    this.options.log.loseLeadership(null, openEntries);
    for (const node of this.nodes.values()) node.view.tellRole();
  }

  elect(term?: Term): BrokerNode {
    const current = [...this.nodes.values()].filter((node) => node !== this.lagging?.node);
    const leader = this.options.random.pick(current);
    this.options.log.lead(term);
    this.leader = leader;
    this.#endSilence?.();
    this.#endSilence = null;
    for (const node of this.nodes.values()) node.view.tellRole();
    leader.view.tellLeadership();
    return leader;
  }

  readonly propose: Replica['propose'] = (proposal, onQueued) => {
    if (!this.#isCommitting) this.#commitLater(1 + this.options.random.below(COMMIT_MS_MAX));
    if (this.#alignedFrom !== null) this.#alignMessage(this.#alignedFrom, proposal);
    if (this.#held === null) this.#mayHold(proposal.records);
    return this.options.log.propose(proposal, onQueued);
  };

  #alignMessage(
    fromOffset: number,
    { messageRecordAt: [at] }: Parameters<Replica['propose']>[0],
  ): void {
    const { log } = this.options;
    if (at === undefined) return;
    const offset = log.status().endOffset + ENTRY_HEADER_SIZE_BYTES + at;
    const strideCount = Math.max(0, Math.ceil((offset - fromOffset) / MESSAGE_STRIDE_BYTES));
    log.leaveGap(fromOffset + strideCount * MESSAGE_STRIDE_BYTES - offset);
  }

  #mayHold(records: Uint8Array): void {
    const holding = this.cluster.waits.hold('proposal', () => kindsOf(records));
    if (holding === null) return;
    const held = { freeCount: this.openCount };
    this.#held = held;
    void holding.then(() => {
      if (this.#held !== held) return;
      this.#held = null;
      if (!this.#isCommitting) this.#commitLater(0);
    });
  }

  #commitLater(delayMs: number): void {
    const { timeline } = this.options;
    this.#isCommitting = true;
    timeline.setTimer(delayMs, () => {
      const { log } = this.options;
      const stalledMs = this.#stalledUntilMs - timeline.monotonicMs();
      if (stalledMs > 0) return this.#commitLater(stalledMs);
      this.#isCommitting = false;
      this.#results = [];
      const count = this.#held?.freeCount;
      if (this.#held !== null) this.#held.freeCount = 0;
      log.commitOpen(count);
      this.tellCommit(this.#results);
      if (log.state.unflushedEntries >= FLUSHED_ENTRIES) log.state.flush();
    });
  }
}

function kindsOf(records: Uint8Array): string {
  const kinds = [...recordsOf(records)].map((each) =>
    each.kind === 'command' ? each.command.kind : each.kind,
  );
  return [...new Set(kinds)].join(' and ');
}
