/** The options of a broker, and the context and leader tasks that are made from them. */

import type { Clock } from '../../io/clock.ts';
import type { OwnSettings } from '../../protocol/cluster-settings.ts';
import type { KeyRing } from '../../protocol/security/key-ring.ts';
import type { Replica } from '../../replica/replica.ts';
import { awaitsRejoin } from '../../store/state/features/placement/histories.ts';
import type { LiveNode, RoomReport } from '../common/broker-api.ts';
import { type BrokerGroups, NO_BROKER_GROUPS } from '../common/broker-groups.ts';
import type { BrokerCounters } from '../common/counters.ts';
import type { ForwardTransport } from '../common/forward-transport.ts';
import type { AskFront } from '../common/front-requests.ts';
import { CONSUME_LIMITS } from '../common/limits/consume.ts';
import { RETENTION } from '../common/limits/retention.ts';
import { type Expander, ReadableBodies } from '../common/readable-bodies.ts';
import type { SurvivorPort } from './admin/fail-over/survivor.ts';
import { InitialSettings } from './admin/settings/initial-settings.ts';
import type { IntegrityReport } from './admin/view/node-report.ts';
import { ClientTable } from './core/consume/clients.ts';
import { LiveFilters } from './core/consume/live-filters.ts';
import { Subscribers } from './core/consume/subscribers.ts';
import { type SubscriptionEvent, Subscriptions } from './core/consume/subscriptions.ts';
import { Takeovers } from './core/consume/takeovers.ts';
import type { GroupContext, LeaderTask, WaitingConsumers } from './core/context.ts';
import { DiskSpaceGate } from './core/leader/disk-space-gate.ts';
import { GroupNodes } from './core/leader/group-nodes.ts';
import { LeaderTime } from './core/leader/leader-time.ts';
import { MessageLocks } from './core/leader/message-locks.ts';
import { PositionLanes } from './core/leader/position-lanes.ts';
import { Proposer } from './core/leader/proposer.ts';
import { QueueAppender } from './core/leader/queue-appender.ts';
import { QueueFence } from './core/leader/queue-fence.ts';
import { ENTRY_WORK_MAX } from './core/leader/stepwise-removal.ts';
import { limitsInForce } from './core/limits-in-force.ts';
import { Capacity, type CapacityRefusal } from './core/metadata/capacity.ts';
import { GroupUses } from './core/metadata/group-uses.ts';
import { Metadata } from './core/metadata/metadata.ts';
import { OrderElection } from './core/metadata/order-election.ts';
import { Settings } from './core/metadata/settings.ts';
import { StandbyLag } from './core/standby/standby-lag.ts';
import { DayReconciler } from './messaging/account/day-reconciler.ts';
import type { ActivitySources } from './messaging/activity/handlers.ts';
import { LostLetters } from './messaging/dead-letters/holding-letters.ts';
import type { DueHoldsTask } from './messaging/holds/due-holds-task.ts';
import { HoldCarrier } from './messaging/holds/hold-carrier.ts';
import type { LiteTopics } from './messaging/lite/lite-topics.ts';
import type { InvisibilityRenewer } from './messaging/pop/invisibility-renewer.ts';
import {
  NOTHING_MAY_GO,
  Retention,
  type RetentionBounds,
} from './messaging/retention/retention.ts';
import type { TopicPurger } from './messaging/retention/topic-purger.ts';
import {
  TransactionChecker,
  type TransactionParked,
} from './messaging/transactions/transaction-checker.ts';
import { TermRecorder } from './recovery/reconcile/term-history.ts';
import type { Surroundings } from './topology/catalogue/head.ts';

export interface BrokerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  /** This node's settings, which apply to the keys for which the cluster has recorded nothing. */
  readonly ownSettings: OwnSettings;
  /** This process has founded the group, and records its settings if it leads. Default: it has not. */
  readonly isFounder?: boolean;
  /** The `ip:port` written into stored messages. */
  readonly storeHost: string;
  readonly askFront: AskFront;
  /** Default: no broker group can be reached. */
  readonly brokerGroups?: () => BrokerGroups;
  /** The group's leader looks for the cluster's catalogue and copies it. Default: false. */
  readonly joinsCatalogue?: boolean;
  /** Default: the leader tells the other broker groups that it stays where it is. */
  readonly spreadsLeaders?: boolean;
  /** Seals the secrets of users and signs their tokens. Default: users cannot have secrets. */
  readonly keys?: KeyRing | null;
  /** How long users are served without word from the catalogue. Default: for ever. */
  readonly catalogueSilenceMsMax?: number;
  /** Default: the disk is never full. */
  readonly diskRoom?: () => RoomReport;
  /** Default: no scrub or checkpoint is reported. */
  readonly integrity?: () => IntegrityReport;
  /** Default: no segment may be removed, whatever the limits say. */
  readonly retentionBounds?: RetentionBounds;
  readonly retentionPeriodMs?: number;
  /** An override for simulations, which have few queues. */
  readonly retentionQueuesPerEntryMax?: number;
  readonly entryWorkMax?: number;
  readonly inFlightCountMax?: number;
  /** Reaches clients that are connected to other nodes. Default: only those at this node. */
  readonly transport?: ForwardTransport;
  /** Default: bodies are decompressed on this thread. */
  readonly expander?: Expander;
  /** Default: the node refuses to fail over. */
  readonly survivor?: SurvivorPort;
  /** Files for a support bundle. */
  readonly diagnostics?: ActivitySources['diagnostics'];
  /** The nodes of this broker group that accept clients. */
  readonly liveNodes?: () => readonly LiveNode[];
  readonly onCapacityRefusal?: (refusal: CapacityRefusal) => void;
  readonly onTransactionParked?: (parked: TransactionParked) => void;
  readonly onSubscriptionEvent?: (event: SubscriptionEvent) => void;
}

