/**
 * The front processes of a node. The pool accepts the connections of RocketMQ 5 clients, hands each to the front that has the
 * fewest, and restarts a front that ends. To the rest of the node it is one endpoint.
 */
import type { Socket } from 'node:net';
import { FatalError } from '../../../base/errors.ts';
import type { BrokerGateway } from '../../../broker/common/broker-api.ts';
import { frontRelay } from '../../../broker/common/front-requests.ts';
import type { StateUpdate } from '../../../broker/common/views.ts';
import type {
  ClientNotice,
  ClientPresence,
} from '../../../broker/front/grpc/clients/client-registry.ts';
import type { EndpointCounts } from '../../../broker/front/grpc/counters.ts';
import { NO_COUNTS, sumOfCounts, wholeDeparture } from '../../../broker/front/link/front-sums.ts';
import { FRONT_LIMITS as LIMITS } from '../../../broker/front/link/limits.ts';
import type { AskProcess } from '../../../broker/front/link/merged-answers.ts';
import type { Timer } from '../../../io/clock.ts';
import type { Departure } from '../../../protocol/admin/admin-report.ts';
import type { FrontMetrics } from '../../monitoring/front-metrics.ts';
import { FrontChild, type FrontChildOptions, spawnFront } from './front-child.ts';
import type { FrontPlan, FrontReport, NodeSide } from './messages.ts';

export interface FrontPoolOptions extends Pick<FrontChildOptions, 'clock' | 'logger' | 'quotas'> {
  readonly count: number;
  readonly bootId: string;
  readonly gateway: BrokerGateway;
  /** Returns the current part of the plan that all fronts share. */
  readonly plan: () => Omit<FrontPlan, 'number' | 'relay'>;
  readonly wholeCopy: () => StateUpdate;
  /** Whether every possible leader knows the relay of a front. */
  readonly mayNameRelay: () => boolean;
  readonly audit: NodeSide['audit'];
  readonly lease: NodeSide['lease'];
  readonly onFatal: (error: FatalError) => void;
}

export class FrontPool {
  /** Resolves when all fronts have served at the same time. */
  readonly started: Promise<void>;
  readonly #options: FrontPoolOptions;
  /** The running fronts, by number. */
  readonly #running = new Map<number, FrontChild>();
  readonly #restarts = new Set<Timer>();
  /** Connections that wait for a front, oldest first. */
  readonly #waiting: Socket[] = [];
  /** Becomes null once it has been called. */
  #onStarted: (() => void) | null = null;
  #endedCounts = NO_COUNTS;
  #endedCount = 0;
  #runCount = 0;
  #lastStatus = '';
  #isClosed = false;

  constructor(options: FrontPoolOptions) {
    this.#options = options;
    this.started = new Promise((resolve) => {
      this.#onStarted = resolve;
    });
    // A rejection is a bug, and ends the process.
    for (let number = 1; number <= options.count; number++) void this.#run(number, 0, 0);
  }

