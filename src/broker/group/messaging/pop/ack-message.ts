/**
 * Acknowledge: the consumer group has finished with a message. Repeating it is harmless, since a message that is gone
 * was acknowledged before. An expired delivery can still be acknowledged until the message is redelivered. Each request is
 * proposed at once, so that it joins the next entry.
 *
 * An outcome that the state already shows is not proposed; a majority confirms instead that the state is current.
 */

import { assert, unreachable } from '../../../../base/assert.ts';
import type { DerivedState, HandleOutcome } from '../../../../store/state/derived-state.ts';
import type { InFlightMessages } from '../../../../store/state/tables/consumers/queue-order.ts';
import { type AckOutcome, type AckRequest, BrokerError } from '../../../common/broker-api.ts';
import { CONSUME_LIMITS } from '../../../common/limits/consume.ts';
import type { ReceiptHandle } from '../../../common/receipt-handle.ts';
import type { GroupContext } from '../../core/context.ts';
import { freshAnswer } from '../../core/leader/fresh-answer.ts';
import { messageKey, type ReleaseLock } from '../../core/leader/message-locks.ts';
import { deliveryOf, handleFor, hasSuccessor } from '../../core/messages/in-flight.ts';

/** The outcomes of one request, which its parts fill in. */
interface Answer {
  readonly outcomes: AckOutcome[];
  /** An outcome was read from state, not decided in the log. */
  isRead: boolean;
}

/** A handle of the request, with the lock of its message. */
interface Locked {
  readonly at: number;
  readonly handle: ReceiptHandle;
  readonly release: ReleaseLock;
}

interface TopicPart {
  readonly locked: Locked[];
  /** By queue id. */
  readonly lockNames: string[];
}

export class AckMessage {
  readonly #context: GroupContext;
  readonly #onAcknowledged: (group: string, topic: string) => void;

  constructor(context: GroupContext, onAcknowledged: (group: string, topic: string) => void) {
    this.#onAcknowledged = onAcknowledged;
    this.#context = context;
  }

  async acknowledge(request: AckRequest): Promise<readonly AckOutcome[]> {
    checkCount(request.handles.length);
    const { outcomes } = await freshAnswer(
      this.#context.replica,
      () => this.#decide(request),
      ({ isRead }) => isRead,
    );
    return outcomes;
  }

  /** Unlocked messages are decided together. Each of the others waits for its own lock. */
  async #decide(request: AckRequest): Promise<Answer> {
    const { locks, replica } = this.#context;
    const answer: Answer = { outcomes: request.handles.map(() => 'invalidHandle'), isRead: false };
    const handles = request.handles.map((text) => handleFor(replica.state, request, text));
    // A request may name messages of its topic and of that topic's lite home.
    const byTopic = new Map<string, TopicPart>();
    const work: Promise<void>[] = [];
    handles.forEach((handle, at) => {
      if (handle === null) return;
      const { group, topic, queueId, queueOffset } = handle;
      let part = byTopic.get(topic);
      if (part === undefined) {
        if (replica.state.topic(topic) === null) {
          answer.isRead = true;
          return;
        }
        part = { locked: [], lockNames: [] };
        byTopic.set(topic, part);
      }
      part.lockNames[queueId] ??= messageKey(group, topic, queueId, queueOffset).name;
      const key = { name: part.lockNames[queueId], queueOffset };
      const release = locks.tryLock(key);
      if (release !== null) part.locked.push({ at, handle, release });
      else
        work.push(
          locks.lock(key).then((late) => this.#settle([{ at, handle, release: late }], answer)),
        );
    });
    for (const { locked } of byTopic.values())
      if (locked.length > 0) work.push(this.#settle(locked, answer));
    await (work.length === 1 ? work[0] : Promise.all(work));
    return answer;
  }

  /** @param locked handles of one consumer group and topic; their locks are released */
  async #settle(locked: readonly Locked[], answer: Answer): Promise<void> {
    const { replica, counters, wake } = this.#context;
    const { group, topic } = locked[0]!.handle; // never empty
    // A poll may skip a message while it is locked.
    let wakes = true;
    try {
      const before = progressOnce(replica.state);
      const open = locked.filter(({ at, handle }) => {
        const inFlight = deliveryOf(replica.state, handle, before(handle));
        if (typeof inFlight !== 'string') return true;
        answer.outcomes[at] = ackOutcomeOf(inFlight);
        answer.isRead = true;
        return false;
      });
      const deliveries = open.map(({ handle }) => handle);
      const outcomes = open.length === 0 ? [] : await this.#propose(group, topic, deliveries);
      outcomes.forEach((outcome, number) => {
        if (outcome === 'ok') counters.acknowledged++;
        answer.outcomes[open[number]!.at] = ackOutcomeOf(outcome); // one for each
      });
      const after = progressOnce(replica.state);
      wakes =
        (open.length > 0 && open.length < locked.length) ||
        open.some(({ handle }) => hasSuccessor(replica.state, handle, after(handle)));
    } finally {
      for (const { release } of locked) release();
      if (wakes) wake(group, topic);
      else this.#onAcknowledged(group, topic);
    }
  }

  async #propose(
    group: string,
    topic: string,
    deliveries: readonly ReceiptHandle[],
  ): Promise<readonly HandleOutcome[]> {
    const { proposer, time } = this.#context;
    const command = { kind: 'acknowledge', group, topic, deliveries, atMs: time.nowMs() } as const;
    const result = await proposer.proposeCommand(proposer.requireTerm(), command);
    assert(result.kind === 'acknowledged', 'an acknowledgement has its own result');
    assert(result.outcomes.length === deliveries.length, 'each delivery has its outcome');
    return result.outcomes;
  }
}

/** Looks each queue up once, for handles of one consumer group and topic. Valid until the next entry is applied. */
function progressOnce(state: DerivedState): (handle: ReceiptHandle) => InFlightMessages {
  const byQueue: InFlightMessages[] = [];
  return ({ group, queueId, topic }) => {
    byQueue[queueId] ??= state.inFlightOf(group, topic, queueId);
    return byQueue[queueId];
  };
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
    `The acknowledgement names ${count} messages; 1 to ${CONSUME_LIMITS.handlesPerAckMax} are allowed. Split it into smaller requests.`,
  );
}
