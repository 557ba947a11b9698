/**
 * Producers that send in transactions, and may forget to decide: then the broker asks, and any of them answers from
 * what stands for their database. A message whose transaction was committed is seen at one place, any other nowhere.
 */

import {
  BrokerError,
  type BrokerRequest,
  type Decision,
  type OutgoingMessage,
  type TransactionCheckRequest,
} from '../../src/broker/common/broker-api.ts';
import type { TransactionSettings } from '../../src/broker/group/messages/transaction-limits.ts';
import { Prng } from '../prng.ts';
import type { CallResult, StackWorld } from './stack-world.ts';

const TOPIC = 'transfers';
const GROUP = 'bank';
const PRODUCER_COUNT = 3;
const PAUSE_MS_MAX = 300;
const TIMEOUT_MS = 2_000;
/** The answer may be lost: then the messages come once more. */
const INVISIBLE_MS = 10_000;
/** A question that was under way when the decision came may arrive: it waits at most so long for its node. */
const QUESTION_MS_MAX = 2_000;

/** Often, and for ever: a storm may last longer than the checks of production. */
export const QUICK_CHECKS: TransactionSettings = {
  firstCheckMs: 800,
  checkIntervalMs: 1_500,
  checksMax: 1_000_000,
};

export class Transactions {
  readonly #world: StackWorld;
  readonly #random: Prng;
  /** What the database says, by message. */
  readonly #truth = new Map<string, Decision>();
  /** Known to be in the log. */
  readonly #begun = new Set<string>();
  /** Somebody has sent a decision; the answer may be lost. */
  readonly #sentDecision = new Set<string>();
  readonly #decidedAtMs = new Map<string, number>();
  readonly #seenAt = new Map<string, string>();
  #count = 0;
  /** A send that is under way when the storm ends may still begin a transaction. */
  #producingCount = PRODUCER_COUNT;
  #hasGroup = false;
  stopping = false;

  constructor(world: StackWorld) {
    this.#world = world;
    this.#random = new Prng(world.seed, 'transactions');
  }

  start(): void {
    for (let i = 0; i < PRODUCER_COUNT; i++) void this.#produce();
    void this.#consume();
  }

  /** Begun, and nobody has tried to decide, or committed and not seen. */
  get missing(): readonly string[] {
    return [...this.#begun].filter((id) => {
      return this.#truth.get(id) === 'commit' ? !this.#seenAt.has(id) : !this.#sentDecision.has(id);
    });
  }

  /** Nothing is missing, and nothing more will be sent. */
  get isOver(): boolean {
    return this.#producingCount === 0 && this.missing.length === 0;
  }

  /** The telemetry stream of a producer at some node. */
  check({ message, transactionId }: TransactionCheckRequest): boolean {
    const { clock, observer } = this.#world;
    const { messageId } = message;
    observer.note('checked', messageId);
    observer.checkCount++;
    const decidedAtMs = this.#decidedAtMs.get(messageId) ?? Number.POSITIVE_INFINITY;
    if (clock.monotonicMs() > decidedAtMs + QUESTION_MS_MAX) {
      observer.violation('A8', `${messageId} is asked about after its decision`);
    }
    // Its answer to the question may be lost, and then it is asked again.
    if (!this.#random.chance(1, 4)) void this.#decide(messageId, transactionId, 1);
    return true;
  }

  async #produce(): Promise<void> {
    while (!this.stopping) {
      await this.#world.sleep(this.#random.below(PAUSE_MS_MAX));
      // The first one makes the topic. What no group is to consume may go at once.
      if (this.#count > 0 && !this.#hasGroup) continue;
      const messageId = `t${this.#count++}`;
      this.#truth.set(messageId, this.#random.chance(2, 3) ? 'commit' : 'rollback');
      const transactionId = await this.#begin(messageId);
      // It dies between its own transaction and the decision.
      if (transactionId === null || this.#random.chance(1, 3)) continue;
      await this.#decide(messageId, transactionId, this.#random.below(4));
    }
    this.#producingCount--;
  }

  /** null: whether there is a transaction is unknown. */
  async #begin(messageId: string): Promise<string | null> {
    const message: OutgoingMessage = {
      topic: TOPIC,
      messageId,
      body: Buffer.from(messageId),
      bodyEncoding: 'identity',
      tag: null,
      keys: [],
      userProperties: {},
      bornTimestampMs: 1,
      bornHost: '10.1.0.2:6',
      traceContext: null,
      isTransactional: true,
    };
    const result = await this.#ask({ kind: 'send', messages: [message] });
    if (result.kind !== 'answer' || result.response.kind !== 'sent') return null;
    this.#begun.add(messageId);
    return result.response.receipts[0]?.recallHandle ?? null;
  }

  async #decide(messageId: string, transactionId: string, repeats: number): Promise<void> {
    const decision = this.#truth.get(messageId) ?? 'rollback';
    const request = { kind: 'transactionEnd', topic: TOPIC, transactionId, decision } as const;
    this.#sentDecision.add(messageId);
    for (let tries = 0; tries <= repeats; tries++) {
      const result = await this.#ask(request);
      if (result.kind !== 'answer') continue;
      this.#world.observer.note(decision, messageId);
      if (this.#decidedAtMs.has(messageId)) continue;
      this.#decidedAtMs.set(messageId, this.#world.clock.monotonicMs());
    }
  }

  async #consume(): Promise<void> {
    const { observer } = this.#world;
    while (!this.isOver) {
      await this.#world.sleep(50);
      const result = await this.#ask({
        kind: 'receive',
        group: GROUP,
        topic: TOPIC,
        filter: { tags: [] },
        batchSize: 32,
        invisibleMs: INVISIBLE_MS,
        autoRenew: false,
        waitMs: 500,
        clientId: 'bank',
        attemptId: '',
      });
      if (result.kind !== 'answer' || result.response.kind !== 'received') continue;
      this.#hasGroup = true;
      for (const { messageId, queueId, queueOffset } of result.response.messages) {
        const place = `${queueId}@${queueOffset}`;
        observer.note('seen', messageId, queueId, queueOffset);
        observer.checkCount++;
        if (this.#truth.get(messageId) !== 'commit') {
          observer.violation('A7', `${messageId} was rolled back and is seen`);
        }
        const other = this.#seenAt.get(messageId) ?? place;
        this.#seenAt.set(messageId, place);
        if (other === place) continue;
        observer.violation('A7', `${messageId} was committed once and is at ${other} and ${place}`);
      }
      // Else the log could not lose its beginning.
      const handles = result.response.messages.map(({ handle }) => handle);
      if (handles.length > 0) await this.#ask({ kind: 'ack', group: GROUP, topic: TOPIC, handles });
    }
  }

  async #ask(request: BrokerRequest): Promise<CallResult> {
    const { nodes, observer } = this.#world;
    const result = await this.#world.call(this.#random.pick(nodes), request, TIMEOUT_MS);
    if (result.kind !== 'failure') return result;
    const { error } = result;
    // The group has not agreed on transactions yet.
    const expected = ['timeout', 'busy', 'topicNotFound', 'unsupported'];
    if (error instanceof BrokerError && expected.includes(error.code)) return result;
    observer.violation('C1', `a good request about a transaction failed: ${error}`);
    return result;
  }
}
