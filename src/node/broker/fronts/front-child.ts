/** One run of a front process, as its node sees it. */
import { type ChildProcess, fork } from 'node:child_process';
import { once, setMaxListeners } from 'node:events';
import { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { assert } from '../../../base/assert.ts';
import { BrokerError, type BrokerGateway } from '../../../broker/common/broker-api.ts';
import { FRONT_LIMITS, LINK_LIMITS } from '../../../broker/front/link/limits.ts';
import { Link } from '../../../broker/front/link/link.ts';
import type { QuotaGate } from '../../../broker/front/quota-gate.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { type Logger, writeLogLine } from '../../process/logger.ts';
import {
  AS_FRONT,
  type FrontPlan,
  type FrontReport,
  type FrontSide,
  LINK_FD,
  type NodeSide,
} from './messages.ts';

/** Most connections being handed to one front at a time. A front that hangs loses no more than these. */
const HANDING_COUNT_MAX = 16;

export interface FrontChildOptions {
  readonly plan: FrontPlan;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly gateway: Omit<BrokerGateway, 'local'>;
  readonly quotas: QuotaGate;
  readonly answers: Pick<NodeSide, 'audit' | 'client' | 'lease'>;
  /** Called when the front can accept another connection. */
  readonly onRoom: () => void;
}

/** Runs the program of this process again, with the same options of Node.js. Rejects if no process can be made. */
export async function spawnFront(): Promise<ChildProcess> {
  const child = fork(process.argv[1] ?? '', [AS_FRONT], {
    stdio: ['ignore', 'inherit', 'pipe', 'ipc', 'pipe'],
    serialization: 'advanced',
  });
  await once(child, 'spawn');
  return child;
}

export class FrontChild {
  readonly link: Link<NodeSide, FrontSide>;
  /** Resolves with the exit code or the signal. */
  readonly ended: Promise<string>;
  /** null: the front is still starting. */
  report: FrontReport | null = null;
  readonly #options: FrontChildOptions;
  readonly #child: ChildProcess;
  /** Connections being handed over, oldest first. This process keeps them open until the front has them. */
  readonly #handing: Socket[] = [];
  /** One controller per connection, by the front's number for it; aborted when the connection closes. */
  readonly #slotHolders = new Map<number, AbortController>();
  #handedCount = 0;
  /** Periods since a report was requested; null if no request is unanswered. */
  #silentPeriods: number | null = null;
  #timer: Timer | null = null;
  #isLinked = true;
  #isStopping = false;

  constructor(child: ChildProcess, options: FrontChildOptions) {
    this.#child = child;
    this.#options = options;
    const { clock, gateway, logger, plan } = options;
    const stream = child.stdio[LINK_FD];
    assert(stream instanceof Socket && child.stderr !== null, 'a front has its pipes');
    createInterface(child.stderr).on('line', (line) => writeLogLine(`${line}\n`));
    // Only `exit` counts as a failure. It also follows a failed send.
    child.on('error', (err) => logger.debug({ event: 'front.error', err }, 'A front has failed'));
    this.ended = new Promise((resolve) =>
      child.once('exit', (code, signal) => {
        this.link.close();
        resolve(signal ?? String(code));
      }),
    );
    child.on('message', () => {
      this.#handing.shift()?.destroy();
      options.onRoom();
    });
    child.send(plan);
    const [answers, onClose] = [this.#answers(), () => this.#onUnlinked()];
    this.link = new Link({ stream, clock, logger, answers, onClose, call: gateway.call });
  }

  get number(): number {
    return this.#options.plan.number;
  }

  get isServing(): boolean {
    return this.report !== null && this.#isLinked;
  }

  get hasRoom(): boolean {
    return this.isServing && this.#handing.length < HANDING_COUNT_MAX;
  }

  get connectionCount(): number {
    return this.#handedCount - (this.report?.closedCount ?? 0);
  }

  /** @param connection a connection from which nothing has been read */
  hand(connection: Socket): void {
    this.#handedCount++;
    this.#handing.push(connection);
    this.#child.send('connection', connection, { keepOpen: true });
  }

  /** Call it once, after the first updates: the front serves from its first report on. */
  watch(): void {
    const { clock, logger } = this.#options;
    const { reportPeriodMs, silentPeriodsMax, startPeriodsMax } = FRONT_LIMITS;
    this.#timer = clock.setTimer(reportPeriodMs, () => this.watch());
    if (this.#silentPeriods === null) {
      this.#silentPeriods = 0;
      void this.#orNull(this.link.ask('report', null)).then((report) => this.#onReport(report));
    } else if (++this.#silentPeriods > (this.isServing ? silentPeriodsMax : startPeriodsMax)) {
      logger.error({ event: 'front.silent', front: this.number }, 'A front does not answer');
      this.link.close();
    }
  }

  /** @returns null if the front has ended or is too slow */
  inTime<Answer>(asked: Promise<Answer>): Promise<Answer | null> {
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.setTimer(LINK_LIMITS.askMs, () => resolve(null));
      this.#orNull(asked)
        .finally(() => timer.cancel())
        .then(resolve, reject);
    });
  }

  /** Resolves when the process has ended. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    const kill = () => void this.#child.kill('SIGKILL');
    const timer = this.#options.clock.setTimer(FRONT_LIMITS.stopMsMax, kill);
    await this.#orNull(this.link.ask('stop', null));
    this.link.close();
    await this.ended;
    timer.cancel();
  }

  async #orNull<Answer>(asked: Promise<Answer>): Promise<Answer | null> {
    try {
      return await asked;
    } catch (error) {
      if (error instanceof BrokerError && !this.#isLinked) return null;
      throw error;
    }
  }

  #onReport(report: FrontReport | null): void {
    if (report === null) return;
    const isFirst = this.report === null;
    this.report = report;
    this.#silentPeriods = null;
    if (!isFirst) return;
    const fields = { event: 'front.serving', front: this.number, pid: this.#child.pid };
    this.#options.logger.info(fields, 'A front serves');
    this.#options.onRoom();
  }

  #onUnlinked(): void {
    this.#isLinked = false;
    this.#timer?.cancel();
    if (!this.#isStopping) this.#child.kill('SIGKILL');
    // The front may have read from these connections, so no other front can take them over.
    for (const connection of this.#handing.splice(0)) connection.destroy();
    for (const holder of this.#slotHolders.values()) holder.abort();
  }

  #answers(): NodeSide {
    const { answers, clock, gateway, quotas } = this.#options;
    return {
      ...answers,
      elsewhere: (topic) => gateway.elsewhere(topic),
      makeTopic: ({ topic, queueCount, remainingMs }, signal) => {
        const deadlineAtMonotonicMs = clock.monotonicMs() + remainingMs;
        return gateway.makeTopic(topic, queueCount, { deadlineAtMonotonicMs, signal });
      },
      takeSlots: ({ connection, subjects }) => {
        const holder = this.#slotHolders.get(connection) ?? new AbortController();
        // One listener for each quota that counts the connection.
        setMaxListeners(0, holder.signal);
        this.#slotHolders.set(connection, holder);
        const refusal = quotas.takeSlots(subjects, holder.signal);
        if (refusal !== null) throw refusal;
      },
      freeSlots: (connection) => {
        this.#slotHolders.get(connection)?.abort();
        this.#slotHolders.delete(connection);
      },
    };
  }
}
