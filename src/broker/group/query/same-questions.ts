/**
 * RocketMQ 4 tools send a query to each broker name of a route and show all results. A broker group has two names there
 * (docs/protocol/remoting.md), and both nodes forward the query to the leader. To avoid duplicates, only the first of
 * them gets results. It need not be the leader: right after an election, neither may be.
 */
import type { FindByKeyRequest } from '../../common/broker-api.ts';
import { FOUND } from '../../common/limits.ts';

interface Asked {
  readonly node: string;
  readonly atMs: number;
}

export class SameQuestions {
  /** The oldest one first. */
  readonly #asked = new Map<string, Asked>();

  /** Whether another node has just forwarded the same query for this client. */
  isAnsweredElsewhere(request: FindByKeyRequest, nowMs: number): boolean {
    const { askedNode, client, fromMs, key, toMs, topic } = request;
    if (askedNode === undefined || client === undefined) return false;
    this.#forgetUntil(nowMs - FOUND.sameQuestionMs);
    const question = JSON.stringify([client, topic, key, fromMs, toMs]);
    const before = this.#asked.get(question);
    if (before !== undefined && before.node !== askedNode) return true;
    this.#asked.delete(question);
    this.#asked.set(question, { node: askedNode, atMs: nowMs });
    return false;
  }

  #forgetUntil(untilMs: number): void {
    for (const [question, { atMs }] of this.#asked) {
      if (atMs > untilMs && this.#asked.size < FOUND.sameQuestionsMax) return;
      this.#asked.delete(question);
    }
  }
}
