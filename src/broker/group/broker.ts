/**
 * The broker of one replica: the services behind the requests, and what wakes them. Serves only while the
 * replica leads; whoever asks at another time gets LeadershipLost and belongs to the gateway.
 *
 * Invariant: nothing of one leadership reaches into the next. Claims, lanes and locks empty themselves
 * as their proposals end; what remains is reset here.
 */

import { FatalError } from '../../base/errors.ts';
import type { Clock } from '../../io/clock.ts';
import { parseHostAddress } from '../../protocol/message/host-address.ts';
import { BROKER_CALLS } from '../../protocol/requests/broker-requests.ts';
import type { Leadership, Replica } from '../../replica/replica.ts';
import type { CommittedEntry, RecordResult } from '../../store/state/derived-state.ts';
import type { BrokerRequest, BrokerResponse, LiveNode, RoomReport } from '../common/broker-api.ts';
import { type BrokerCounters, newBrokerCounters } from '../common/counters.ts';
import type { ForwardTransport } from '../common/forward-transport.ts';
import { LeadershipLost } from '../common/leadership-lost.ts';
import { MESSAGE_LIMITS, RETENTION } from '../common/limits.ts';
import { type Expander, ReadableBodies } from '../common/readable-bodies.ts';
import { type AccessGate, openGate } from '../front/access/access-gate.ts';
import { QuotaGate } from '../front/quotas/quota-gate.ts';
import { ConnectedConsumers } from '../front/sessions/connected-consumers.ts';
import { LiteLosses } from '../front/sessions/lite-losses.ts';
import { ProducerStreams } from '../front/sessions/producer-streams.ts';
import { ReplyTakers, replyHandlers } from '../front/sessions/reply-takers.ts';
import { ToldReceipts } from '../front/sessions/told-receipts.ts';
import { type ActivityOptions, activityHandlers } from './activity/handlers.ts';
import { storedVolumes } from './activity/stored-volumes.ts';
import { type IntegrityReport, nodeReport } from './admin/node-report.ts';
import { ClientTable } from './consume/clients.ts';
import { GroupOffsets } from './consume/group-offsets.ts';
import { consumeHandlers } from './consume/handlers.ts';
import { MessageLocks } from './consume/message-locks.ts';
import { Subscribers } from './consume/subscribers.ts';
import {
  type MixedSubscription,
  type SubscriptionEvent,
  Subscriptions,
} from './consume/subscriptions.ts';
import { DeadLetterMover } from './dead-letters/dead-letter-mover.ts';
import { DeadLetters } from './dead-letters/dead-letters.ts';
import { DELAY_LIMITS, type DelayLimits } from './holds/delivery-time.ts';
import { holdHandlers } from './holds/handlers.ts';
import { HoldCarrier } from './holds/hold-carrier.ts';
import { Holding } from './holds/holding.ts';
import { importHandlers } from './imports/handlers.ts';
import { Background } from './leader/background.ts';
import { freshAnswer } from './leader/fresh-answer.ts';
import { type AnyHandler, decided, type Handlers, type ServeContext } from './leader/handlers.ts';
import { LeaderTime } from './leader/leader-time.ts';
import { Proposer } from './leader/proposer.ts';
import { RoomGate } from './leader/room-gate.ts';
import { LiteTopics } from './lite/lite-topics.ts';
import { traceHandlers } from './message-trace/message-tracer.ts';
import { metadataHandlers } from './metadata/handlers.ts';
import { Metadata } from './metadata/metadata.ts';
import { AckMessage } from './pop/ack-message.ts';
import { ChangeInvisible } from './pop/change-invisible.ts';
import { InvisibilityRenewer } from './pop/invisibility-renewer.ts';
import { ReceiveMessage } from './pop/receive-message.ts';
import { Claims } from './produce/claims.ts';
import { produceHandlers } from './produce/handlers.ts';
import { QueueAppender } from './produce/queue-appender.ts';
import { SendDrafts } from './produce/send-drafts.ts';
import { SendMessage } from './produce/send-message.ts';
import { Pulling } from './pull/pulling.ts';
import { findHandlers } from './query/find-messages.ts';
import { LagWatch } from './query/lag-watch.ts';
import { withListedBodies } from './query/listed-bodies.ts';
import { withQuotas } from './quotas/handlers.ts';
import { Meters } from './quotas/meters.ts';
import { NOTHING_MAY_GO, Retention, type RetentionBounds } from './retention/retention.ts';
import type { RetentionLimits } from './retention/retention-decision.ts';
import { TopicPurger } from './retention/topic-purger.ts';
import { GroupNodes } from './transactions/group-nodes.ts';
import { transactionHandlers } from './transactions/handlers.ts';
import { TransactionChecker, type TransactionParked } from './transactions/transaction-checker.ts';
import {
  TRANSACTION_SETTINGS,
  type TransactionSettings,
} from './transactions/transaction-limits.ts';
import { accessHandlers } from './users/handlers.ts';

