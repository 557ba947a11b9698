/**
 * The broker of one replica: wires the services behind the requests to one GroupContext, and runs the leader tasks. It
 * serves while the replica leads. At other times all but some reads (follower/) fail with LeadershipLost, and the
 * gateway forwards them.
 *
 * Invariant: no state of one leadership reaches into the next. Claims, queues and locks empty themselves as their
 * proposals end; the rest is reset here.
 */

import { FatalError } from '../../base/errors.ts';
import type { Clock } from '../../io/clock.ts';
import { type Capacities, DEFAULT_CAPACITIES } from '../../protocol/capacity.ts';
import { parseHostAddress } from '../../protocol/message/host-address.ts';
import { allowsFollower, BROKER_CALLS } from '../../protocol/requests/broker-requests.ts';
import type { StandbyReport } from '../../protocol/requests/standby.ts';
import type { ClusterKeys } from '../../protocol/security/signature.ts';
import type { Leadership, Replica } from '../../replica/replica.ts';
import type { CommittedEntry, RecordResult } from '../../store/state/derived-state.ts';
import { awaitsRejoin } from '../../store/state/features/placement/histories.ts';
import type {
  BrokerRequest,
  BrokerResponse,
  LiveNode,
  RoomReport,
  TopicDescription,
} from '../common/broker-api.ts';
import { type BrokerGroups, NO_BROKER_GROUPS } from '../common/broker-groups.ts';
import { type BrokerCounters, newBrokerCounters } from '../common/counters.ts';
import type { ForwardTransport } from '../common/forward-transport.ts';
import type { AskFront } from '../common/front-requests.ts';
import { LeadershipLost } from '../common/leadership-lost.ts';
import { MESSAGE_LIMITS, RETENTION } from '../common/limits.ts';
import { Meters } from '../common/quota-meters.ts';
import { type Expander, ReadableBodies } from '../common/readable-bodies.ts';
import { accountHandlers } from './account/handlers.ts';
import { type ActivitySources, activityHandlers } from './activity/handlers.ts';
import { spreadHandlers } from './admin/spread/leader-standing.ts';
import { type IntegrityReport, nodeReport } from './admin/view/node-report.ts';
import { Catalogue } from './catalogue/catalogue.ts';
import { Changes } from './catalogue/changes.ts';
import type { Surroundings } from './catalogue/head.ts';
import { ClientTable } from './consume/clients.ts';
import { Subscribers } from './consume/subscribers.ts';
import {
  type MixedSubscription,
  type SubscriptionEvent,
  Subscriptions,
} from './consume/subscriptions.ts';
import type {
  FollowerReadSettings,
  GroupContext,
  LeaderTask,
  WaitingConsumers,
} from './context.ts';
import { DeadLetterMover } from './dead-letters/dead-letter-mover.ts';
import { DeadLetters } from './dead-letters/dead-letters.ts';
import { failOverHandlers } from './fail-over/handlers.ts';
import type { SurvivorPort } from './fail-over/survivor.ts';
import { FollowerReads } from './follower/follower-reads.ts';
import { HoldCarrier } from './holds/hold-carrier.ts';
import { Holding } from './holds/holding.ts';
import { inboundHandlers } from './holds/inbound.ts';
import { holdHandlers } from './holds/recall-message.ts';
import { importHandlers } from './imports/handlers.ts';
import { freshAnswer } from './leader/fresh-answer.ts';
import { frontHandlers } from './leader/front-handlers.ts';
import { GroupNodes } from './leader/group-nodes.ts';
import { type AnyHandler, decided, type Handlers, type ServeContext } from './leader/handlers.ts';
import { LeaderTime } from './leader/leader-time.ts';
import { MessageLocks } from './leader/message-locks.ts';
import { Proposer } from './leader/proposer.ts';
import { QueueAppender } from './leader/queue-appender.ts';
import { QueueFence } from './leader/queue-fence.ts';
import { RoomGate } from './leader/room-gate.ts';
import { LiteTopics } from './lite/lite-topics.ts';
import { metadataHandlers, withGroupUses } from './management/handlers.ts';
import { describeIfKnown, Topics } from './management/topics.ts';
import { traceHandlers } from './message-trace/message-tracer.ts';
import { DELAY_LIMITS, type DelayLimits } from './messages/delivery-time.ts';
import { TRANSACTION_SETTINGS, type TransactionSettings } from './messages/transaction-limits.ts';
import { Capacity, type CapacityRefusal } from './metadata/capacity.ts';
import { GroupUses } from './metadata/group-uses.ts';
import { KeepDefault } from './metadata/keep-default.ts';
import { Metadata } from './metadata/metadata.ts';
import { Moves } from './moves/moves.ts';
import { consumeHandlers } from './pop/handlers.ts';
import { InvisibilityRenewer } from './pop/invisibility-renewer.ts';
import { ReceiveMessage } from './pop/receive-message.ts';
import { produceHandlers } from './produce/handlers.ts';
import { SendMessage } from './produce/send-message.ts';
import { Pulling } from './pull/pulling.ts';
import { findHandlers } from './query/find-messages.ts';
import { LagWatch } from './query/lag-watch.ts';
import { withListedBodies } from './query/listed-bodies.ts';
import { storedVolumes } from './query/stored-volumes.ts';
import { withQuotas } from './quotas/handlers.ts';
import { reconcileHandlers } from './reconcile/handlers.ts';
import { TermRecorder } from './reconcile/term-history.ts';
import { rejoinHandlers } from './rejoin/handlers.ts';
import { Rejoin } from './rejoin/rejoin.ts';
import { RetentionOutlook } from './retention/outlook.ts';
import { NOTHING_MAY_GO, Retention, type RetentionBounds } from './retention/retention.ts';
import type { RetentionLimits } from './retention/retention-decision.ts';
import { TopicPurger } from './retention/topic-purger.ts';
import { spanHandlers } from './spans/handlers.ts';
import { SubscriptionTeller } from './spans/subscription-teller.ts';
import { StandbyLag } from './standby/standby-lag.ts';
import { transactionHandlers } from './transactions/handlers.ts';
import { TransactionChecker, type TransactionParked } from './transactions/transaction-checker.ts';
import { accessHandlers } from './users/handlers.ts';

