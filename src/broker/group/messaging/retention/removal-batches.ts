import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { Cut } from '../../core/leader/stepwise-removal.ts';

/** The account visits each consumer group in each queue that loses messages. This many visits cost as much as one queue. */
const GROUPS_PER_QUEUE_COST = 8;

/** The fixed cost of a topic in a batch, in units of one queue. */
const TOPIC_COST = 2;

export type { Cut };

/** Invariant: `#queueCount` is the cost of `#cuts`, and is below the maximum between calls. */
export class RemovalBatches {
  readonly #state: DerivedState;
  readonly #queueCountMax: number;
  readonly #cuts: Cut[] = [];
  #queueCount = 0;

  constructor(state: DerivedState, queueCountMax: number) {
    this.#queueCountMax = queueCountMax;
    this.#state = state;
  }

  /** The batch that is not full yet. */
  get rest(): readonly Cut[] {
    return this.#cuts;
  }

  /**
   * Adds the queues of the topic that have messages.
   * @returns the batches that are full now
   */
  add({ topic, beforeOffset }: Cut): readonly (readonly Cut[])[] {
    const state = this.#state;
    const queueCount = state.topic(topic)?.queueCount ?? 0;
    const full: (readonly Cut[])[] = [];
    const groupCount = state.tables.topicAccounts.get(state.topicNumber(topic))?.groupCount ?? 0;
    const weight = 1 + groupCount / GROUPS_PER_QUEUE_COST;
    let fromQueueId = 0;
    let countBefore = this.#queueCount;
    for (let toQueueId = 1; toQueueId <= queueCount; toQueueId++) {
      const { min, next } = state.queueRange(topic, toQueueId - 1);
      // Each command looks up once what its topic keeps, which costs `TOPIC_COST`.
      if (min < next)
        this.#queueCount += weight + (this.#queueCount === countBefore ? TOPIC_COST : 0);
      const isFull = this.#queueCount >= this.#queueCountMax;
      const isLast = toQueueId === queueCount;
      if (!(isLast || isFull) || this.#queueCount === countBefore) continue;
      const cut = { topic, beforeOffset };
      this.#cuts.push(isLast && fromQueueId === 0 ? cut : { ...cut, fromQueueId, toQueueId });
      if (!isFull) break;
      full.push(this.#cuts.splice(0));
      this.#queueCount = 0;
      countBefore = 0;
      fromQueueId = toQueueId;
    }
    return full;
  }
}
