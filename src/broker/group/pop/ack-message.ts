/**
 * Acknowledge: the consumer group has finished with a message. Repeating it is harmless, since a message that is gone
 * was acknowledged before. An expired delivery can still be acknowledged until the message is redelivered. Concurrent
 * acknowledgements share one command.
 *
 * An outcome that the state already shows is not proposed; a majority confirms instead that the state is current.
 */

import { assert, unreachable } from '../../../base/assert.ts';
import type { HandleOutcome } from '../../../store/state/derived-state.ts';
import type { AcknowledgedDelivery } from '../../../store/state/tables/consumers/formats.ts';
import { type AckOutcome, type AckRequest, BrokerError } from '../../common/broker-api.ts';
import { CONSUME_LIMITS } from '../../common/limits.ts';
import type { ReceiptHandle } from '../../common/receipt-handle.ts';
import type { GroupContext } from '../context.ts';
import { freshAnswer } from '../leader/fresh-answer.ts';
import { GroupCommitQueue } from '../leader/group-commit-queue.ts';
import { traceTime } from '../leader/leader-time.ts';
import { messageKey } from '../leader/message-locks.ts';
import { deliveryOf, handleFor, hasSuccessor } from '../messages/in-flight.ts';

interface AckEnd {
  readonly outcome: AckOutcome;
  /** The outcome was read from state, not decided in the log. */
  readonly isRead: boolean;
}

type Lane = GroupCommitQueue<AcknowledgedDelivery, HandleOutcome>;

/** The approximate size of one delivery in a command; only used to bound batches. */
const DELIVERY_SIZE_BYTES = 48;

export class AckMessage {
  readonly #context: GroupContext;
  readonly #lanes = new Map<string, Lane>();

  constructor(context: GroupContext) {
    this.#context = context;
  }

  async acknowledge(request: AckRequest): Promise<readonly AckOutcome[]> {
    checkCount(request.handles.length);
    const ends = await freshAnswer(
      this.#context.replica,
      () => Promise.all(request.handles.map((text) => this.#acknowledgeOne(request, text))),
      (made) => made.some(({ isRead }) => isRead),
    );
    return ends.map(({ outcome }) => outcome);
  }

  async #acknowledgeOne(request: AckRequest, text: string): Promise<AckEnd> {
    const { replica, locks, counters, wake } = this.#context;
    const handle = handleFor(replica.state, request, text);
    if (handle === null) return { outcome: 'invalidHandle', isRead: false };
    const { group, topic, queueId, queueOffset, deliveryId } = handle;
    if (replica.state.topic(topic) === null) return { outcome: 'invalidHandle', isRead: true };
    const key = messageKey(group, topic, queueId, queueOffset);
    return locks.withLock(key, async () => {
      const inFlight = deliveryOf(replica.state, handle);
      if (typeof inFlight === 'string') return { outcome: ackOutcomeOf(inFlight), isRead: true };
      try {
        const delivery = { queueId, queueOffset, deliveryId };
        const outcome = await this.#laneOf(handle).run(delivery, DELIVERY_SIZE_BYTES);
        if (outcome === 'ok') counters.acknowledged++;
        if (hasSuccessor(replica.state, handle)) wake(group, topic);
        return { outcome: ackOutcomeOf(outcome), isRead: false };
      } catch (error) {
        // A poll may have skipped the message while it was locked.
        wake(group, topic);
        throw error;
      }
    });
  }

  #laneOf({ group, topic }: ReceiptHandle): Lane {
    const key = `${group} ${topic}`;
    let lane = this.#lanes.get(key);
    if (lane === undefined) {
      lane = new GroupCommitQueue(
        (deliveries) => this.#flush(group, topic, deliveries),
        () => this.#lanes.delete(key),
      );
      this.#lanes.set(key, lane);
    }
    return lane;
  }

  async #flush(
    group: string,
    topic: string,
    deliveries: readonly AcknowledgedDelivery[],
  ): Promise<readonly HandleOutcome[]> {
    const { proposer, replica, time } = this.#context;
    const when = traceTime(replica.state, time);
    const command = { kind: 'acknowledge', group, topic, deliveries, ...when } as const;
    const result = await proposer.proposeCommand(proposer.requireTerm(), command);
    assert(result.kind === 'acknowledged', 'an acknowledgement has its own result');
    assert(result.outcomes.length === deliveries.length, 'each delivery has its outcome');
    return result.outcomes;
  }
}

function ackOutcomeOf(outcome: HandleOutcome): AckOutcome {
  switch (outcome) {
    case 'ok':
    case 'gone':
      return 'ok';
    case 'stale':
      return 'staleHandle';
    default:
      return unreachable(outcome);
  }
}

function checkCount(count: number): void {
  if (count > 0 && count <= CONSUME_LIMITS.handlesPerAckMax) return;
  throw new BrokerError(
    'badRequest',
    `The acknowledgement names ${count} messages, from 1 to ${CONSUME_LIMITS.handlesPerAckMax} are allowed. Send it in parts.`,
  );
}