/** In the losses of a topic whose deletion this broker group has copied. The catalogue's group records who asked. */
const CATALOGUE_ACTOR = 'catalogue';

export interface BrokerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly autoCreateTopics: boolean;
  /** The `ip:port` written into stored messages. */
  readonly storeHost: string;
  readonly askFront: AskFront;
  /** Default: no broker group can be reached. */
  readonly brokerGroups?: () => BrokerGroups;
  /** Its leader looks for the cluster's catalogue and copies it. Default: it does not. */
  readonly joinsCatalogue?: boolean;
  /** Default: the leader tells the other broker groups that it stays where it is. */
  readonly spreadsLeaders?: boolean;
  /** Seals the secrets of users and signs their tokens. Default: users cannot have secrets. */
  readonly keys?: ClusterKeys | null;
  /** Default: the disk is never full. */
  readonly diskRoom?: () => RoomReport;
  /** Default: no scrub or checkpoint is reported. */
  readonly integrity?: () => IntegrityReport;
  readonly retention?: RetentionLimits;
  /** For new topics. Default: as the log says. */
  readonly keepsUnconsumed?: boolean | null;
  /** Default: no segment may be removed, whatever the limits say. */
  readonly retentionBounds?: RetentionBounds;
  readonly retentionPeriodMs?: number;
  /** For simulations, which have few queues. */
  readonly retentionQueuesPerEntryMax?: number;
  readonly bodySizeBytesMax?: number;
  readonly capacities?: Capacities;
  readonly delays?: DelayLimits;
  readonly transactions?: TransactionSettings;
  /** Default: no consumer is sent to a follower, and no read is served without a leader. */
  readonly followerReads?: FollowerReadSettings;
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

