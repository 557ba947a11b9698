/**
 * Lite topics: some have one subscriber, one is shared, and one finds its subscriber only when the storm is over. Nobody
 * gets a message of one that it never asked for, each comes in its order, and none is missing.
 */

import {
  BrokerError,
  type BrokerRequest,
  type DeliveredMessage,
  type OutgoingMessage,
} from '../../src/broker/common/broker-api.ts';
import { Prng } from '../prng.ts';
import type { StackNode } from './stack-node.ts';
import type { CallResult, StackWorld } from './stack-world.ts';

const TOPIC = 'chats';
const GROUP = 'servers';
/** What each consumer subscribes to, sooner or later. */
const WANTED: Readonly<Record<string, readonly string[]>> = {
  'server-0': ['s0', 's1', 'shared'],
  'server-1': ['s2', 'shared'],
};
const LATE = 'late';
const LITE_TOPICS = ['s0', 's1', 's2', 'shared', LATE];
const PAUSE_MS_MAX = 400;
const TIMEOUT_MS = 2_000;
const INVISIBLE_MS = 1_000;

export class Chats {
  readonly #world: StackWorld;
  readonly #random: Prng;
  /** By lite topic: how many are known to be in the log. */
  readonly #stored = new Map<string, number>();
  /** By lite topic: the number up to which somebody has acknowledged, whatever came of it. */
  readonly #acknowledging = new Map<string, number>();
  readonly #seen = new Map<string, number>();
  /** Those that still send. */
  #producing = 0;
  #answering: StackNode | null = null;
  stopping = false;

  constructor(world: StackWorld) {
    this.#world = world;
    this.#random = new Prng(world.seed, 'chats');
  }

  start(): void {
    for (const liteTopic of LITE_TOPICS) {
      this.#producing++;
      void this.#produce(liteTopic).finally(() => this.#producing--);
    }
    for (const clientId of Object.keys(WANTED)) void this.#consume(clientId);
  }

  /** Lite topics whose last message nobody has seen. */
  get missing(): readonly string[] {
    return [...this.#stored]
      .filter(([liteTopic, count]) => (this.#seen.get(liteTopic) ?? 0) < count)
      .map(([liteTopic, count]) => `${liteTopic} ${count}`);
  }

  /** Nothing is missing, and nothing more will be sent. */
  get isOver(): boolean {
    return this.#producing === 0 && this.missing.length === 0;
  }

  /** The next one when the one before is stored. */
  async #produce(liteTopic: string): Promise<void> {
    for (let number = 1; !this.stopping; number++) {
      await this.#world.sleep(this.#random.below(PAUSE_MS_MAX));
      const body = Buffer.from(`${number}`);
      const message: OutgoingMessage = {
        topic: TOPIC,
        messageId: `${liteTopic}.${number}`,
        body,
        bodyEncoding: 'identity',
        tag: null,
        keys: [],
        userProperties: {},
        bornTimestampMs: 1,
        bornHost: '10.1.0.4:8',
        traceContext: null,
        liteTopic,
      };
      for (;;) {
        const result = await this.#ask({ kind: 'send', messages: [message] });
        if (result.kind === 'answer') break;
        if (this.#world.observer.isBroken) return;
        await this.#world.sleep(PAUSE_MS_MAX);
      }
      this.#stored.set(liteTopic, number);
    }
  }

  async #consume(clientId: string): Promise<void> {
    while (!this.isOver) {
      if (this.#world.observer.isBroken) return;
      await this.#world.sleep(20 + this.#random.below(80));
      // As clients do it, in full and again and again.
      if (this.#random.chance(1, 8)) await this.#subscribe(clientId);
      const result = await this.#ask({
        kind: 'receive',
        group: GROUP,
        topic: TOPIC,
        filter: { tags: [] },
        batchSize: 8,
        invisibleMs: INVISIBLE_MS,
        autoRenew: false,
        waitMs: 300,
        clientId,
        attemptId: '',
        isLite: true,
      });
      if (result.kind !== 'answer' || result.response.kind !== 'received') continue;
      const { messages } = result.response;
      for (const message of messages) this.#check(clientId, message);
      const done = messages.filter(() => !this.#random.chance(1, 10));
      if (done.length === 0) continue;
      for (const { liteTopic = '', body } of done) {
        const number = Math.max(numberIn(body), this.#acknowledging.get(liteTopic) ?? 0);
        this.#acknowledging.set(liteTopic, number);
      }
      const handles = done.map(({ handle }) => handle);
      await this.#ask({ kind: 'ack', group: GROUP, topic: TOPIC, handles });
    }
  }

  async #subscribe(clientId: string): Promise<void> {
    await this.#ask({
      kind: 'liteSync',
      topic: TOPIC,
      group: GROUP,
      clientId,
      action: 'replace',
      from: null,
      liteTopics: this.#wantedBy(clientId),
    });
  }

  #wantedBy(clientId: string): readonly string[] {
    const wanted = WANTED[clientId] ?? [];
    return this.stopping ? [...wanted, LATE] : wanted;
  }

  #check(clientId: string, { messageId, liteTopic = '', body }: DeliveredMessage): void {
    const { observer } = this.#world;
    observer.note('told', clientId, messageId);
    observer.checkCount += 2;
    if (!this.#wantedBy(clientId).includes(liteTopic)) {
      observer.violation('A11', `${clientId} got ${messageId}, and never asked for it`);
    }
    const number = numberIn(body);
    const done = this.#acknowledging.get(liteTopic) ?? 0;
    if (number > done + 1) {
      observer.violation('A6', `${messageId} came when only ${done} before it were acknowledged`);
    }
    this.#seen.set(liteTopic, Math.max(number, this.#seen.get(liteTopic) ?? 0));
  }

  async #ask(request: BrokerRequest): Promise<CallResult> {
    const { nodes, observer } = this.#world;
    // In the storm anybody, afterwards whoever has answered: many messages come one after the other.
    const known = this.stopping ? this.#answering : null;
    const node = known ?? this.#random.pick(nodes);
    const result = await this.#world.call(node, request, TIMEOUT_MS);
    this.#answering = result.kind === 'answer' ? node : null;
    if (result.kind !== 'failure') return result;
    const { error } = result;
    // The group has not agreed on lite topics yet.
    const expected = ['timeout', 'busy', 'topicNotFound', 'unsupported'];
    if (error instanceof BrokerError && expected.includes(error.code)) return result;
    observer.violation('C1', `a good request about a lite topic failed: ${error}`);
    return result;
  }
}

function numberIn(body: Uint8Array): number {
  return Number(Buffer.from(body).toString());
}
