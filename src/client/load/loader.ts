/**
 * One process's share of the load of `prove`. It has a topic and a consumer group of the same name for each type of
 * message, sends at a given rate whatever the answers, consumes what it sends, and enters everything in its ledger.
 */
import { setMaxListeners } from 'node:events';
import { SECOND_MS } from '../../base/durations.ts';
import type { Clock } from '../../io/clock.ts';
import { pause } from '../../io/pause.ts';
import { BUNDLE_TOPIC } from '../../protocol/reserved-topics.ts';
import type { NewMessage, ReceivedMessage } from '../messaging/messages.ts';
import type { ClientTarget, MessagingClient } from '../messaging/messaging-client.ts';
import { MessagingError } from '../messaging/messaging-error.ts';
import { type Latencies, recordLatency } from './latencies.ts';
import { type Finding, type FindingKind, Ledger, type SendOutcome } from './ledger.ts';

export const MESSAGE_TYPES = [
  'plain',
  'ordered',
  'delayed',
  'transactional',
  'keyed',
  'bundled',
] as const;
export type MessageType = (typeof MESSAGE_TYPES)[number];

/** Each type but plain gets one of this many sends. */
const MIX_LENGTH = 10;
const TICK_MS = 5;
const IN_FLIGHT_MAX = 1_024;
const OVERLOAD_IN_FLIGHT_MAX = 8_192;
/** Official clients give up after this time. */
const TIMELY_MS = 3_000;
/** While nothing is answered, more sends would only take the CPU from servers that start. */
const OUTAGE = { afterMs: 1_000, inFlightMax: 64 };
/** A send that could not begin this long after it was due is left out. */
const BEHIND_MS_MAX = 1_000;
/** These two bound the ledger. Sends wait while too many messages are open. */
const OPEN_COUNT_MAX = 250_000;
const FINISHED_COUNT_MAX = 100_000;
const EXAMPLES_PER_KIND_MAX = 5;
const MESSAGE_GROUP_COUNT = 128;
export const DELAY_MS = 2_000;
const PART_COUNT = 3;
const ROLLBACK_EVERY = 4;
/** Every second key is sent again after this many others, so that repeats span faults. */
const REPEAT_DISTANCE = 50;
const POLLER_COUNTS = { plain: 6, ordered: 2, delayed: 2, transactional: 2, keyed: 2, bundled: 2 };
const RECEIVE_COUNT = 256;
/** A consumer that has caught up waits, so that its polls get batches. */
const LINGER = { belowCount: 16, ms: 50 };
const ERROR_PAUSE_MS = 200;
const ID_PROPERTY = 'proveId';

export type LoadClient = Pick<
  MessagingClient,
  'send' | 'sendAll' | 'transaction' | 'answerTransactions' | 'receive' | 'close'
>;

export interface LoaderPlan extends ClientTarget {
  /** The server is not mq-raft. */
  readonly isForeign: boolean;
  /** Begins every id. Messages of other runs are consumed and ignored. */
  readonly runId: string;
  readonly topics: readonly { readonly type: MessageType; readonly name: string }[];
  readonly sizeBytes: number;
  readonly pollMs: number;
  readonly invisibleMs: number;
  /** How far a server's clock may be ahead. */
  readonly clockSlackMs: number;
}

/** What happened since the previous sample. */
export interface Sample {
  dueCount: number;
  begunCount: number;
  acknowledgedCount: number;
  /** Those of them that an official client would still have awaited. */
  timelyCount: number;
  deliveryCount: number;
  /** Sends that were retried or failed. */
  troubleCount: number;
  /** The longest time without an acknowledged send, also if it has not ended. */
  gapMs: number;
  /** From when a send was due until its answer. */
  readonly latencies: Latencies;
}

export interface TopicTally extends Readonly<Ledger['counts']> {
  readonly type: MessageType;
  readonly name: string;
  /** The time since a poll was last answered; null: never. */
  readonly unpolledMs: number | null;
}

export interface LoaderReport {
  readonly sample: Sample;
  /** The share of the time since the previous report in which the process was working. */
  readonly busyShare: number;
  readonly inFlightCount: number;
  readonly topics: readonly TopicTally[];
  readonly findingCounts: Readonly<Partial<Record<FindingKind, number>>>;
  readonly examples: readonly Finding[];
  /** Keys that were sent again on purpose, and acknowledged. */
  readonly repeatCount: number;
  readonly lastError: string | null;
}

/** `end`: every message that is still owed counts as lost. */
export type LoaderOrder = { readonly perSecond: number; readonly isOverload?: boolean } | 'end';

