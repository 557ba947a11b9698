/**
 * The broker of one replica: wires the services behind the requests to one GroupContext, and runs the leader tasks. It
 * serves while the replica leads. At other times all but some reads (follower/) fail with LeadershipLost, and the
 * gateway forwards them.
 *
 * Invariant: no state of one leadership reaches into the next. Claims, queues and locks empty themselves as their
 * proposals end; the rest is reset here.
 */

import { FatalError } from '../../base/errors.ts';
import { parseHostAddress } from '../../protocol/message/host-address.ts';
import { allowsFollower, BROKER_CALLS } from '../../protocol/requests/broker-requests.ts';
import type { StandbyReport } from '../../protocol/requests/standby.ts';
import type { Leadership, Replica } from '../../replica/replica.ts';
import type { CommittedEntry, RecordResult } from '../../store/state/derived-state.ts';
import type { BrokerRequest, BrokerResponse, TopicDescription } from '../common/broker-api.ts';
import { newBrokerCounters } from '../common/counters.ts';
import { LeadershipLost } from '../common/leadership-lost.ts';
import { Meters } from '../common/quota-meters.ts';
import type { ReadableBodies } from '../common/readable-bodies.ts';
import { accountHandlers } from './account/handlers.ts';
import { activityHandlers } from './activity/handlers.ts';
import { TrafficHistory } from './activity/traffic-history.ts';
import { spreadHandlers } from './admin/spread/leader-standing.ts';
import { nodeReport } from './admin/view/node-report.ts';
import { ArchiveReconciler } from './archive/archive-reconciler.ts';
import { type BrokerOptions, boundsOf, openContext, ownTasks } from './broker-setup.ts';
import { Catalogue } from './catalogue/catalogue.ts';
import { Changes } from './catalogue/changes.ts';
import type { MixedSubscription } from './consume/subscriptions.ts';
import type { GroupContext, LeaderTask, WaitingConsumers } from './context.ts';
import { DeadLetterMover } from './dead-letters/dead-letter-mover.ts';
import { DeadLetters } from './dead-letters/dead-letters.ts';
import { exportHandlers } from './exports/handlers.ts';
import { failOverHandlers } from './fail-over/handlers.ts';
import { AccessFreshness } from './follower/access-freshness.ts';
import { FollowerReads } from './follower/follower-reads.ts';
import { DueHoldsTask } from './holds/due-holds-task.ts';
import { inboundHandlers } from './holds/inbound.ts';
import { holdHandlers } from './holds/recall-message.ts';
import { importHandlers } from './imports/handlers.ts';
import { storeAsOriginal } from './imports/imported-retry.ts';
import { freshAnswer } from './leader/fresh-answer.ts';
import { frontHandlers } from './leader/front-handlers.ts';
import { type AnyHandler, decided, type Handlers, type ServeContext } from './leader/handlers.ts';
import type { LeaderTime } from './leader/leader-time.ts';
import { LiteTopics } from './lite/lite-topics.ts';
import { Declarations } from './lost/declarations.ts';
import { metadataHandlers, withGroupUses } from './management/handlers.ts';
import { describeIfKnown, Topics } from './management/topics.ts';
import { traceHandlers } from './message-trace/message-tracer.ts';
import type { Capacity } from './metadata/capacity.ts';
import type { Settings } from './metadata/settings.ts';
import { Moves } from './moves/moves.ts';
import { KeyRegister } from './once/key-register.ts';
import { consumeHandlers } from './pop/handlers.ts';
import { InvisibilityRenewer } from './pop/invisibility-renewer.ts';
import { ReceiveMessage } from './pop/receive-message.ts';
import { produceHandlers } from './produce/handlers.ts';
import { SendMessage } from './produce/send-message.ts';
import type { SharedClientId } from './pull/group-members.ts';
import { Pulling } from './pull/pulling.ts';
import { putBackHandlers } from './put-back/handlers.ts';
import { PutBack } from './put-back/put-back.ts';
import { findHandlers } from './query/find-messages.ts';
import { LagWatch } from './query/lag-watch.ts';
import { withListedBodies } from './query/listed-bodies.ts';
import { storedVolumes } from './query/stored-volumes.ts';
import { withQuotas } from './quotas/handlers.ts';
import { reconcileHandlers } from './reconcile/handlers.ts';
import { rejoinHandlers } from './rejoin/handlers.ts';
import { Rejoin } from './rejoin/rejoin.ts';
import { RetentionOutlook } from './retention/outlook.ts';
import { TopicPurger } from './retention/topic-purger.ts';
import { settingHandlers } from './settings/handlers.ts';
import { spanHandlers } from './spans/handlers.ts';
import { SubscriptionSync } from './spans/subscription-sync.ts';
import { transactionHandlers } from './transactions/handlers.ts';
import { accessHandlers } from './users/handlers.ts';

export type { BrokerOptions };

/** The actor in the losses of a topic whose deletion was copied from the catalogue. The catalogue's group records who asked. */
const CATALOGUE_ACTOR = 'catalogue';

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

function freshnessOf(context: GroupContext, catalogue: Catalogue, options: BrokerOptions) {
  const { catalogueSilenceMsMax = Number.POSITIVE_INFINITY, keys = null } = options;
  const catalogueCopiedAtMs = () => catalogue.copiedAtMs;
  const hasKey = keys !== null;
  const copyCatalogue = () => catalogue.copy.catchUp();
  return new AccessFreshness(context, {
    hasKey,
    catalogueSilenceMsMax,
    catalogueCopiedAtMs,
    copyCatalogue,
  });
}

