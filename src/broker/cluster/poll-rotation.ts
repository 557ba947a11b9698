/**
 * Chooses the broker group with which a poll begins. The groups rotate, so that a client which polls one node reaches all.
 * But a poll that another group answers crosses to it, and so does each acknowledgement. So while this node's group fills whole
 * batches, most polls stay.
 */
import { LruCache } from '../../base/lru-cache.ts';
import type { ReceiveRequest } from '../common/broker-api.ts';
import { OTHER_GROUPS } from '../common/limits/cluster.ts';

export interface PollStart {
  /** Differs for each poll of this process. */
  readonly pollNumber: number;
  /** The broker groups in the order in which to ask them. */
  order(holders: readonly string[]): readonly string[];
  onAnswer(brokerGroup: string, messageCount: number): void;
}

/** Invariant: the states are a bounded cache. Losing one only changes where a rotation starts. */
export class PollRotation {
  readonly #groupId: string;
  /** By consumer group and topic. */
  readonly #states = new LruCache<string, { position: number; staysLeft: number }>(
    OTHER_GROUPS.pollRotationsMax,
  );
  #pollCount = 0;

  constructor(groupId: string) {
    this.#groupId = groupId;
  }

  next({ group, topic, batchSize }: ReceiveRequest): PollStart {
    const pollNumber = this.#pollCount++;
    const key = `${group} ${topic}`;
    const state = this.#states.get(key) ?? { position: pollNumber, staysLeft: 0 };
    this.#states.set(key, state);
    const isStaying = state.staysLeft > 0;
    const { position } = state;
    if (isStaying) state.staysLeft -= 1;
    else state.position += 1;
    return {
      pollNumber,
      order: (holders) => {
        const ownAt = isStaying ? holders.indexOf(this.#groupId) : -1;
        const firstAt = ownAt >= 0 ? ownAt : position % holders.length;
        return [...holders.slice(firstAt), ...holders.slice(0, firstAt)];
      },
      onAnswer: (brokerGroup, messageCount) => {
        if (brokerGroup !== this.#groupId) return;
        if (messageCount < batchSize) state.staysLeft = 0;
        else if (!isStaying) state.staysLeft = OTHER_GROUPS.pollStaysMax;
      },
    };
  }
}
