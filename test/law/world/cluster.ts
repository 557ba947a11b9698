/** The broker groups of a run, their name server and the network between them. */
import type { NodeId } from '../../../src/base/units.ts';
import type { RetentionLimits } from '../../../src/broker/group/messaging/retention/retention-decision.ts';
import { itemOf } from '../../../src/broker/group/topology/catalogue/items.ts';
import { BrokerCallFailure } from '../../../src/client/broker-call-client.ts';
import { MqClient } from '../../../src/client/mq-client.ts';
import { NodeDirectory } from '../../../src/client/node-directory.ts';
import type { MqClientOptions } from '../../../src/client/routing-client.ts';
import type { Clock } from '../../../src/io/clock.ts';
import type { BrokerCall } from '../../../src/protocol/broker-api.ts';
import type { TopicPlacement } from '../../../src/protocol/requests/placement.ts';
import { catalogueHeadOf, itemKey } from '../../../src/store/state/features/catalogue/tables.ts';
import type { StackBugs } from '../../stack/stack-bugs.ts';
import type { BrokerGroup, BrokerGroupOptions } from './broker-group.ts';
import type { BrokerNode } from './broker-node.ts';
import { IdealGroup } from './ideal-group.ts';
import type { Link } from './link.ts';
import { Machine } from './machine.ts';
import { openNameServer, type RouteData, type SimulatedNameServer } from './name-server.ts';
import { CLUSTER_NAME, GROUP_NAMES, groupOfNode, nodeAt } from './names.ts';
import { RealGroup } from './real-group.ts';
import { Waits } from './waits.ts';

export type GroupLogs = Pick<BrokerGroupOptions, 'log' | 'copy'>;

export interface ClusterOptions extends Omit<BrokerGroupOptions, 'name' | keyof GroupLogs> {
  /** One entry for each broker group that the run may start. */
  readonly logs: readonly GroupLogs[];
  /** What an ideal log can grow to. A restore writes a segment of this size. */
  readonly logSizeBytesMax: number;
  /** If all nodes have registered by then, the broker groups find each other at their first look. */
  readonly listFromMs: number;
  /** The bugs that are planted in real replicas, if any. null: the groups have ideal logs. */
  readonly replicas: StackBugs | null;
}

/** Says whether a call from one broker group to another is lost on its way. */
export type Barrier = (from: string, to: string, call: BrokerCall) => boolean;

export interface Caller {
  /** Empty: an operator. */
  readonly brokerGroup: string;
  readonly clock: Clock;
  isAlive(): boolean;
  /** Runs before each call. */
  onCall?(call: BrokerCall): void;
}

/** The two endpoints of a node. The clock turns a deadline into the node's time. */
export type Server = Pick<BrokerNode, 'accept' | 'classic' | 'clock' | 'grpc' | 'nodeId' | 'port'>;

/** All that a client can reach. */
export interface Network {
  /** Left out: no request or answer of a client is ever held. */
  readonly waits?: Waits;
  classicRoute(topic: string): RouteData | null;
  /** What the DNS name of the gRPC endpoint resolves to at that host. */
  accessPointOf(host: string): readonly NodeId[];
  /** undefined: the node is down. */
  node(nodeId: NodeId): Server | undefined;
}

export class Cluster implements Network {
  readonly options: ClusterOptions;
  /** A restore of all broker groups gives it another. */
  name = CLUSTER_NAME;
  /** The broker group that had the catalogue first. */
  founder: string = GROUP_NAMES[0];
  /** The broker group that has the catalogue. */
  home = this.founder;
  /** Those that are ready and have not retired. */
  readonly groups: BrokerGroup[] = [];
  /** Also those that have retired or were stopped. */
  readonly everStarted: BrokerGroup[] = [];
  readonly nameServer: SimulatedNameServer;
  readonly waits = new Waits();
  /** In force for calls and for their answers. */
  readonly barriers = new Set<Barrier>();
  /** Told the kinds of the results of what a broker group has just committed, before its proposers are. */
  readonly onCommit = new Set<(group: BrokerGroup, results: readonly string[]) => void>();
  readonly retention: { -readonly [Key in keyof RetentionLimits]: RetentionLimits[Key] } = {
    ageMsMax: null,
    sizeBytesMax: null,
  };
  /** An operator records the limits of retention. Otherwise those above apply, whatever the cluster has recorded by itself. */
  recordsRetention = false;
  /** Each entry of an ideal log is a segment, so that retention finds something to remove in a small world. */
  hasTinySegments = false;
  /** Applies to every node from its next start on. */
  readonly settings: Machine['settings'] = {};
  /** Names the broker group that most faults hit, if there is one. */
  focus: () => string | undefined = () => undefined;
  readonly #machines = new Map<NodeId, Machine>();

  constructor(options: ClusterOptions) {
    this.options = options;
    this.nameServer = openNameServer(options.timeline, options.listFromMs);
  }

  get hasSeveral(): boolean {
    return this.options.logs.length > 1;
  }

  /** The names of the broker groups that the operator has started and not retired. */
  get names(): readonly string[] {
    return this.groups.map(({ options }) => options.name);
  }

  classicRoute(topic: string): RouteData | null {
    return this.nameServer.classicRoute(topic === CLUSTER_NAME ? this.name : topic);
  }