  /** @param connection a connection from which nothing has been read */
  admit(connection: Socket): void {
    // A `close` event follows each error. Without a listener, the error would end the process.
    connection.on('error', () => {});
    if (this.#waiting.length >= LIMITS.waitingConnectionsMax) connection.destroy();
    else this.#waiting.push(connection);
    this.#handOut();
  }

  /** Each route query causes an update, and nearly all of those repeat the one before. */
  update(update: StateUpdate): void {
    const { topics, consumerGroups, users, quotas, isWhole } = update;
    const hasRows =
      isWhole || [topics, consumerGroups, users, quotas].some((all) => all.length > 0);
    const status = hasRows ? '' : JSON.stringify(update);
    if (!hasRows && status === this.#lastStatus) return;
    this.#lastStatus = status;
    for (const { link } of this.#running.values()) link.tell('stateUpdate', update);
  }

  /** Call it when the plan's security has changed. */
  secure(): void {
    const { security } = this.#options.plan();
    for (const { link } of this.#running.values()) link.tell('security', security);
  }

  /** One function for each serving front, through which MergedAnswers asks that front. */
  askFunctions(): readonly AskProcess[] {
    // A front gives the answer that is declared for the request.
    return this.#serving.map(
      (front) => ((request) => front.inTime(front.link.ask('sessions', request))) as AskProcess,
    );
  }

  get counts(): EndpointCounts {
    return this.#reports.map(({ counts }) => counts).reduce(sumOfCounts, this.#endedCounts);
  }

  clients(): { readonly clientCount: number; readonly streamCount: number } {
    const sum = (name: 'clientCount' | 'streamCount') =>
      this.#reports.reduce((total, report) => total + report[name], 0);
    return { clientCount: sum('clientCount'), streamCount: sum('streamCount') };
  }

  departure(): Departure {
    const departures = this.#reports.map(({ departure }) => departure);
    return wholeDeparture(departures, this.#options.gateway.local.isLeaving());
  }

  fronts(): FrontMetrics {
    const serving = this.#serving.flatMap(({ number, connectionCount, report }) =>
      report === null ? [] : { ...report, number, connectionCount },
    );
    return { wantedCount: this.#options.count, endedCount: this.#endedCount, serving };
  }

  /** The fronts answer their calls in progress and end. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const timer of this.#restarts) timer.cancel();
    for (const connection of this.#waiting.splice(0)) connection.destroy();
    await Promise.all([...this.#running.values()].map((front) => front.stop()));
  }

  get #serving(): readonly FrontChild[] {
    return [...this.#running.values()].filter(({ isServing }) => isServing);
  }

  get #reports(): readonly FrontReport[] {
    return [...this.#running.values()].flatMap(({ report }) => report ?? []);
  }

  #handOut(): void {
    if (this.#serving.length === this.#options.count) {
      this.#onStarted?.();
      this.#onStarted = null;
    }
    while (this.#waiting.length > 0) {
      const free = this.#serving.filter(({ hasRoom }) => hasRoom);
      const [least] = free.toSorted((a, b) => a.connectionCount - b.connectionCount);
      if (least === undefined) return;
      least.hand(this.#waiting.shift()!); // one waits
    }
  }

  /** @param pausedMs the pause before this run @param failedCount the runs before it that never served */
  async #run(number: number, pausedMs: number, failedCount: number): Promise<void> {
    const { clock, logger, onFatal } = this.#options;
    const startedAtMs = clock.monotonicMs();
    const { how, hasServed } = await this.#untilEnded(number);
    if (this.#isClosed) return;
    this.#endedCount++;
    const failed = hasServed ? 0 : failedCount + 1;
    const isUseless = this.#onStarted !== null || this.#serving.length === 0;
    if (failed >= LIMITS.failedStartsMax && isUseless) {
      const message = `Front ${number} failed to start ${failed} times, last with ${how}. The log above has its reason`;
      return onFatal(new FatalError('invariantBroken', message));
    }
    const wasSteady = hasServed && clock.monotonicMs() - startedAtMs >= LIMITS.steadyMs;
    const doubledMs = Math.min(wasSteady ? 0 : 2 * pausedMs, LIMITS.restartMsLast);
    const pauseMs = Math.max(LIMITS.restartMsFirst, doubledMs);
    const fields = { event: 'front.ended', front: number, how, pauseMs };
    logger.error(fields, 'A front has ended: its clients connect again, and it is restarted');
    const timer = clock.setTimer(pauseMs, () => {
      this.#restarts.delete(timer);
      void this.#run(number, pauseMs, failed); // rejects only on a bug
    });
    this.#restarts.add(timer);
  }

  async #untilEnded(number: number): Promise<{ how: string; hasServed: boolean }> {
    const { audit, bootId, plan, wholeCopy, ...tools } = this.#options;
    const child = await spawnFront().catch((error: unknown) => {
      if (error instanceof Error && 'syscall' in error) return error.message;
      throw error;
    });
    if (typeof child === 'string') return { how: child, hasServed: false };
    const relay = frontRelay(bootId, ++this.#runCount);
    const front: FrontChild = new FrontChild(child, {
      ...tools,
      plan: { ...plan(), number, relay },
      gateway: this.#gatewayOf(relay),
      answers: {
        audit,
        lease: this.#options.lease,
        client: (notice) => this.#presenceBeside(front, notice),
      },
      onRoom: () => this.#handOut(),
    });
    this.#running.set(number, front);
    this.#lastStatus = '';
    front.link.tell('stateUpdate', wholeCopy());
    front.watch();
    if (this.#isClosed) await front.stop();
    const how = await front.ended;
    this.#running.delete(number);
    this.#endedCounts = sumOfCounts(this.#endedCounts, front.report?.counts ?? NO_COUNTS);
    return { how, hasServed: front.report !== null };
  }

  /** The leader stops renewing the deliveries of a front that has ended: their client may never have received them. */
  #gatewayOf(relay: string): BrokerGateway {
    const { gateway, mayNameRelay } = this.#options;
    const call: BrokerGateway['call'] = (request, context) => {
      const isNamed = request.kind === 'receive' && mayNameRelay();
      return gateway.call(isNamed ? { ...request, relay } : request, context);
    };
    return { ...gateway, call };
  }

  async #presenceBeside(asking: FrontChild, notice: ClientNotice): Promise<ClientPresence> {
    const others = this.#serving.filter((front) => front !== asking);
    const all = await Promise.all(others.map((f) => f.inTime(f.link.ask('client', notice))));
    return {
      isKnown: all.some((each) => each?.isKnown === true),
      // A front that does not answer counts as sharing the client id: in doubt, a message is stored twice.
      isShared: all.some((each) => each?.isShared !== false),
    };
  }
}
