/**
 * Messages for a time a little ahead, some of which are taken back. Nobody gets one early or at two places, nor after
 * its recall was answered with OK; all others come.
 */

import {
  BrokerError,
  type BrokerRequest,
  type OutgoingMessage,
} from '../../src/broker/common/broker-api.ts';
import { Prng } from '../prng.ts';
import { CLOCK_AHEAD_MS_MAX } from './stack-node.ts';
import type { CallResult, StackWorld } from './stack-world.ts';

const TOPIC = 'reminders';
const GROUP = 'calendar';
const PRODUCER_COUNT = 3;
const PAUSE_MS_MAX = 200;
const AHEAD_MS_MAX = 3_000;
const TIMEOUT_MS = 2_000;
/** The answer may be lost: then the messages come once more. */
const INVISIBLE_MS = 10_000;

export class Reminders {
  readonly #world: StackWorld;
  readonly #random: Prng;
  readonly #dueAtMs = new Map<string, number>();
  /** Known to be in the log. */
  readonly #stored = new Set<string>();
  readonly #recalled = new Set<string>();
  readonly #seenAt = new Map<string, string>();
  #count = 0;
  /** A send that is under way when the storm ends may still be stored. */
  #producingCount = PRODUCER_COUNT;
  stopping = false;

  constructor(world: StackWorld) {
    this.#world = world;
    this.#random = new Prng(world.seed, 'reminders');
  }

  start(): void {
    for (let i = 0; i < PRODUCER_COUNT; i++) void this.#produce();
    void this.#consume();
  }

  /** Neither seen nor known to be recalled. */
  get missing(): readonly string[] {
    return [...this.#stored].filter((id) => !this.#seenAt.has(id) && !this.#recalled.has(id));
  }

  /** Nothing is missing, and nothing more will be sent. */
  get isOver(): boolean {
    return this.#producingCount === 0 && this.missing.length === 0;
  }

  async #produce(): Promise<void> {
    while (!this.stopping) {
      await this.#world.sleep(this.#random.below(PAUSE_MS_MAX));
      const messageId = `r${this.#count++}`;
      const aheadMs = this.#random.below(AHEAD_MS_MAX);
      const deliverAtMs = this.#world.clock.wallMs() + aheadMs;
      this.#dueAtMs.set(messageId, deliverAtMs);
      const message: OutgoingMessage = {
        topic: TOPIC,
        messageId,
        body: Buffer.from(messageId),
        bodyEncoding: 'identity',
        tag: null,
        keys: [],
        userProperties: {},
        bornTimestampMs: 1,
        bornHost: '10.1.0.3:7',
        traceContext: null,
        deliverAtMs,
      };
      const result = await this.#ask({ kind: 'send', messages: [message] });
      if (result.kind !== 'answer' || result.response.kind !== 'sent') continue;
      this.#stored.add(messageId);
      const handle = result.response.receipts[0]?.recallHandle;
      // Some of them when it is about to be delivered, or was just now.
      if (handle === undefined || !this.#random.chance(1, 3)) continue;
      void this.#recall(messageId, handle, this.#random.below(aheadMs + PAUSE_MS_MAX));
    }
    this.#producingCount--;
  }

  /** Until it is known whether that was in time: the outcome of a lost answer is said again. */
  async #recall(messageId: string, handle: string, afterMs: number): Promise<void> {
    await this.#world.sleep(afterMs);
    for (;;) {
      const result = await this.#ask({ kind: 'recall', topic: TOPIC, handle });
      if (result.kind === 'answer') break;
      if (isTooLate(result)) return;
      await this.#world.sleep(PAUSE_MS_MAX);
      if (this.#world.observer.isBroken) return;
    }
    this.#world.observer.note('recalled', messageId);
    this.#recalled.add(messageId);
    this.#check(messageId);
  }

  async #consume(): Promise<void> {
    const { observer, clock } = this.#world;
    while (!this.isOver) {
      await this.#world.sleep(20);
      const result = await this.#ask({
        kind: 'receive',
        group: GROUP,
        topic: TOPIC,
        filter: { tags: [] },
        batchSize: 32,
        invisibleMs: INVISIBLE_MS,
        autoRenew: false,
        waitMs: 500,
        clientId: 'calendar',
        attemptId: '',
      });
      if (result.kind !== 'answer' || result.response.kind !== 'received') continue;
      for (const { messageId, queueId, queueOffset } of result.response.messages) {
        const place = `${queueId}@${queueOffset}`;
        observer.note('reminded', messageId, queueId, queueOffset);
        const earlyMs = (this.#dueAtMs.get(messageId) ?? 0) - clock.wallMs() - CLOCK_AHEAD_MS_MAX;
        if (earlyMs > 0) {
          observer.violation('A9', `${messageId} came ${earlyMs} ms before any clock said so`);
        }
        const other = this.#seenAt.get(messageId) ?? place;
        if (other !== place) {
          observer.violation('A9', `${messageId} was sent once and is at ${other} and ${place}`);
        }
        this.#seenAt.set(messageId, place);
        this.#check(messageId);
      }
    }
  }

  #check(messageId: string): void {
    const { observer } = this.#world;
    observer.checkCount++;
    if (!this.#recalled.has(messageId) || !this.#seenAt.has(messageId)) return;
    observer.violation('A9', `${messageId} was recalled in time, and came`);
  }

  async #ask(request: BrokerRequest): Promise<CallResult> {
    const { nodes, observer } = this.#world;
    const result = await this.#world.call(this.#random.pick(nodes), request, TIMEOUT_MS);
    if (result.kind !== 'failure' || isTooLate(result)) return result;
    const { error } = result;
    // The group has not agreed on times yet.
    const expected = ['timeout', 'busy', 'topicNotFound', 'unsupported'];
    if (error instanceof BrokerError && expected.includes(error.code)) return result;
    observer.violation('C1', `a good request about a delayed message failed: ${error}`);
    return result;
  }
}

function isTooLate(result: CallResult): boolean {
  return (
    result.kind === 'failure' &&
    result.error instanceof BrokerError &&
    result.error.code === 'invalidHandle'
  );
}