/** @throws FatalError when `storeHost` cannot be stored */
export function createBroker(options: BrokerOptions): Broker {
  if (parseHostAddress(options.storeHost) === null) {
    throw new FatalError(
      'badConfiguration',
      `The store host "${options.storeHost}" is not an IP address with a port, such as 10.0.0.9:8081`,
    );
  }
  return new Broker(options);
}

export class Broker {
  readonly counters = newBrokerCounters();
  /** Administration compares it with the clocks of the other members. */
  readonly time: LeaderTime;
  readonly lags: LagWatch;
  readonly outlook: RetentionOutlook;
  readonly capacity: Capacity;
  readonly catalogue: Pick<Catalogue, 'health'>;
  /** These count rates. The front counts connections. */
  readonly meters: Meters;
  readonly bodies: ReadableBodies;
  readonly #context: GroupContext;
  readonly #receive: ReceiveMessage;
  readonly #pulling: Pulling;
  readonly #followerReads: FollowerReads;
  readonly #holding: Holding;
  readonly #tasks: readonly LeaderTask[];
  readonly #handlers: Handlers;
  readonly #changes: Changes;
  #closed = false;

  constructor(options: BrokerOptions) {
    const surroundings = openContext(options, this.counters, this.#waitingConsumers());
    const catalogue = new Catalogue(surroundings, {
      sealKey: options.keys?.seal ?? null,
      deleteTopic: (topic) => new Topics(context).delete(topic, CATALOGUE_ACTOR),
    });
    const context: GroupContext = { ...surroundings, catalogue };
    this.#context = context;
    this.catalogue = catalogue;
    this.time = context.time;
    this.lags = new LagWatch(context);
    this.outlook = new RetentionOutlook(context, retentionLimitsOf(options));
    this.capacity = context.capacity;
    this.meters = new Meters(context.state);
    this.bodies = context.bodies;
    this.#holding = new Holding(context);
    const lite = new LiteTopics(context);
    const pulling = new Pulling(context, this.meters);
    this.#pulling = pulling;
    this.#followerReads = new FollowerReads(context, pulling);
    const { retries, turns } = pulling;
    const deadLetterMover = new DeadLetterMover(context);
    const receiving = new ReceiveMessage(context, { turns, retries, lite, deadLetterMover });
    this.#receive = receiving;
    const renewer = new InvisibilityRenewer(context, deadLetterMover);
    const purger = new TopicPurger(context);
    const moves = new Moves(context);
    this.#tasks = [
      context.standbys,
      new TermRecorder(context),
      renewer,
      retentionOf(context, purger, options),
      this.#holding,
      new TransactionChecker(context, options.onTransactionParked ?? (() => undefined)),
      lite,
      ...(options.joinsCatalogue
        ? [catalogue, ...moves.tasks, new SubscriptionTeller(context)]
        : []),
    ];

    const sending = { ...context, lite, meters: this.meters };
    const send = new SendMessage(sending);
    const deadLetters = new DeadLetters(context, send, turns);
    const handlers = withQuotas(sending, {
      ...produceHandlers(context, send),
      ...lite.handlers(),
      ...frontHandlers(context.askFront),
      ...holdHandlers(context),
      ...inboundHandlers(context),
      ...transactionHandlers(context),
      ...consumeHandlers(context, { receiving, deadLetterMover, deadLetters, renewer }),
      ...spanHandlers(context, pulling),
      ...pulling.handlers(),
      ...this.#followerReads.handlers(),
      ...this.#monitoringHandlers(options),
      ...findHandlers(context),
      ...rejoinHandlers(context),
      ...failOverHandlers(context, options.survivor),
      ...traceHandlers(context),
      ...importHandlers(context, pulling.offsets),
      ...reconcileHandlers(context, lite),
      ...accessHandlers(context, options.keys ?? null),
      ...metadataHandlers(context),
      ...purger.handlers(),
      ...catalogue.handlers(),
      ...moves.handlers(),
      ...spreadHandlers(context, options.spreadsLeaders === true),
    });
    this.#handlers = withListedBodies(this.bodies, withGroupUses(context, handlers));
    this.#changes = new Changes(context, catalogue, this.#handlers);
    this.#follow(options.replica);
  }