  /** The operator keeps the name at the nodes of a broker group that runs. */
  accessPointOf(host: string): readonly NodeId[] {
    const at = Number(host.split('.').at(-1));
    return this.groups[at % Math.min(this.groups.length, 2)]!.memberIds;
  }

  /** @returns null: the run has all its groups */
  add(): BrokerGroup | null {
    const at = this.everStarted.length;
    const [logs, name] = [this.options.logs[at], GROUP_NAMES[at]];
    if (logs === undefined || name === undefined) return null;
    const [options, { replicas }] = [{ ...this.options, ...logs, name }, this.options];
    const group =
      replicas === null ? new IdealGroup(this, options) : new RealGroup(this, options, replicas);
    group.whenReady(() => {
      this.groups.push(group);
      this.groups.sort((a, b) => a.options.name.localeCompare(b.options.name));
    });
    this.everStarted.push(group);
    return group;
  }

  /** It has retired or is lost: operators and faults leave it alone. */
  dismiss(group: BrokerGroup): void {
    this.groups.splice(this.groups.indexOf(group), 1);
  }

  /** Its nodes leave the name server and end. No fault of the group may be under way. */
  async stop(group: BrokerGroup): Promise<void> {
    const left = [...group.nodes.values()]
      .filter(({ isDead }) => !isDead)
      .map((node) => node.unregister());
    group.stop();
    await Promise.all(left);
  }

  /** Resolves when the groups that were added are ready. */
  async ready(): Promise<void> {
    await Promise.all(
      this.everStarted.map((group) => new Promise<void>((end) => group.whenReady(end))),
    );
  }

  /** Whether every broker group has the catalogue or a copy of it. */
  get hasCatalogue(): boolean {
    const phases = this.groups.map(
      ({ options }) => catalogueHeadOf(options.log.state.tables)?.phase,
    );
    return (
      phases.includes('home') && phases.every((phase) => phase === 'home' || phase === 'following')
    );
  }

  /** The first by name does not found the catalogue if the others have met before it was ready. */
  noteFounder(): void {
    for (const { log, name } of this.groups.map(({ options }) => options))
      if (catalogueHeadOf(log.state.tables)?.phase === 'home') this.founder = name;
    this.home = this.founder;
  }

  /** At the end of a run. */
  async check(): Promise<void> {
    await Promise.all(this.everStarted.map((group) => group.check()));
  }

  pick(): BrokerGroup {
    if (!this.hasSeveral) return this.groups[0]!;
    const [{ random }, focus] = [this.options, this.named(this.focus() ?? '')];
    return focus !== undefined && random.chance(3, 4) ? focus : random.pick(this.groups);
  }

  named(name: string): BrokerGroup | undefined {
    return this.groups.find((group) => group.options.name === name);
  }

  node(nodeId: NodeId): BrokerNode | undefined {
    const node = this.everStarted[GROUP_NAMES.indexOf(groupOfNode(nodeId))]?.nodes.get(nodeId);
    return node?.isDead === false ? node : undefined;
  }

  machine(nodeId: NodeId): Machine {
    const machine = this.#machines.get(nodeId) ?? new Machine(nodeId);
    this.#machines.set(nodeId, machine);
    return machine;
  }

  get #catalogue() {
    return this.everStarted.find(({ options }) => options.name === this.home)!.options.log.state;
  }

  /** What the catalogue says. */
  placementOf(topic: string): TopicPlacement | null {
    return this.#catalogue.layout(topic)?.placement ?? null;
  }

  /** Whether the catalogue has the topic. It lacks one that only clients have created. */
  isListed(topic: string): boolean {
    return itemOf(this.#catalogue, itemKey('topic', topic)).id > 0;
  }

  /** The production client that nodes and the command line call broker groups with. */
  client(caller: Caller, timeoutMs: number): MqClient {
    const { clock } = caller;
    const directory = new NodeDirectory({ nameServers: [this.nameServer], endpoints: [], clock });
    const connect = (address: string) => this.connect(caller, nodeAt(address));
    return new MqClient({ directory, connect, clock, timeoutMs });
  }

  connect(caller: Caller, nodeId: NodeId): ReturnType<MqClientOptions['connect']> {
    const [from, to] = [caller.brokerGroup, groupOfNode(nodeId)];
    const isLost = (call: BrokerCall) => [...this.barriers].some((each) => each(from, to, call));
    let link: Link | null = null;
    return {
      call: async (call, signal) => {
        const { clock } = caller;
        const untilMs = clock.monotonicMs() + call.remainingMs;
        const peer = this.node(nodeId);
        caller.onCall?.(call);
        if (peer !== undefined && caller.isAlive() && !signal.aborted && !isLost(call)) {
          link = link?.isCut === false ? link : peer.accept();
          const reply = await peer.call(link, call, signal);
          if (reply !== null && caller.isAlive() && !isLost(call)) return reply;
        }
        // The timers of a dead caller never fire.
        const silentMs = isLost(call) ? untilMs - clock.monotonicMs() : 0;
        if (!signal.aborted) await new Promise<void>((end) => clock.setTimer(silentMs, end));
        throw new BrokerCallFailure('unreachable', 'the connection broke');
      },
      close: () => link?.cut(),
    };
  }
}
