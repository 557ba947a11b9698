/** A broker group as clients and features see it, on either back end: ideal-group.ts or real-group.ts. */
import type { NodeId } from '../../../src/base/units.ts';
import type { BrokerValues } from '../../../src/config/broker-settings.ts';
import type { NetworkPorts } from '../../../src/node/broker/node-ports.ts';
import type { MemoryReplica } from '../../broker/memory-replica.ts';
import type { Prng } from '../../prng.ts';
import type { LeaderlessPull } from '../model/facts.ts';
import type { Ledger } from '../model/ledger.ts';
import type { BrokerNode, Plant } from './broker-node.ts';
import type { Cluster } from './cluster.ts';
import type { Timeline } from './timeline.ts';

/** What becomes of the entries that a lost leader has not committed. */
export type OpenEntries = 'survive' | 'vanish';

export interface BrokerGroupOptions {
  readonly name: string;
  readonly timeline: Timeline;
  readonly random: Prng;
  /** All committed entries, and the state after them. */
  readonly log: MemoryReplica;
  /** The log and state of the follower that lags behind an ideal log. null: no consumer is sent to a follower. */
  readonly copy: MemoryReplica | null;
  readonly autoCreateTopics: boolean;
  readonly plant: Plant;
  readonly saw: (mark: string) => void;
  readonly onBug: (error: unknown) => void;
  readonly onElection: (leader: NodeId) => void;
  readonly fallsSilent: Ledger['fallsSilent'];
  readonly onLeaderlessPull: (pull: LeaderlessPull) => void;
  /** A check of test/stack/ has failed. */
  readonly onReplicaViolation: (sentence: string) => void;
}

export abstract class BrokerGroup {
  readonly cluster: Cluster;
  /** Its logs change at a failover to the standby. */
  options: BrokerGroupOptions;
  /** A restore gives it another. */
  clusterId: string;
  /** Those that run. When all real replicas are down it has the last one, dead, so that a caller can always pick one. */
  readonly nodes = new Map<NodeId, BrokerNode>();
  /** It applies nothing. If cut off, it also knows no leader and reaches no peer; clients still reach it. */
  lagging: { readonly node: BrokerNode; readonly isCutOff: boolean } | null = null;
  /** Its copy of the catalogue does not advance before. */
  staleUntilMs = 0;
  /** Told the attempt id of each poll that a broker has finished serving. */
  readonly onPollEnd = new Set<(attemptId: string) => void>();

  constructor(cluster: Cluster, options: BrokerGroupOptions) {
    this.cluster = cluster;
    this.options = options;
    this.clusterId = cluster.name;
  }

  abstract readonly leader: BrokerNode | null;
  /** The voters. */
  abstract readonly memberIds: readonly NodeId[];
  /** All voters run. */
  abstract readonly isWhole: boolean;
  /** Entries that the leader has not committed. */
  abstract readonly openCount: number;

  abstract start(nodeId: NodeId): void;
  /** Depose a leader in the same turn. */
  abstract kill(node: BrokerNode): void;
  /**
   * The leader is lost before this returns its promise, which resolves when a node leads again.
   *
   * @param whose `all`: no node can lead for that long. `leader`: the others may elect one sooner
   */
  abstract depose(openEntries: OpenEntries, forMs: number, whose: 'leader' | 'all'): Promise<void>;
  /** Nothing commits for that long. */
  abstract stall(forMs: number): Promise<void>;
  /** @param lagging null: the follower that lagged catches up */
  abstract setLagging(lagging: BrokerGroup['lagging']): void;
  /** Resolves when the nodes that were started serve. */
  abstract recovered(): Promise<void>;
  abstract areApart(a: BrokerNode, b: BrokerNode): boolean;
  abstract adminTransportOf(node: BrokerNode): NetworkPorts['admin'];
  /** All nodes end for good. */
  abstract stop(): void;
  /** At the end of a run: derived state is a function of the log. */
  abstract check(): Promise<void>;

  /** Runs it when the new group has a leader and today's feature level. */
  whenReady(then: () => void): void {
    then();
  }

  /** Those of every node, unless its machine has others. */
  get settings(): Partial<BrokerValues> {
    const { autoCreateTopics, copy } = this.options;
    const { nameServer, settings } = this.cluster;
    return {
      namesrv: [nameServer.address],
      'auto-create-topics': autoCreateTopics,
      'transaction-check-interval-seconds': 10,
      // Any consumer with a backlog is far behind.
      'follower-read-bytes': copy === null ? 0 : 1,
      'leaderless-read-seconds': copy === null ? 0 : 20,
      'leader-spreading': 'off',
      'catalogue-silence-seconds': 40,
      ...settings,
    };
  }

  protected tellCommit(results: readonly string[]): void {
    for (const listener of [...this.cluster.onCommit]) listener(this, results);
  }
}