export interface BrokerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly autoCreateTopics: boolean;
  /** `ip:port` that the messages stored here carry. */
  readonly storeHost: string;
  /** Left out: everybody may do everything. */
  readonly access?: AccessGate;
  /** Left out: the disk is never full. */
  readonly diskRoom?: () => RoomReport;
  /** Left out: this node does not look after its log. */
  readonly integrity?: () => IntegrityReport;
  /** Left out: the defaults. */
  readonly retention?: RetentionLimits;
  /** Left out: nothing may go, whatever the limits say. */
  readonly retentionBounds?: RetentionBounds;
  /** How often the leader looks. */
  readonly retentionPeriodMs?: number;
  /** Left out: the default. */
  readonly bodySizeBytesMax?: number;
  /** Left out: the defaults. */
  readonly delays?: DelayLimits;
  /** Left out: the defaults. */
  readonly transactions?: TransactionSettings;
  /** To producers at other nodes, about their transactions. Left out: those at this node are asked. */
  readonly transport?: ForwardTransport;
  /** Left out: bodies are expanded on this thread. */
  readonly expander?: Expander;
  /** Files for a support bundle. Left out: none. */
  readonly diagnostics?: ActivityOptions['diagnostics'];
  /** Where clients can go in this group. Left out: nowhere. */
  readonly liveNodes?: () => readonly LiveNode[];
  /** Left out: nobody listens. */
  readonly onTransactionParked?: (parked: TransactionParked) => void;
  /** Left out: nobody listens. */
  readonly onSubscriptionEvent?: (event: SubscriptionEvent) => void;
}

export interface Broker {
  /**
   * @throws LeadershipLost when this node does not lead, or ceased to while it worked
   * @throws BrokerError for everything the caller can understand
   * @throws CorruptionError when a record could not be read
   */
  serve(request: BrokerRequest, context: ServeContext): Promise<BrokerResponse>;
  readonly counters: BrokerCounters;
  /** For administration, which compares it with the clocks of the other members. */
  readonly time: LeaderTime;
  /** How far the consumer groups are. */
  readonly lags: LagWatch;
  /** For endpoints to say which producers are connected. */
  readonly producers: ProducerStreams;
  /** For endpoints to say which consumers are connected. */
  readonly consumers: ConnectedConsumers;
  /** For endpoints to say which clients wait for replies. */
  readonly replyTakers: ReplyTakers;
  /** For the classic port to say which receipts it has given. */
  readonly told: ToldReceipts;
  /** For endpoints to say which consumers of lite topics are connected. */
  readonly liteLosses: LiteLosses;
  /** For endpoints to put in front of each client's requests. */
  readonly quotas: QuotaGate;
  /** For endpoints to expand what their clients cannot. */
  readonly bodies: ReadableBodies;
  /** Long polls that wait here. */
  readonly pollCount: number;
  /** While this node leads: groups whose members have different filters, and skip messages. */
  mixedSubscriptions(): readonly MixedSubscription[];
  /** Ends timers and polls; what is being proposed ends with the replica. Idempotent. */
  close(): void;
}

/** @throws FatalError when `storeHost` cannot be stored */
export function createBroker(options: BrokerOptions): Broker {
  if (parseHostAddress(options.storeHost) === null) {
    throw new FatalError(
      'badConfiguration',
      `The store host "${options.storeHost}" is not an IP address with a port, such as 10.0.0.9:8081`,
    );
  }
  return new LocalBroker(options);
}

class LocalBroker implements Broker {
  readonly counters = newBrokerCounters();
  readonly producers = new ProducerStreams();
  readonly consumers = new ConnectedConsumers();
  readonly replyTakers = new ReplyTakers();
  readonly liteLosses = new LiteLosses();
  readonly time: LeaderTime;
  readonly lags: LagWatch;
  readonly quotas: QuotaGate;
  readonly bodies: ReadableBodies;
  readonly told: ToldReceipts;
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #clients: ClientTable;
  readonly #subscriptions: Subscriptions;
  readonly #receive: ReceiveMessage;
  readonly #pulling: Pulling;
  readonly #keeper: InvisibilityRenewer;
  readonly #retention: Retention;
  readonly #lite: LiteTopics;
  readonly #holding: Holding;
  readonly #nodes: GroupNodes;
  readonly #checker: TransactionChecker;
  readonly #handlers: Handlers;
  #closed = false;