export interface LoaderWorld {
  readonly client: LoadClient;
  readonly clock: Clock;
  readonly busyShare: () => number;
}

/** A loader in a process of its own. */
export interface RemoteLoader {
  ask(order: LoaderOrder): Promise<LoaderReport>;
  close(): Promise<void>;
}

interface Topic {
  readonly type: MessageType;
  readonly name: string;
  readonly ledger: Ledger;
  polledAtMs: number | null;
}

export function emptySample(): Sample {
  const counts = { dueCount: 0, acknowledgedCount: 0, deliveryCount: 0, troubleCount: 0 };
  return { ...counts, begunCount: 0, timelyCount: 0, gapMs: 0, latencies: [] };
}

export class Loader {
  readonly #plan: LoaderPlan;
  readonly #world: LoaderWorld;
  readonly #topics: readonly Topic[];
  readonly #stop = new AbortController();
  readonly #freeGroups = Array.from({ length: MESSAGE_GROUP_COUNT }, (_, at) => `group-${at}`);
  readonly #keysToRepeat: NewMessage[] = [];
  readonly #findingCounts: Partial<Record<FindingKind, number>> = {};
  readonly #examples: Finding[] = [];
  #sample = emptySample();
  #perSecond = 0;
  #inFlightMax = IN_FLIGHT_MAX;
  #nextDueAtMs = 0;
  #answeredAtMs = 0;
  #rotation = 0;
  #inFlightCount = 0;
  #repeatCount = 0;
  #lastError: string | null = null;

