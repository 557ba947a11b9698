/**
 * Hands retries over from pull to pop. Pull consumers get their failed messages as copies in the retry topic. Once none
 * of them is left, pop consumers get the originals instead, each in its own queue, and the attempts keep counting. For a
 * copy that names no original, or has outlived it, they get the copy (addressed-retry.ts).
 *
 * Invariants:
 * - A copy is handed over once: its mark is applied together with the outcome.
 * - No member starts to pull meanwhile (QueueOwnership.whileReceiving).
 */

import { assert } from '../../../../base/assert.ts';
import { QueueOffset, type Term } from '../../../../base/units.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { sourcePlaceOf } from '../../../../protocol/message/migration-marks.ts';
import { deadLetterOf } from '../../../../protocol/message-contents.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { replays } from '../../../../store/state/features/dead-letters/replay-table.ts';
import type { DeathReason } from '../../../common/broker-api.ts';
import { RETRY_HAND_OVER as LIMITS } from '../../../common/limits/pull.ts';
import { senderOf } from '../../../common/message-identity.ts';
import { deadLetterTopicOf, retryTopicOf } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { roughSizeOf } from '../../core/leader/record-batch.ts';
import { readMessage } from '../../core/messages/message-reader.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import { allEnded } from '../produce/proposed-sends.ts';
import type { PutBack } from '../put-back/put-back.ts';
import type { MarkedCopy } from '../put-back/store-copy.ts';
import { storeAddressed } from './addressed-retry.ts';
import { rewindUnseenMembers, writePosition } from './position-commands.ts';
import type { QueueOwnership } from './queue-ownership.ts';
import {
  consumedTopicOf,
  hasOutlivedOriginal,
  isLeftBehind,
  namesOriginal,
  originalOf,
} from './retry-copy.ts';

/** A message in the retry topic. */
interface Copy {
  readonly group: string;
  readonly queueOffset: QueueOffset;
  readonly message: StoredMessage;
  /** The topic from which the consumer group first got the message; the retry topic if the copy names none. */
  readonly origin: string;
}

type Note = MarkedCopy['note'];

/** The run id in the marks of handed-over copies. */
const RUN_ID = 'retry';

export class RetryHandOver {
  readonly #context: GroupContext;
  readonly #ownership: QueueOwnership;
  readonly #putBack: PutBack;
  readonly #running = new Set<string>();
  /** For each consumer group, the topics whose retries no member will read (unread-retries.ts). */
  readonly #givenUp = new Map<string, ReadonlySet<string>>();

  constructor(context: GroupContext, ownership: QueueOwnership, putBack: PutBack) {
    this.#context = context;
    this.#ownership = ownership;
    this.#putBack = putBack;
  }

