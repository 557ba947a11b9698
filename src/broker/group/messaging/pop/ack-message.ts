/**
 * Acknowledge: the consumer group has finished with a message. A message that is already finished gets an OK, so that a
 * request can be repeated. The state does not keep how it ended, so a dead letter gets that OK too, and stays.
 * An expired delivery can still be acknowledged until the message is redelivered. Each request is proposed at once, so
 * that it joins the next entry.
 *
 * An outcome that the state already shows is not proposed; a majority confirms instead that the state is current.
 */

import { assert, unreachable } from '../../../../base/assert.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import type { DerivedState, HandleOutcome } from '../../../../store/state/derived-state.ts';
import type { AcknowledgedDelivery } from '../../../../store/state/tables/consumers/formats.ts';
import type { InFlightMessages } from '../../../../store/state/tables/consumers/queue-order.ts';
import { type AckOutcome, type AckRequest, BrokerError } from '../../../common/broker-api.ts';
import { CONSUME_LIMITS } from '../../../common/limits/consume.ts';
import type { ReceiptHandle } from '../../../common/receipt-handle.ts';
import type { GroupContext } from '../../core/context.ts';
import { freshAnswer } from '../../core/leader/fresh-answer.ts';
import { messageKey } from '../../core/leader/message-locks.ts';
import { deliveryOf, handleFor, hasSuccessor } from '../../core/messages/in-flight.ts';

/** One request, whose outcomes its parts fill in. */
interface Answer {
  /** null: invalid. */
  readonly handles: readonly (ReceiptHandle | null)[];
  readonly outcomes: AckOutcome[];
  /** An outcome was read from state, not decided in the log. */
  isRead: boolean;
}

/** Handles of one topic whose messages are locked. */
interface Part {
  /** The positions of the handles in the request. */
  readonly places: number[];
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
    const handles = request.handles.map((text) => handleFor(replica.state, request, text));
    const answer: Answer = { handles, outcomes: handles.map(() => 'invalidHandle'), isRead: false };
    // A request may name messages of its topic and of that topic's lite home.
    const byTopic = new Map<string, Part>();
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
        part = { places: [], lockNames: [] };
        byTopic.set(topic, part);
      }
      part.lockNames[queueId] ??= messageKey(group, topic, queueId, queueOffset).name;
      if (locks.tryTake(part.lockNames[queueId], queueOffset)) part.places.push(at);
      else work.push(this.#settleLater(handle, { ...part, places: [at] }, answer));
    });
    for (const part of byTopic.values())
      if (part.places.length > 0) work.push(this.#settle(part, answer));
    await (work.length === 1 ? work[0] : Promise.all(work));
    return answer;
  }

  async #settleLater(handle: ReceiptHandle, part: Part, answer: Answer): Promise<void> {
    await this.#context.locks.take(part.lockNames[handle.queueId]!, handle.queueOffset); // set by the caller
    await this.#settle(part, answer);
  }

  /** Releases the locks of the part. */
  async #settle({ lockNames, places }: Part, answer: Answer): Promise<void> {
    const { counters, locks, replica, wake } = this.#context;
    const handleAt = (at: number) => answer.handles[at]!; // a part has only valid ones
    const { group, topic } = handleAt(places[0]!); // never empty
    // Wake the polls by default, because one may have skipped a message while it was locked.
    let wakes = true;
    try {
      const before = progressOnce(replica.state);
      const byQueue: number[][] = [];
      for (const at of places) {
        const handle = handleAt(at);
        const isOpen = before(handle).deliveries.idAt(handle.queueOffset) === handle.deliveryId;
        const inFlight = isOpen ? null : deliveryOf(replica.state, handle, before(handle));
        if (typeof inFlight === 'string') {
          answer.outcomes[at] = ackOutcomeOf(inFlight);
          answer.isRead = true;
        } else {
          byQueue[handle.queueId] ??= [];
          byQueue[handle.queueId]?.push(at);
        }
      }
      const open = ([] as number[]).concat(...Object.values(byQueue));
      const deliveries = open.map(handleAt);
      const outcomes = open.length === 0 ? [] : await this.#propose(group, topic, deliveries);
      outcomes.forEach((outcome, number) => {
        if (outcome === 'ok') counters.acknowledged++;
        answer.outcomes[open[number]!] = ackOutcomeOf(outcome); // one for each
      });
      const after = progressOnce(replica.state);
      wakes =
        (open.length > 0 && open.length < places.length) ||
        deliveries.some((handle) => hasSuccessor(replica.state, handle, after(handle)));
    } finally {
      for (const at of places)
        locks.give(lockNames[handleAt(at).queueId]!, handleAt(at).queueOffset); // set with the place
      if (wakes) wake(group, topic);
      else this.#onAcknowledged(group, topic);
    }
  }

  async #propose(
    group: string,
    topic: string,
    handles: readonly ReceiptHandle[],
  ): Promise<readonly HandleOutcome[]> {
    const { proposer, state, time } = this.#context;
    const deliveries = state.featureLevel >= LEVEL_OF.deliveryRanges ? rangesOf(handles) : handles;
    const command = { kind: 'acknowledge', group, topic, deliveries, atMs: time.nowMs() } as const;
    const result = await proposer.proposeCommand(proposer.requireTerm(), command);
    assert(result.kind === 'acknowledged', 'an acknowledgement has its own result');
    assert(result.outcomes.length === handles.length, 'each delivery has its outcome');
    return result.outcomes;
  }
}

/** Merges adjacent handles into ranges, and keeps their order. */
function rangesOf(handles: readonly ReceiptHandle[]): readonly AcknowledgedDelivery[] {
  const ranges: (ReceiptHandle & { followingCount?: number })[] = [];
  for (const handle of handles) {
    const last = ranges.at(-1);
    const count = (last?.followingCount ?? 0) + 1;
    const isNext =
      last?.queueId === handle.queueId &&
      last.deliveryId === handle.deliveryId &&
      last.queueOffset + count === handle.queueOffset;
    if (!isNext) ranges.push(handle);
    else if (count > 1) last.followingCount = count;
    else ranges[ranges.length - 1] = { ...last, followingCount: count };
  }
  return ranges;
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
