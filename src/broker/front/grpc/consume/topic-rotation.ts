/**
 * A simple consumer polls its topics in rotation, one in each call. While it waits at an idle topic, it gets nothing from the
 * others. So with several topics its polls are short, and do not wait at all while it finds messages.
 *
 * Its polls also rotate among the nodes, so each node decides by the share that it sees.
 */
import { LruCache } from '../../../../base/lru-cache.ts';
import { TOPIC_ROTATION as LIMITS } from '../limits.ts';

/** Invariant: `#credits` has only positive, bounded values. */
export class TopicRotation {
  /** By client: how many empty polls may still end at once. Only deliveries add to it, so no client spins. */
  readonly #credits = new LruCache<string, number>(LIMITS.clientsMax);

  waitMsMax(clientId: string, topicCount: number): number {
    if (topicCount < 2) return Number.POSITIVE_INFINITY;
    if ((this.#credits.get(clientId) ?? 0) > 0) return 0;
    return Math.max(LIMITS.waitMsMin, Math.floor(LIMITS.roundMs / (topicCount - 1)));
  }

  onAnswer(clientId: string, topicCount: number, isEmpty: boolean): void {
    if (topicCount < 2) return;
    // Twice the other topics, since this node may see more than its share of the idle ones.
    const earned = 2 * (topicCount - 1);
    const credit = (this.#credits.get(clientId) ?? 0) + (isEmpty ? -1 : earned);
    if (credit <= 0) this.#credits.delete(clientId);
    else this.#credits.set(clientId, Math.min(credit, earned * LIMITS.savedRoundsMax));
  }
}