export class Broker {
  readonly counters = newBrokerCounters();
  /** Administration compares this time with the clocks of the other members. */
  readonly time: LeaderTime;
  readonly lags: LagWatch;
  readonly history: TrafficHistory;
  readonly outlook: RetentionOutlook;
  readonly capacity: Capacity;
  readonly catalogue: Pick<Catalogue, 'health'>;
  /** These meters count rates. The front counts connections. */
  readonly meters: Meters;
  readonly bodies: ReadableBodies;
  readonly freshness: AccessFreshness;
  readonly #context: GroupContext;
  readonly #receive: ReceiveMessage;
  readonly #pulling: Pulling;
  readonly #followerReads: FollowerReads;
  readonly archive: ArchiveReconciler;
  readonly #holding: DueHoldsTask;
  readonly #tasks: readonly LeaderTask[];
  readonly #handlers: Handlers;
  readonly #changes: Changes;
  readonly #pollers = () => this.#receive.pollers.list();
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
    this.history = new TrafficHistory(context, this.lags);
    this.outlook = new RetentionOutlook(context, boundsOf(options), this.#pollers);
    this.archive = new ArchiveReconciler(context);
    this.capacity = context.capacity;
    this.meters = new Meters(context.state);
    this.bodies = context.bodies;
    this.#holding = new DueHoldsTask(context);
    const lite = new LiteTopics(context);
    const putBack = new PutBack(context, lite, new KeyRegister(context));
    const pulling = new Pulling(context, this.meters, storeAsOriginal.bind(null, context, putBack));
    this.#pulling = pulling;
    this.freshness = freshnessOf(context, catalogue, options);
    this.#followerReads = new FollowerReads(context, pulling, this.freshness);
    const { retries, turns } = pulling;
    const deadLetterMover = new DeadLetterMover(context);
    const receiving = new ReceiveMessage(context, { turns, retries, lite, deadLetterMover });
    this.#receive = receiving;
    const renewer = new InvisibilityRenewer(context, deadLetterMover, receiving.suspects);
    const [purger, moves] = [new TopicPurger(context), new Moves(context)];
    const lost = new Declarations(context, () => moves.wake());
    const own = ownTasks(context, options, { renewer, purger, holding: this.#holding, lite });
    const ofCatalogue = options.joinsCatalogue
      ? [catalogue, ...moves.tasks, ...lost.tasks, new SubscriptionSync(context)]
      : [];
    this.#tasks = [...own, retries, this.archive, ...ofCatalogue];

    const sending = { ...context, lite, meters: this.meters, keys: putBack.keys };
    const deadLetters = new DeadLetters(context, putBack, turns);
    const handlers = withQuotas(sending, {
      ...produceHandlers(context, new SendMessage(sending)),
      ...lite.handlers(),
      ...frontHandlers(context.askFront),
      ...holdHandlers(context),
      ...inboundHandlers(context, putBack.keys),
      ...transactionHandlers(context),
      ...consumeHandlers(context, { receiving, deadLetterMover, deadLetters, renewer }),
      ...spanHandlers(context, pulling),
      ...pulling.handlers(),
      ...pulling.retryHandlers(),
      ...this.#followerReads.handlers(),
      ...this.#monitoringHandlers(options),
      ...findHandlers(context),
      ...rejoinHandlers(context),
      ...failOverHandlers(context, options.survivor),
      ...traceHandlers(context),
      ...importHandlers(context, putBack, pulling.offsets),
      ...reconcileHandlers(context, putBack),
      ...putBackHandlers(context, putBack),
      ...accessHandlers(context, options.keys ?? null),
      ...metadataHandlers(context),
      ...purger.handlers(),
      ...catalogue.handlers(),
      ...moves.handlers(),
      ...lost.handlers(),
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

  #monitoringHandlers(options: BrokerOptions) {
    const { replica, diskRoom, integrity, diagnostics = async () => [] } = options;
    const { lags } = this;
    const report = () => ({
      ...nodeReport(replica, diskRoom?.() ?? null, integrity?.(), this.standbyReport()),
      archive: this.archive.lag() ?? undefined,
    });
    return {
      ...lags.handlers(),
      ...this.history.handlers(),
      ...accountHandlers(this.#context),
      ...exportHandlers(this.#context),
      ...this.archive.handlers(),
      ...settingHandlers(this.#context, boundsOf(options)),
      ...this.outlook.handlers(),
      ...activityHandlers(this.#context, { lags, pollers: this.#pollers, diagnostics }),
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

  get settings(): Settings {
    return this.#context.settings;
  }

  /** Long polls that wait here. */
  get pollCount(): number {
    return this.#receive.pollCount + this.#pulling.waitingCount;
  }

  /** Consumer groups whose members have different filters and so skip messages. Known only to the leader. */
  mixedSubscriptions(): readonly MixedSubscription[] {
    return this.#context.subscriptions.mixed();
  }

  sharedClientIds(): readonly SharedClientId[] {
    return this.#pulling.sharedClientIds();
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
    this.history.close();
    this.outlook.close();
    this.freshness.close();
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
    // The gateway takes the polls to the next leader.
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