  /** Its loops have no owner: they end with `close`, and only a bug rejects them, which ends the process. */
  constructor(plan: LoaderPlan, world: LoaderWorld) {
    this.#plan = plan;
    this.#world = world;
    // One listener for each loop that pauses.
    setMaxListeners(0, this.#stop.signal);
    this.#topics = plan.topics.map(({ name, type }) => {
      const ledger: Ledger = new Ledger({
        finishedCountMax: FINISHED_COUNT_MAX,
        onFinding: (finding) => this.#onFinding(finding),
        fateOf: (id) => {
          const sequence = Number(id.slice(this.#idOf(type, '').length));
          if (id !== this.#idOf(type, sequence) || sequence >= ledger.counts.sent) return 'unsent';
          return isRolledBack(type, sequence) ? 'aborted' : 'consumed';
        },
      });
      return { name, type, ledger, polledAtMs: null };
    });
    for (const topic of this.#topics)
      for (let at = 0; at < POLLER_COUNTS[topic.type]; at++) void this.#consume(topic);
    void this.#produce();
    // mq-raft confirms a decision when it is stored. RocketMQ confirms it before, and asks again if it gets lost.
    const transactional = this.#topics.find(({ type }) => type === 'transactional');
    if (plan.isForeign && transactional !== undefined)
      world.client.answerTransactions([transactional.name], async ({ properties }) =>
        this.#decide(transactional, properties[ID_PROPERTY] ?? ''),
      );
  }

  ask(order: LoaderOrder): LoaderReport {
    const nowMs = this.#world.clock.monotonicMs();
    if (this.#perSecond === 0) [this.#nextDueAtMs, this.#answeredAtMs] = [nowMs, nowMs];
    this.#perSecond = order === 'end' ? 0 : order.perSecond;
    this.#inFlightMax =
      order !== 'end' && order.isOverload ? OVERLOAD_IN_FLIGHT_MAX : IN_FLIGHT_MAX;
    if (order === 'end')
      for (const id of this.#topics.flatMap(({ ledger }) => [...ledger.owed()]))
        this.#onFinding({ kind: 'lost', id, what: `${id} was acknowledged and never delivered` });
    if (order === 'end')
      for (const id of this.#topics.flatMap(({ ledger }) => [...ledger.missingParts()]))
        this.#onFinding({
          kind: 'partial',
          id,
          what: `${id} never came, but others of its bundle did`,
        });
    const sample = this.#sample;
    this.#sample = emptySample();
    sample.gapMs = Math.max(sample.gapMs, nowMs - this.#answeredAtMs);
    return {
      sample,
      busyShare: this.#world.busyShare(),
      inFlightCount: this.#inFlightCount,
      topics: this.#topics.map(({ ledger, name, polledAtMs, type }) => {
        const unpolledMs = polledAtMs === null ? null : nowMs - polledAtMs;
        return { ...ledger.counts, name, type, unpolledMs };
      }),
      findingCounts: { ...this.#findingCounts },
      examples: [...this.#examples],
      repeatCount: this.#repeatCount,
      lastError: this.#lastError,
    };
  }

  close(): Promise<void> {
    this.#stop.abort();
    return this.#world.client.close();
  }

  async #produce(): Promise<void> {
    const { clock } = this.#world;
    while (await pause(clock, TICK_MS, this.#stop.signal)) {
      const nowMs = clock.monotonicMs();
      const isOutage = nowMs - this.#answeredAtMs > OUTAGE.afterMs;
      const isFull = this.#topics.some(({ ledger }) => ledger.openCount >= OPEN_COUNT_MAX);
      const inFlightMax = isOutage ? OUTAGE.inFlightMax : this.#inFlightMax;
      while (this.#perSecond > 0 && this.#nextDueAtMs <= nowMs) {
        const hasRoom = !isFull && this.#inFlightCount < inFlightMax;
        const isOverdue = nowMs - this.#nextDueAtMs > BEHIND_MS_MAX;
        if (!hasRoom && !isOverdue) break;
        // The length of a tick is not the server's latency.
        if (!isOverdue) void this.#sendNext(Math.min(nowMs, this.#nextDueAtMs + TICK_MS));
        this.#nextDueAtMs += SECOND_MS / this.#perSecond;
        this.#sample.dueCount++;
      }
    }
  }

  async #sendNext(dueAtMs: number): Promise<void> {
    const wanted = this.#topics[this.#rotation++ % MIX_LENGTH];
    const isBlocked = wanted?.type === 'ordered' && this.#freeGroups.length === 0;
    const topic = wanted === undefined || isBlocked ? this.#topics[0]! : wanted; // The first is plain.
    const isRepeat = topic.type === 'keyed' && this.#keysToRepeat.length > REPEAT_DISTANCE;
    const begunAtMs = this.#world.clock.monotonicMs();
    this.#inFlightCount++;
    this.#sample.begunCount++;
    const isAnswered = await (isRepeat
      ? this.#repeatKey()
      : topic.type === 'bundled'
        ? this.#sendBundle(topic)
        : this.#sendNew(topic));
    this.#inFlightCount--;
    if (!isAnswered) return;
    const nowMs = this.#world.clock.monotonicMs();
    this.#sample.acknowledgedCount++;
    if (nowMs - begunAtMs <= TIMELY_MS) this.#sample.timelyCount++;
    this.#sample.gapMs = Math.max(this.#sample.gapMs, nowMs - this.#answeredAtMs);
    this.#answeredAtMs = nowMs;
    recordLatency(this.#sample.latencies, nowMs - dueAtMs);
  }

  async #sendNew({ ledger, name, type }: Topic): Promise<boolean> {
    const { client, clock } = this.#world;
    const sequence = ledger.counts.sent;
    const id = this.#idOf(type, sequence);
    const messageGroup = type === 'ordered' ? this.#freeGroups.shift() : undefined;
    // Both clocks count in whole milliseconds.
    const earliestAtMs = clock.monotonicMs() + DELAY_MS - this.#plan.clockSlackMs - 2;
    ledger.sending(id, { messageGroup, dueAtMs: type === 'delayed' ? earliestAtMs : undefined });
    const message: NewMessage = {
      topic: name,
      body: this.#bodyOf(id),
      properties: { [ID_PROPERTY]: id },
      ...(messageGroup !== undefined && { messageGroup }),
      ...(type === 'delayed' && { deliverAt: new Date(clock.wallMs() + DELAY_MS) }),
      ...(type === 'keyed' && { onceKey: id }),
    };
    const onRetry = (): void => {
      this.#sample.troubleCount++;
      if (type !== 'keyed') ledger.retrying(id);
    };
    const isAborted = isRolledBack(type, sequence);
    const isAnswered = await this.#succeeds(() =>
      type === 'transactional'
        ? client.transaction(message, async () => !isAborted, { onRetry })
        : client.send(message, { onRetry }),
    );
    const outcome: SendOutcome = isAnswered ? 'acknowledged' : 'unknown';
    // Nobody ever commits an aborted message, so it must not come even if its rollback got no answer.
    ledger.answered(id, isAborted ? 'aborted' : outcome);
    if (!isAnswered) this.#sample.troubleCount++;
    if (messageGroup !== undefined) this.#freeGroups.push(messageGroup);
    if (type === 'keyed' && isAnswered && sequence % 2 === 0) this.#keysToRepeat.push(message);
    return isAnswered;
  }

  /** Message groups put the parts into different queues. Bundles overlap, so their order is not checked. */
  async #sendBundle({ ledger, name, type }: Topic): Promise<boolean> {
    const first = ledger.counts.sent;
    const bundle = Array.from({ length: PART_COUNT }, (_, at) => this.#idOf(type, first + at));
    const parts = bundle.map((id, at) => {
      ledger.sending(id, { bundle });
      const part = { topic: name, body: this.#bodyOf(id), properties: { [ID_PROPERTY]: id } };
      return at === 0 ? part : { ...part, messageGroup: id };
    });
    const onRetry = (): void => {
      this.#sample.troubleCount++;
      for (const id of bundle) ledger.retrying(id);
    };
    const options = { topic: BUNDLE_TOPIC + name, onRetry };
    const isAnswered = await this.#succeeds(() => this.#world.client.sendAll(parts, options));
    for (const id of bundle) ledger.answered(id, isAnswered ? 'acknowledged' : 'unknown');
    if (!isAnswered) this.#sample.troubleCount++;
    return isAnswered;
  }

  /** Sends as an application does after its restart: the same key and contents, with a new message id. */
  async #repeatKey(): Promise<boolean> {
    const first = this.#keysToRepeat.shift()!; // there are more than REPEAT_DISTANCE
    const isAnswered = await this.#succeeds(() => this.#world.client.send(first));
    if (isAnswered) this.#repeatCount++;
    return isAnswered;
  }

  #decide({ ledger, type }: Topic, id: string): 'commit' | 'rollback' {
    const prefix = this.#idOf(type, '');
    if (!id.startsWith(prefix) || isRolledBack(type, Number(id.slice(prefix.length))))
      return 'rollback';
    ledger.retrying(id);
    return 'commit';
  }

  async #consume(topic: Topic): Promise<void> {
    while (!this.#stop.signal.aborted) {
      let pauseMs = ERROR_PAUSE_MS;
      await this.#succeeds(async () => {
        pauseMs = (await this.#poll(topic)) < LINGER.belowCount ? LINGER.ms : 0;
      });
      if (pauseMs > 0) await pause(this.#world.clock, pauseMs, this.#stop.signal);
    }
  }

  /** The ledger needs to know when each poll began, which `consume` does not tell. @returns how many messages came */
  async #poll(topic: Topic): Promise<number> {
    const { client, clock } = this.#world;
    const { invisibleMs, isForeign, pollMs: waitMs, runId } = this.#plan;
    const { ledger, name } = topic;
    const askedAtMs = clock.monotonicMs();
    const messages = await client.receive({
      topic: name,
      group: name,
      count: RECEIVE_COUNT,
      waitMs,
      invisibleMs,
    });
    const atMs = clock.monotonicMs();
    topic.polledAtMs = atMs;
    const take = (message: ReceivedMessage): Promise<unknown> => {
      const id = message.properties[ID_PROPERTY] ?? message.id;
      // RocketMQ delivers again from a retry topic, with the offsets of that topic.
      const place =
        isForeign && message.attempt > 1 ? null : `${message.queueId}@${message.queueOffset}`;
      if (!isForeign || id.startsWith(runId)) {
        ledger.delivered(id, {
          place,
          askedAtMs,
          atMs,
          isIntact: this.#bodyOf(id).equals(message.body),
        });
        this.#sample.deliveryCount++;
      }
      return this.#succeeds(() =>
        message.ack().then(() => ledger.confirmed(id, place, clock.monotonicMs())),
      );
    };
    await Promise.all(messages.map(take));
    return messages.length;
  }

  async #succeeds(work: () => Promise<unknown>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      if (!(error instanceof MessagingError)) throw error;
      this.#lastError = error.code === null ? error.message : `${error.message} (${error.code})`;
      return false;
    }
  }

  #idOf(type: MessageType, sequence: number | ''): string {
    return `${this.#plan.runId}-${type}-${sequence}`;
  }

  #bodyOf(id: string): Buffer {
    return Buffer.alloc(this.#plan.sizeBytes, `${id} `);
  }

  #onFinding(finding: Finding): void {
    const count = (this.#findingCounts[finding.kind] ?? 0) + 1;
    this.#findingCounts[finding.kind] = count;
    if (count <= EXAMPLES_PER_KIND_MAX) this.#examples.push(finding);
  }
}

function isRolledBack(type: MessageType, sequence: number): boolean {
  return type === 'transactional' && sequence % ROLLBACK_EVERY === ROLLBACK_EVERY - 1;
}