  /** Called when a member polls, or the retry topic has a new message. */
  begin(group: string): void {
    const { replica } = this.#context;
    const topic = retryTopicOf(group);
    if (replica.leadership() === null || this.#running.has(group)) return;
    if (replica.state.topic(topic) === null) return;
    this.#ownership.giveBackIfSilent(group, topic);
    if (this.#next(group) === null) return;
    this.#running.add(group);
    runInBackground(async () => {
      try {
        for (let next = this.#next(group); next !== null; next = this.#next(group)) {
          const queue = next;
          if (!(await this.#ownership.whileReceiving(group, () => this.#handOver(queue)))) return;
        }
      } finally {
        this.#running.delete(group);
      }
    });
  }

  /** From now on, retries of these topics and of no others become dead letters. */
  giveUp(group: string, topics: readonly string[]): void {
    if (topics.length === 0) this.#givenUp.delete(group);
    else this.#givenUp.set(group, new Set(topics));
  }

  hasBacklog(group: string): boolean {
    return this.#firstWithBacklog(group) !== null;
  }

  /** @returns null while members pull */
  #next(group: string): GroupQueue | null {
    const isPulled = this.#context.state.pulling.queues(group, retryTopicOf(group)).size > 0;
    return isPulled ? null : this.#firstWithBacklog(group);
  }

  #firstWithBacklog(group: string): GroupQueue | null {
    const { state } = this.#context.replica;
    const topic = retryTopicOf(group);
    if (state.group(group) === null) return null;
    for (let queueId = 0; queueId < (state.topic(topic)?.queueCount ?? 0); queueId++) {
      const queue = { group, topic, queueId };
      if (this.#firstOf(queue) < state.queueRange(topic, queueId).next) return queue;
    }
    return null;
  }

  #firstOf({ group, topic, queueId }: GroupQueue): QueueOffset {
    const { state } = this.#context.replica;
    const { min } = state.queueRange(topic, queueId);
    const { nextOffset } = state.inFlightOf(group, topic, queueId);
    return QueueOffset(Math.max(min, nextOffset));
  }

  /** @returns false if the next copy has to wait */
  async #handOver(queue: GroupQueue): Promise<boolean> {
    const { proposer, replica } = this.#context;
    if (this.#next(queue.group) === null) return false;
    const term = proposer.requireTerm();
    const { group, topic, queueId } = queue;
    const { next: end } = replica.state.queueRange(topic, queueId);
    const copies: Copy[] = [];
    const from = this.#firstOf(queue);
    let at = from;
    for (
      ;
      at < end && copies.length < LIMITS.countMax;
      at = replica.state.messageFrom(topic, queueId, at + 1)
    ) {
      const copy = await this.#read(queue, at);
      if (copy === null) continue;
      if (!this.#isGivenUp(copy) && replica.state.pulling.queues(group, copy.origin).size > 0) {
        // The original's topic may never be polled again, and this copy would block the copies of all other topics.
        this.#ownership.giveBackIfSilent(group, copy.origin);
        break;
      }
      copies.push(copy);
    }
    await allEnded(copies.map((copy) => this.#settle(term, copy)));
    if (at === from) return false;
    // After a reset the next round starts at the new offset, and passes the copies that have a mark.
    await writePosition(this.#context, queue, { kind: 'pass', queueId, from, at });
    return true;
  }

  /** @returns null if retention has removed the copy, or its topic was deleted */
  async #read({ group, topic, queueId }: GroupQueue, queueOffset: QueueOffset) {
    const { log, state } = this.#context.replica;
    const unit = state.queueUnit(topic, queueId, queueOffset);
    const message = unit === null ? null : await readMessage({ log, state }, unit);
    if (message === null) return null;
    const copy = { group, queueOffset, message, origin: consumedTopicOf(group, message) };
    // A member's own copy may reach any broker group, even one that never had the topic, so a missing topic does not
    // drop it.
    return namesOriginal(message) && state.topic(copy.origin) === null ? null : copy;
  }

  #isGivenUp({ group, origin }: Copy): boolean {
    return this.#givenUp.get(group)?.has(origin) === true;
  }

  async #settle(term: Term, copy: Copy): Promise<void> {
    const { state, time } = this.#context;
    const { topic, queueId, queueOffset } = copy.message;
    const place = { topicNumber: state.topicNumber(topic), queueId, queueOffset };
    // The previous leader has handed the copy over already.
    if (state.rows(replays).get(place) !== null) return;
    const letter = { deadLetterTopic: topic, letterQueueId: queueId, letterOffset: queueOffset };
    const note = { ...letter, atMs: time.nowMs(), runId: RUN_ID };
    if (this.#isGivenUp(copy)) return this.#moveToDeadLetters(copy, note, 'unwanted');
    const isNamed = namesOriginal(copy.message) && sourcePlaceOf(copy.message) === null;
    const isRedelivered = isNamed && (await this.#redeliver(term, copy, note));
    const standsAlone = !isNamed || hasOutlivedOriginal(this.#context, copy.message);
    const isGiven = isRedelivered || (standsAlone && (await this.#store(term, copy, note)));
    if (!isGiven) await this.#moveToDeadLetters(copy, note, 'failed');
  }

  async #store(term: Term, { group, message: copy, origin: topic }: Copy, note: Note) {
    const context = this.#context;
    if (copy.reconsumeTimes >= (context.state.group(group)?.maxAttempts ?? 0)) return false;
    const sender = senderOf(`${context.groupId} ${copy.physicalOffset} ${copy.storeTimestampMs}`);
    return storeAddressed(context, this.#putBack, { term, group, copy, topic, sender, note });
  }

  /** @returns false if the original is out of reach */
  async #redeliver(
    term: Term,
    { group, message, origin: topic }: Copy,
    note: Note,
  ): Promise<boolean> {
    const { proposer, state, wake } = this.#context;
    const original =
      topic === message.topic ? null : await originalOf(this.#context, topic, message);
    if (original === null || state.group(group) === null) return false;
    // A conversion waits for these retries, so their originals are in reach until the topic is fixed.
    if (isFixed(state.layout(topic)) && isLeftBehind(this.#context, original)) return false;
    const { physicalOffset, queueId, queueOffset } = original;
    // The original still counts as unread, so the redelivery merges with it. Rewind any pull member that would save an
    // offset past it.
    if (queueOffset >= state.inFlightOf(group, topic, queueId).nextOffset)
      await rewindUnseenMembers(this.#context, { group, topic, queueId }, queueOffset);
    const result = await proposer.proposeCommand(term, {
      kind: 'redeliver',
      ...note,
      group,
      topic,
      queueId,
      queueOffset,
      physicalOffset,
      attempts: Math.max(1, message.reconsumeTimes),
    });
    assert(result.kind === 'redelivered', 'a redelivery has its own result');
    wake(group, topic);
    return result.outcome !== 'gone';
  }

  /** Moves a copy to the dead-letter topic: nobody can get its original, and the retry topic is no longer read. */
  async #moveToDeadLetters(
    { group, message, origin }: Copy,
    note: Note,
    reason: DeathReason,
  ): Promise<void> {
    const { appender, counters, metadata, proposer, replica, storeHost } = this.#context;
    const config = replica.state.group(group);
    if (config === null) return;
    const { topic } = await metadata.deadLetterTopic(deadLetterTopicOf(config));
    const { queueId, queueOffset, reconsumeTimes: attempts } = message;
    const death = {
      group,
      topic: message.topic,
      queueId,
      queueOffset,
      attempts,
      clientId: '',
      reason,
    };
    const letter = { ...message, topic: origin };
    await appender.append(topic, 0, {
      term: proposer.requireTerm(),
      messages: [(place) => deadLetterOf(letter, death, topic, place, storeHost)],
      commands: [commandRecord({ kind: 'deadLetterCopied', ...note })],
      sizeBytes: roughSizeOf(message),
    });
    counters.deadLettered++;
  }
}