  #follow(replica: Replica): void {
    replica.onLeadership((leadership) => this.#onLeadership(leadership));
    replica.onApplied((entry, results) => this.#onApplied(entry, results));
    this.#onLeadership(replica.leadership());
  }

  /** @returns the report for the operator @throws BrokerError, LeadershipLost */
  rejoin(): Promise<string> {
    return new Rejoin(this.#context).run();
  }

  #monitoringHandlers({
    replica,
    diskRoom,
    integrity,
    diagnostics = async () => [],
  }: BrokerOptions) {
    const { lags } = this;
    const pollers = () => this.#receive.pollers.list();
    const report = () =>
      nodeReport(replica, diskRoom?.() ?? null, integrity?.(), this.standbyReport());
    return {
      ...lags.handlers(),
      ...accountHandlers(this.#context),
      ...this.outlook.handlers(),
      ...activityHandlers(this.#context, { lags, pollers, diagnostics }),
      status: decided(() => ({ kind: 'status', status: report() }) as const),
    };
  }

  /** Bound late: the context exists before the services that serve consumers. */
  #waitingConsumers(): WaitingConsumers {
    return {
      wake: (group, topic) => this.#receive.wake(group, topic),
      wakePulls: (topic) => this.#pulling.wakeTopic(topic),
      wakeTopic: (topic) => {
        this.#receive.wakeTopic(topic);
        this.#pulling.wakeTopic(topic);
      },
      refusePolls: (topic) => this.#receive.refusePolls(topic),
      passAll: (group, home) => this.#receive.passAll(group, home),
      consumersOf: (group) => [
        ...new Set([...this.#receive.clientsOf(group), ...this.#pulling.clientsOf(group)]),
      ],
    };
  }

  /** Long polls that wait here. */
  get pollCount(): number {
    return this.#receive.pollCount + this.#pulling.waitingCount;
  }

  /** Consumer groups whose members have different filters and so skip messages. Known only to the leader. */
  mixedSubscriptions(): readonly MixedSubscription[] {
    return this.#context.subscriptions.mixed();
  }

  /** null: this node does not lead, or the group has no standby. */
  standbyReport(): StandbyReport | null {
    return this.#context.standbys.report();
  }

  describeTopic(topic: string): TopicDescription | null {
    return describeIfKnown(this.#context, topic);
  }

  /**
   * @throws LeadershipLost when this node does not lead, or lost leadership meanwhile
   * @throws BrokerError for every refusal that the caller can act on
   * @throws CorruptionError when a record could not be read
   */
  async serve(request: BrokerRequest, context: ServeContext): Promise<BrokerResponse> {
    const handler: AnyHandler = this.#handlers[request.kind];
    const { answeredBy } = BROKER_CALLS.formOf(request);
    if (answeredBy === 'askedNode') return handler.answer(request, context);
    if (this.#context.replica.leadership() === null && !this.#closed && allowsFollower(request)) {
      const here = () => handler.answer(request, context);
      const answer = await this.#followerReads.answer(request, here, context.signal);
      if (answer === null) throw new LeadershipLost();
      return answer;
    }
    if (!this.time.isKnown && this.#context.replica.leadership() !== null) {
      await new Promise<void>((resolve) => this.time.whenKnown(resolve));
    }
    if (this.#closed || this.#context.replica.leadership() === null) throw new LeadershipLost();
    return freshAnswer(
      this.#context.replica,
      () => this.#changes.answer(request, context),
      (made) => handler.isOnlyRead(made),
    );
  }

  /** Ends timers and polls; pending proposals end with the replica. Idempotent. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.lags.close();
    this.outlook.close();
    this.#followerReads.close();
    this.#context.nodes.close();
    this.#stopLeading();
  }

  #onLeadership(leadership: Leadership | null): void {
    if (this.#closed) return;
    this.#context.clients.reset();
    this.#context.uses.reset();
    this.#context.subscriptions.reset();
    this.#pulling.reset();
    if (leadership === null) this.#stopLeading();
    else this.time.whenKnown(() => this.#startLeading(leadership));
  }

  #startLeading({ term }: Leadership): void {
    if (this.#closed || this.#context.replica.leadership()?.term !== term) return;
    for (const task of this.#tasks) task.start();
  }

  #stopLeading(): void {
    for (const task of this.#tasks) task.stop();
    // The gateway takes them to the next leader.
    this.#receive.failAll(new LeadershipLost());
    this.#pulling.failAll(new LeadershipLost());
  }

  #onApplied(_entry: CommittedEntry, results: readonly RecordResult[]): void {
    const nowMs = this.#context.clock.monotonicMs();
    const { traffic } = this.counters;
    const isLeading = this.#context.replica.leadership() !== null;
    for (const [topic, { messageCount, sizeBytes }] of storedVolumes(results)) {
      traffic.store(topic, messageCount, sizeBytes, nowMs);
      if (isLeading) traffic.recent.add({ kind: 'stored', topic }, messageCount, sizeBytes, nowMs);
      this.#receive.wakeTopic(topic);
      this.#pulling.onStored(topic);
    }
    this.#holding.onApplied(results);
  }
}

function openContext(
  options: BrokerOptions,
  counters: BrokerCounters,
  waiting: WaitingConsumers,
): Surroundings {
  const { replica, clock, autoCreateTopics } = options;
  const { state } = replica;
  const identity = replica.status();
  const own = { groupId: identity.groupId, awaitsRejoin: () => awaitsRejoin(state, identity) };
  const time = new LeaderTime(clock);
  const proposer = new Proposer(replica);
  const gate = new RoomGate(options.diskRoom ?? (() => null));
  const { capacities = DEFAULT_CAPACITIES, onCapacityRefusal = () => undefined } = options;
  const capacity = new Capacity({ state, clock, capacities, onRefusal: onCapacityRefusal });
  const uses = new GroupUses({ state, clock, time, proposer });
  const creating = {
    autoCreateTopics,
    keepDefault: new KeepDefault(state, options.keepsUnconsumed ?? null),
  };
  const metadata = new Metadata({ state, proposer, time, gate, capacity, uses, ...creating });
  const locks = new MessageLocks();
  const fence = new QueueFence({ state, proposer, ...own });
  const onEvent = options.onSubscriptionEvent ?? (() => undefined);
  return {
    replica,
    groupId: replica.status().groupId,
    state,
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
    clients: new ClientTable(clock),
    subscribers: new Subscribers({ state, clock, time, proposer, metadata, locks }),
    subscriptions: new Subscriptions({ clock, counters, onEvent }),
    nodes: new GroupNodes(replica, options.transport ?? null),
    askFront: options.askFront,
    awaitsRejoin: own.awaitsRejoin,
    brokerGroups: options.brokerGroups ?? (() => NO_BROKER_GROUPS),
    bodies: new ReadableBodies(options.expander),
    counters,
    liveNodes: options.liveNodes ?? (() => []),
    storeHost: options.storeHost,
    bodySizeBytesMax: options.bodySizeBytesMax ?? MESSAGE_LIMITS.bodySizeBytesMax,
    delays: options.delays ?? DELAY_LIMITS,
    transactions: options.transactions ?? TRANSACTION_SETTINGS,
    followerReads: options.followerReads ?? { behindBytesMin: null, unconfirmedMsMax: 0 },
    ...waiting,
  };
}

function retentionLimitsOf({ retention, retentionBounds }: BrokerOptions) {
  return {
    limits: retention ?? { ageMsMax: RETENTION.ageMsDefault, sizeBytesMax: null },
    bounds: retentionBounds ?? NOTHING_MAY_GO,
  };
}

function retentionOf(
  context: GroupContext,
  purger: TopicPurger,
  options: BrokerOptions,
): Retention {
  return new Retention(context, {
    carrier: new HoldCarrier(context),
    purger,
    ...retentionLimitsOf(options),
    periodMs: options.retentionPeriodMs ?? RETENTION.checkPeriodMs,
    queuesPerEntryMax: options.retentionQueuesPerEntryMax ?? RETENTION.queuesPerEntryMax,
  });
}
