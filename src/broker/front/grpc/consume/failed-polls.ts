/**
 * A push consumer's poll can time out while its delivery still commits, for example under the next leader. The client
 * repeats an attempt id only if it got no answer at all, so it would never ask for those messages. They would hold up
 * their message groups for a minute.
 *
 * The client's next poll here therefore uses the failed attempt's id, for which the leader repeats its deliveries.
 */
import { LruCache } from '../../../../base/lru-cache.ts';
import { BrokerError, type ReceiveRequest } from '../../../common/broker-api.ts';
import { FAILED_POLLS } from '../limits.ts';

/** Invariant: an attempt id leaves `#failed` when a poll takes it, so two new polls never borrow the same id. */
export class FailedPolls {
  /** Attempt ids that no poll uses now, by client, consumer group and topic. */
  readonly #failed = new LruCache<string, readonly string[]>(FAILED_POLLS.lanesMax);
  /** The id that was used in place of an attempt's own, in case the client repeats the attempt. */
  readonly #borrowed = new LruCache<string, string>(FAILED_POLLS.lanesMax);

  /** @param signal aborted if the client will get no answer */
  async poll<Answer>(
    request: ReceiveRequest,
    signal: AbortSignal,
    ask: (request: ReceiveRequest) => Promise<Answer>,
  ): Promise<Answer> {
    const { autoRenew, clientId, group, topic, attemptId: own } = request;
    if (!autoRenew || own === '') return ask(request);
    const lane = JSON.stringify([clientId, group, topic]);
    if (lane.length + own.length > FAILED_POLLS.nameLengthMax) return ask(request);
    const attemptId = this.#take(lane, own);
    try {
      return await ask(attemptId === own ? request : { ...request, attemptId });
    } catch (error) {
      const isUnknown = error instanceof BrokerError && error.code === 'timeout' && !signal.aborted;
      if (isUnknown || attemptId !== own) this.#add(lane, attemptId);
      throw error;
    }
  }

  #take(lane: string, own: string): string {
    const failed = this.#failed.get(lane) ?? [];
    const earlier = this.#borrowed.get(lane + own) ?? (failed.includes(own) ? own : failed[0]);
    if (earlier === undefined) return own;
    const left = failed.filter((id) => id !== earlier);
    if (left.length === 0) this.#failed.delete(lane);
    else this.#failed.set(lane, left);
    this.#borrowed.set(lane + own, earlier);
    return earlier;
  }

  #add(lane: string, attemptId: string): void {
    const failed = new Set(this.#failed.get(lane)).add(attemptId);
    this.#failed.set(lane, [...failed].slice(0, FAILED_POLLS.attemptsPerLaneMax));
  }
}
