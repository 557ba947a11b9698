/**
 * Tools of RocketMQ 4 ask a question at each broker name of a route, and show all that they get. A group has two names there
 * (docs/protocol/remoting.md), whose nodes both pass the question on to the leader. So only the first of the two nodes gets an
 * answer. Which one that is does not matter: right after a change of leader neither may be the one that leads.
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

  /** Whether another node has asked the same for this client just now. */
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