export function openContext(
  options: BrokerOptions,
  counters: BrokerCounters,
  waiting: WaitingConsumers,
): Surroundings {
  const { replica, clock } = options;
  const { state } = replica;
  const identity = replica.status();
  const own = { groupId: identity.groupId, awaitsRejoin: () => awaitsRejoin(state, identity) };
  const time = new LeaderTime(clock);
  const proposer = new Proposer(replica);
  const gate = new DiskSpaceGate(options.diskRoom ?? (() => null));
  const settings = new Settings(state, options.ownSettings, options.isFounder);
  const limits = limitsInForce(settings);
  const { onCapacityRefusal = () => undefined } = options;
  const capacity = new Capacity({ state, clock, ...limits, onRefusal: onCapacityRefusal });
  const uses = new GroupUses({ state, clock, time, proposer });
  const brokerGroups = options.brokerGroups ?? (() => NO_BROKER_GROUPS);
  const election = new OrderElection({ groupId: own.groupId, state, brokerGroups });
  const locks = new MessageLocks();
  const metadata = new Metadata({
    state,
    proposer,
    time,
    gate,
    capacity,
    uses,
    locks,
    settings,
    election,
  });
  const fence = new QueueFence({ state, proposer, ...own });
  return {
    replica,
    groupId: replica.status().groupId,
    state,
    entryWorkMax: options.entryWorkMax ?? ENTRY_WORK_MAX,
    inFlightCountMax: options.inFlightCountMax ?? CONSUME_LIMITS.inFlightCountMax,
    clock,
    time,
    proposer,
    appender: new QueueAppender(state, proposer, time, fence),
    fence,
    metadata,
    capacity,
    uses,
    gate,
    standbys: new StandbyLag({ replica, clock, time, proposer }),
    locks,
    positions: new PositionLanes(),
    subscribers: new Subscribers({ state, clock, time, proposer, metadata, locks }),
    ...openMembers(options, { counters, time, proposer, locks, brokerGroups }),
    nodes: new GroupNodes(replica, options.transport ?? null),
    askFront: options.askFront,
    awaitsRejoin: own.awaitsRejoin,
    brokerGroups,
    bodies: new ReadableBodies(options.expander),
    counters,
    liveNodes: options.liveNodes ?? (() => []),
    storeHost: options.storeHost,
    settings,
    ...limits,
    ...waiting,
  };
}

/** What the leader knows of the consumers and their filters. */
function openMembers(
  { clock, replica, onSubscriptionEvent: onEvent = () => undefined }: BrokerOptions,
  shared: Pick<GroupContext, 'counters' | 'time' | 'proposer' | 'locks' | 'brokerGroups'>,
) {
  const clients = new ClientTable(clock);
  const sources = { ...shared, clients, clock, state: replica.state };
  const filters = new LiveFilters(sources);
  const takeovers = new Takeovers({ ...sources, filters, groupId: replica.status().groupId });
  const subscriptions = new Subscriptions({ ...sources, filters, takeovers, onEvent });
  return { clients, filters, takeovers, subscriptions };
}

export function boundsOf({ retentionBounds }: BrokerOptions): RetentionBounds {
  return retentionBounds ?? NOTHING_MAY_GO;
}

function retentionOf(
  context: GroupContext,
  purger: TopicPurger,
  options: BrokerOptions,
): Retention {
  return new Retention(context, {
    carrier: new HoldCarrier(context),
    purger,
    bounds: boundsOf(options),
    periodMs: options.retentionPeriodMs ?? RETENTION.checkPeriodMs,
    queuesPerEntryMax: options.retentionQueuesPerEntryMax ?? RETENTION.queuesPerEntryMax,
  });
}

interface Services {
  readonly renewer: InvisibilityRenewer;
  readonly purger: TopicPurger;
  readonly holding: DueHoldsTask;
  readonly lite: LiteTopics;
}

/** The leader tasks that need no other broker group. */
export function ownTasks(
  context: GroupContext,
  options: BrokerOptions,
  { renewer, purger, holding, lite }: Services,
): readonly LeaderTask[] {
  return [
    new InitialSettings(context),
    context.standbys,
    context.takeovers,
    new TermRecorder(context),
    new DayReconciler(context),
    new LostLetters(context),
    renewer,
    retentionOf(context, purger, options),
    holding,
    new TransactionChecker(context, options.onTransactionParked ?? (() => undefined)),
    lite,
  ];
}
