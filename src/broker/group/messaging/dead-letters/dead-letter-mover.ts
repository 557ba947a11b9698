/**
 * Moves a message that a consumer group cannot consume to its dead-letter topic. One entry holds the copy and the
 * acknowledgement, so the message is in exactly one of the two places, unless the letter holds it (ADR-43).
 *
 * Apply cannot refuse the copy, so the message is locked and checked again before the move.
 */

import { assert } from '../../../../base/assert.ts';
import type { Term } from '../../../../base/units.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { deadLetterOf } from '../../../../protocol/message-contents.ts';
import type { Death, DeathReason } from '../../../../protocol/requests/dead-letters.ts';
import type {
  GroupConfig,
  HandleOutcome,
  InFlight,
  TopicConfig,
} from '../../../../store/state/derived-state.ts';
import { STEPS } from '../../../common/limits/consume.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { type MessageKey, messageKey } from '../../core/leader/message-locks.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { roughSizeOf } from '../../core/leader/record-batch.ts';
import { type DeliveryName, deliveryOf, hasSuccessor } from '../../core/messages/in-flight.ts';
import { readMessage } from '../../core/messages/message-reader.ts';
import { mustHold } from './holding-letters.ts';

export interface ExpiredDelivery {
  readonly group: GroupConfig;
  readonly topic: TopicConfig;
  readonly queueId: number;
  readonly inFlight: InFlight;
}

/** Conditions that need the contents of the message. */
export interface MoveConditions {
  readonly reason: DeathReason;
  readonly mayMove: (message: StoredMessage) => boolean;
  readonly onMoved: (message: StoredMessage) => void;
}

/** Needs no second check: the attempt count of a delivery never changes. */
export const OUT_OF_ATTEMPTS: MoveConditions = {
  reason: 'expired',
  mayMove: () => true,
  onMoved: () => undefined,
};

/** Invariant: `#openCount` and `#openBytes` cover exactly the background moves that have not ended. */
export class DeadLetterMover {
  readonly #context: GroupContext;
  readonly #onIdle: () => void;
  /** The moves in the background. */
  #openCount = 0;
  #openBytes = 0;

  /** @param onIdle called when the last move in the background has ended */
  constructor(context: GroupContext, onIdle: () => void = () => undefined) {
    this.#context = context;
    this.#onIdle = onIdle;
  }

  /** Returns a mover with a separate budget for background moves. */
  withOwnRoom(onIdle: () => void): DeadLetterMover {
    return new DeadLetterMover(this.#context, onIdle);
  }

  /** Whether another move may begin in the background. */
  get hasRoom(): boolean {
    return this.#openCount < STEPS.movesMax && this.#openBytes < STEPS.movesSizeBytesMax;
  }

  /** Moves the message on behalf of the holder of the delivery. */
  async move(name: DeliveryName, reason: DeathReason, error?: string): Promise<HandleOutcome> {
    const { locks, proposer, replica } = this.#context;
    return locks.withLock(keyOf(name), async () => {
      const term = proposer.requireTerm();
      const inFlight = deliveryOf(replica.state, name);
      if (typeof inFlight === 'string') return inFlight;
      const message = await this.#read(name);
      return message === null
        ? 'gone'
        : this.#moveLocked(term, name, message, { inFlight, reason, ...(error && { error }) });
    });
  }

  /** Moves the message of an expired delivery. Requires room. Does nothing while the message is locked. */
  moveInBackground(
    { group, topic, queueId, inFlight }: ExpiredDelivery,
    { reason, mayMove, onMoved }: MoveConditions = OUT_OF_ATTEMPTS,
  ): void {
    const { locks, proposer, replica, time } = this.#context;
    const { queueOffset, deliveryId } = inFlight;
    const name = { group: group.group, topic: topic.topic, queueId, queueOffset, deliveryId };
    const release = locks.tryLock(keyOf(name));
    if (release === null) return;
    const sizeBytes = replica.state.queueUnit(topic.topic, queueId, queueOffset)?.sizeBytes ?? 0;
    this.#openCount++;
    this.#openBytes += sizeBytes;
    runInBackground(async () => {
      try {
        const term = proposer.requireTerm();
        const inFlight = deliveryOf(replica.state, name);
        if (typeof inFlight === 'string' || inFlight.invisibleUntilMs > time.nowMs()) return;
        const message = await this.#read(name);
        if (message === null || !mayMove(message)) return;
        const outcome = await this.#moveLocked(term, name, message, { inFlight, reason });
        if (outcome === 'ok') onMoved(message);
      } finally {
        release();
        this.#openBytes -= sizeBytes;
        if (--this.#openCount === 0) {
          assert(this.#openBytes === 0, 'an idle mover holds no bytes');
          this.#onIdle();
        }
      }
    });
  }

  async #moveLocked(
    term: Term,
    name: DeliveryName,
    message: StoredMessage,
    { inFlight, ...cause }: { readonly inFlight: InFlight } & Pick<Death, 'reason' | 'error'>,
  ): Promise<HandleOutcome> {
    const { appender, counters, metadata, replica, storeHost, time, wake } = this.#context;
    const { group, topic, queueId, queueOffset, deliveryId } = name;
    // A consumer group that was deleted meanwhile has no settings, so the default topic is used.
    const config = replica.state.group(group) ?? { group, deadLetterTopic: null };
    const target = (await metadata.deadLetterTopic(deadLetterTopicOf(config))).topic;
    const { attempt: attempts, clientId } = inFlight;
    const death = { group, topic, queueId, queueOffset, attempts, clientId, ...cause };
    const note = {
      kind: 'originalNote',
      topic,
      queueId,
      queueOffset,
      deadLetterTopic: target,
    } as const;
    const { others } = await appender.append(target, 0, {
      term,
      messages: [(place) => deadLetterOf(message, death, target, place, storeHost)],
      commands: [
        commandRecord({
          kind: 'acknowledge',
          group,
          topic,
          deliveries: [{ queueId, queueOffset, deliveryId }],
          atMs: time.nowMs(),
          isDead: true,
          ...(mustHold(replica.state, name) && { holdingLetterIn: target }),
        }),
        commandRecord(note),
      ],
      sizeBytes: roughSizeOf(message),
      whenMoved: 'passOn',
    });
    const [result] = others;
    assert(result?.kind === 'acknowledged', 'an acknowledgement has its own result');
    counters.deadLettered++;
    if (hasSuccessor(replica.state, name)) wake(group, topic);
    return result.outcomes[0] ?? 'gone';
  }

  /** null if retention has removed the message. */
  async #read({ topic, queueId, queueOffset }: DeliveryName): Promise<StoredMessage | null> {
    const { log, state } = this.#context.replica;
    const unit = state.queueUnit(topic, queueId, queueOffset);
    return unit === null ? null : readMessage({ log, state }, unit);
  }
}

function keyOf({ group, topic, queueId, queueOffset }: DeliveryName): MessageKey {
  return messageKey(group, topic, queueId, queueOffset);
}
