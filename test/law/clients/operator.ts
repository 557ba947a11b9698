/** The `mq-raft` command line: requests at the port for administration, and the views that the model is told of. */

import { QueueOffset, Term } from '../../../src/base/units.ts';
import {
  type AnswerTo,
  type BrokerRequest,
  type DeadLetter,
  isAnswerTo,
} from '../../../src/broker/common/broker-api.ts';
import { isUnconfirmed } from '../../../src/protocol/requests/follower-reads.ts';
import type { Letter, Send } from '../model/facts.ts';
import type { World } from '../world/world.ts';
import { tokenOf } from './bodies.ts';
import type { ConsumerGroup } from './consumer-group.ts';

const CALL_MS = 10_000;
const PAUSE_MS = 500;

export interface KnownLetter {
  readonly letter: DeadLetter;
  readonly send: Send;
  readonly seen: Letter;
}

export class Operator {
  /** When a request last had to be repeated. */
  repeatedMs = -1;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Asks until the outcome is known. @returns null: it is refused */
  async ask<Request extends BrokerRequest>(request: Request): Promise<AnswerTo<Request> | null> {
    const { brokers, random, timeline } = this.#world;
    const call = { request, remainingMs: CALL_MS, hops: 0, leaderTerm: Term(0), retried: false };
    for (;;) {
      const node = random.pick([...brokers.nodes.values()]);
      const link = node.accept();
      const reply = await node.call(link, call, new AbortController().signal);
      link.cut();
      const answer = reply?.kind === 'answer' ? reply.response : null;
      if (answer !== null && isAnswerTo(request, answer) && !isUnconfirmed(answer))
        return answer as AnswerTo<Request>;
      if (reply?.kind === 'failure' && reply.code === 'internal') throw new Error(reply.message);
      if (reply?.kind === 'failure' && reply.code !== 'timeout') return null;
      this.repeatedMs = timeline.monotonicMs();
      await timeline.sleep(PAUSE_MS);
    }
  }

  async createTopic(topic: string): Promise<void> {
    const queueCount = 1 + this.#world.random.below(4);
    await this.ask({ kind: 'topicPut', topic, queueCount });
  }

  async createGroup({ name: group, maxAttempts, deadLetterTopic }: ConsumerGroup): Promise<void> {
    const policy = { maxAttempts, deadLetterTopic, firstDelayMs: 1_000, lastDelayMs: 4_000 };
    await this.ask({ kind: 'groupChange', group, mayCreate: true, ...policy });
  }

  async listLetters({ name: group, reader }: ConsumerGroup): Promise<readonly KnownLetter[]> {
    const { has, ledger, timeline } = this.#world;
    const asked = { group, countMax: 256, ...(has('follower reads') && { allowsFollower: true }) };
    const known: KnownLetter[] = [];
    for (let from = QueueOffset(0); ; ) {
      const page = await this.ask({ kind: 'deadLetterList', ...asked, from });
      for (const letter of page?.letters ?? []) {
        const token = tokenOf(letter.body, letter.bodyEncoding === 'gzip' ? 'gzip' : 'none');
        // Lite topics are stored beside the topic that clients name.
        const topic = letter.topic.replace('%LITE%', '');
        const send = ledger.find({ topic, token, bornMs: letter.bornTimestampMs });
        if (send === null) {
          ledger.violate(
            'unknown',
            `${group} has a letter of ${token} in ${letter.topic}`,
            null,
            reader,
          );
          continue;
        }
        const diedMs = letter.diedAtMs - timeline.wallMs() + ledger.nowMs();
        const seen = ledger.letterSeen(
          reader,
          send,
          `${letter.letterOffset} of ${diedMs} ms`,
          diedMs,
        );
        known.push({ letter, send, seen });
      }
      if (page === null || page.next >= page.end) return known;
      from = page.next;
    }
  }

  /** @returns the lag of the group in all topics */
  async reportLag({ name: group }: ConsumerGroup): Promise<number> {
    const { ledger } = this.#world;
    const fromMs = ledger.nowMs();
    const queues = (await this.ask({ kind: 'groupDescribe', group }))?.group.queues ?? [];
    const lags = new Map<string, number>();
    for (const { topic, lag } of queues) lags.set(topic, (lags.get(topic) ?? 0) + lag);
    ledger.lagReports.push({ group, lags, fromMs, untilMs: ledger.nowMs() });
    return queues.reduce((sum, { lag }) => sum + lag, 0);
  }
}