  constructor(options: BrokerOptions) {
    const { replica, clock } = options;
    [this.#replica, this.#clock] = [replica, clock];
    this.time = new LeaderTime(clock);
    const room = options.diskRoom ?? (() => null);
    const { state } = replica;
    this.lags = new LagWatch({ state, clock });
    this.quotas = new QuotaGate(new Meters(state), clock);
    this.bodies = new ReadableBodies(options.expander);
    const onEvent = options.onSubscriptionEvent ?? (() => undefined);
    this.#subscriptions = new Subscriptions({ clock, counters: this.counters, onEvent });
    const shared = this.#sharedParts(options, new RoomGate(room));
    this.#clients = shared.clients;
    this.#holding = new Holding(shared);
    this.#nodes = new GroupNodes(replica, options.transport ?? null);
    this.told = new ToldReceipts(this.#nodes, clock);
    this.#checker = new TransactionChecker({
      ...shared,
      producers: this.producers,
      nodes: this.#nodes,
      onTransactionParked: options.onTransactionParked ?? (() => undefined),
    });
    this.#lite = new LiteTopics({ ...shared, losses: this.liteLosses, nodes: this.#nodes });
    this.#pulling = new Pulling(shared);
    const { retries, turns } = this.#pulling;
    const own = { retries, turns, lite: this.#lite, deadLetterMover: new DeadLetterMover(shared) };
    const consuming = { ...shared, ...own };
    this.#receive = new ReceiveMessage(consuming);
    this.#keeper = new InvisibilityRenewer(consuming);
    const [carrier, purger] = [new HoldCarrier(shared), new TopicPurger(shared)];
    this.#retention = new Retention({ ...shared, carrier, purger, ...retentionOf(options) });
    const claims = new Claims();
    const send = new SendMessage(consuming, claims);
    const handlers = withQuotas(shared, {
      ...produceHandlers(send, new SendDrafts(consuming, claims), this.#lite),
      ...this.told.handlers(),
      ...holdHandlers(shared),
      ...transactionHandlers({ ...shared, producers: this.producers }),
      ...consumeHandlers({
        ...consuming,
        receiving: this.#receive,
        sendingBack: this.#pulling.sendingBack,
        acknowledging: new AckMessage(shared),
        hiding: new ChangeInvisible(consuming),
        deadLetters: new DeadLetters({ ...consuming, send }),
        renewer: this.#keeper,
      }),
      ...this.#pulling.handlers(),
      ...this.#monitoringHandlers(options),
      ...findHandlers(shared),
      ...traceHandlers(shared),
      ...importHandlers({ ...shared, offsets: new GroupOffsets(consuming) }),
      ...accessHandlers(shared, options.access ?? openGate(), replica.status().clusterId),
      ...replyHandlers({ ...shared, replyTakers: this.replyTakers, nodes: this.#nodes }),
      ...metadataHandlers(shared),
      ...purger.handlers(),
      status: decided(() => statusOf(replica, room(), options.integrity?.() ?? UNKNOWN_INTEGRITY)),
    });
    this.#handlers = withListedBodies(this.bodies, handlers);
    replica.onLeadership((leadership) => this.#onLeadership(leadership));
    replica.onApplied((entry, results) => this.#onApplied(entry, results));
    this.#onLeadership(replica.leadership());
  }

  /** What the services of one broker have in common. */
  #sharedParts(options: BrokerOptions, gate: RoomGate) {
    const { replica, clock, autoCreateTopics, storeHost } = options;
    const { state } = replica;
    const { time } = this;
    const proposer = new Proposer(replica);
    const appender = new QueueAppender(state, proposer, time);
    const metadata = new Metadata({ state, proposer, time, gate, autoCreateTopics });
    const locks = new MessageLocks();
    return {
      replica,
      state,
      clock,
      time,
      proposer,
      appender,
      metadata,
      gate,
      storeHost,
      locks,
      meters: this.quotas.meters,
      bodies: this.bodies,
      subscribers: new Subscribers({ state, clock, proposer, metadata, locks }),
      ...settingsOf(options),
      clients: new ClientTable(clock),
      background: new Background(),
      liveNodes: options.liveNodes ?? (() => []),
      counters: this.counters,
      subscriptions: this.#subscriptions,
      ...this.#consumerHooks(),
    };
  }

  #monitoringHandlers({ replica, clock, diagnostics = async () => [] }: BrokerOptions) {
    const { consumers, counters, lags } = this;
    const pollers = () => this.#receive.pollers.list();
    const sources = { consumers, counters, lags, pollers, diagnostics, nodes: this.#nodes };
    return { ...lags.handlers(), ...activityHandlers({ replica, clock, ...sources }) };
  }

  /** For services that are made before those that serve consumers. */
  #consumerHooks() {
    return {
      wake: (group: string, topic: string) => this.#receive.wake(group, topic),
      wakePulls: (topic: string) => this.#pulling.wakeTopic(topic),
      consumersOf: (group: string) => this.#consumersOf(group),
      passAll: (group: string, home: string) => this.#receive.passAll(group, home),
      wakeTopic: (topic: string) => this.#wakeTopic(topic),
      refusePolls: (topic: string) => this.#receive.refusePolls(topic),
    };
  }

  #wakeTopic(topic: string): void {
    this.#receive.wakeTopic(topic);
    this.#pulling.wakeTopic(topic);
  }

  #consumersOf(group: string): readonly string[] {
    return [...new Set([...this.#receive.clientsOf(group), ...this.#pulling.clientsOf(group)])];
  }

  get pollCount(): number {
    return this.#receive.pollCount + this.#pulling.waitingCount;
  }

  mixedSubscriptions(): readonly MixedSubscription[] {
    return this.#subscriptions.mixed();
  }

  async serve(request: BrokerRequest, context: ServeContext): Promise<BrokerResponse> {
    const handler: AnyHandler = this.#handlers[request.kind];
    const { answeredBy } = BROKER_CALLS.formOf(request);
    if (answeredBy === 'askedNode') return handler.answer(request, context);
    if (!this.time.isKnown && this.#replica.leadership() !== null) {
      await new Promise<void>((resolve) => this.time.whenKnown(resolve));
    }
    if (this.#closed || this.#replica.leadership() === null) throw new LeadershipLost();
    return freshAnswer(
      this.#replica,
      () => handler.answer(request, context),
      (made) => handler.isOnlyRead(made),
    );
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.lags.close();
    this.#keeper.stop();
    this.#retention.stop();
    this.#holding.stop();
    this.#checker.stop();
    this.#lite.stop();
    this.#nodes.close();
    this.#receive.failAll(new LeadershipLost());
    this.#pulling.failAll(new LeadershipLost());
  }

  #onLeadership(leadership: Leadership | null): void {
    if (this.#closed) return;
    this.#clients.reset();
    this.#subscriptions.reset();
    this.#pulling.reset();
    if (leadership !== null) {
      this.time.whenKnown(() => this.#startTimers(leadership));
      return;
    }
    this.#keeper.stop();
    this.#retention.stop();
    this.#holding.stop();
    this.#checker.stop();
    this.#lite.stop();
    // The gateway takes them to the next leader.
    this.#receive.failAll(new LeadershipLost());
    this.#pulling.failAll(new LeadershipLost());
  }

  #startTimers({ term }: Leadership): void {
    if (this.#closed || this.#replica.leadership()?.term !== term) return;
    this.#keeper.start();
    this.#retention.start();
    this.#holding.start();
    this.#checker.start();
    this.#lite.start();
  }

  #onApplied(_entry: CommittedEntry, results: readonly RecordResult[]): void {
    const nowMs = this.#clock.monotonicMs();
    const { traffic } = this.counters;
    const isLeading = this.#replica.leadership() !== null;
    for (const [topic, { messageCount, sizeBytes }] of storedVolumes(results)) {
      traffic.store(topic, messageCount, sizeBytes, nowMs);
      if (isLeading) traffic.recent.add({ kind: 'stored', topic }, messageCount, sizeBytes, nowMs);
      this.#receive.wakeTopic(topic);
      this.#pulling.onStored(topic);
    }
    this.#holding.onApplied(results);
  }
}

function settingsOf({ bodySizeBytesMax, delays, transactions }: BrokerOptions) {
  return {
    bodySizeBytesMax: bodySizeBytesMax ?? MESSAGE_LIMITS.bodySizeBytesMax,
    delays: delays ?? DELAY_LIMITS,
    transactions: transactions ?? TRANSACTION_SETTINGS,
  };
}

function retentionOf({ retention, retentionBounds, retentionPeriodMs }: BrokerOptions) {
  return {
    limits: retention ?? { ageMsMax: RETENTION.ageMsDefault, sizeBytesMax: null },
    bounds: retentionBounds ?? NOTHING_MAY_GO,
    periodMs: retentionPeriodMs ?? RETENTION.checkPeriodMs,
  };
}

function statusOf(...parts: Parameters<typeof nodeReport>) {
  return { kind: 'status', status: nodeReport(...parts) } as const;
}

const UNKNOWN_INTEGRITY: IntegrityReport = {
  scrub: null,
  checkpoints: { lastIndex: null, agreedIndex: null, divergence: null },
};
