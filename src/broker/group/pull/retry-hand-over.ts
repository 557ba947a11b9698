/**
 * Hands retries over from pull to pop. Pull consumers get their failed messages as copies in the retry topic. Once none
 * of them is left, pop consumers get the originals instead, each in its own queue, and the attempts keep counting.
 *
 * Invariants:
 * - A copy is handed over once: its mark is applied together with the outcome.
 * - No member starts to pull meanwhile (PullTurns.whileReceiving).
 */

import { assert } from '../../../base/assert.ts';
import { advance, QueueOffset } from '../../../base/units.ts';
import type { StoredMessage } from '../../../protocol/message/message-record.ts';
import { replays } from '../../../store/state/features/dead-letters/replay-table.ts';
import { RETRY_HAND_OVER as LIMITS } from '../../common/limits.ts';
import { deadLetterOf } from '../../common/message-contents.ts';
import { deadLetterTopicOf, retryTopicOf } from '../../common/names.ts';
import type { GroupContext } from '../context.ts';
import { runInBackground } from '../leader/background.ts';
import { commandRecord } from '../leader/proposer.ts';
import { accountTime } from '../leader/reasons.ts';
import { roughSizeOf } from '../leader/record-batch.ts';
import { readMessage } from '../messages/message-reader.ts';
import type { GroupQueue } from '../messages/queues.ts';
import type { PullTurns } from './pull-turns.ts';
import { consumedTopicOf, descentOf, originalOf } from './retry-copy.ts';

/** A message in the retry topic. */
interface Copy {
  readonly group: string;
  readonly queueOffset: QueueOffset;
  readonly message: StoredMessage;
  /** The topic from which the consumer group first got it; the retry topic if the copy names none. */
  readonly origin: string;
}

/** The run id in the marks of handed-over copies. */
const RUN_ID = 'retry';

export class RetryHandOver {
  readonly #context: GroupContext;
  readonly #turns: PullTurns;
  readonly #running = new Set<string>();

  constructor(context: GroupContext, turns: PullTurns) {
    this.#context = context;
    this.#turns = turns;
  }

  /** Called when a member polls, or the retry topic has a new message. */
  begin(group: string): void {
    const { replica } = this.#context;
    const topic = retryTopicOf(group);
    if (replica.leadership() === null || this.#running.has(group)) return;
    if (replica.state.topic(topic) === null) return;
    this.#turns.giveBackIfSilent(group, topic);
    if (this.#next(group) === null) return;
    this.#running.add(group);
    runInBackground(async () => {
      try {
        for (let next = this.#next(group); next !== null; next = this.#next(group)) {
          const queue = next;
          if (!(await this.#turns.whileReceiving(group, () => this.#handOver(queue)))) return;
        }
      } finally {
        this.#running.delete(group);
      }
    });
  }

  /** The first queue of the retry topic with a new message; null while members pull. */
  #next(group: string): GroupQueue | null {
    const { state } = this.#context.replica;
    const topic = retryTopicOf(group);
    if (state.group(group) === null || state.pulling.queues(group, topic).size > 0) return null;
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
    let at = this.#firstOf(queue);
    for (; at < end && copies.length < LIMITS.countMax; at = advance(at, 1)) {
      const copy = await this.#read(queue, at);
      if (copy === null) continue;
      if (replica.state.pulling.queues(group, copy.origin).size > 0) {
        // That topic may never be polled again, and this copy would block those of all other topics.
        this.#turns.giveBackIfSilent(group, copy.origin);
        break;
      }
      copies.push(copy);
    }
    if (at === this.#firstOf(queue)) return false;
    await Promise.all(copies.filter(namesOriginal).map((copy) => this.#settle(copy)));
    // One after the other, or copies of equal messages would all choose the same original.
    for (const copy of copies) if (!namesOriginal(copy)) await this.#settle(copy);
    await proposer.proposeCommand(term, {
      kind: 'offsetSave',
      ...queue,
      queueOffset: at,
      ...accountTime(this.#context),
    });
    return true;
  }

  /** null if retention has removed the copy, or its topic was deleted. */
  async #read({ group, topic, queueId }: GroupQueue, queueOffset: QueueOffset) {
    const { log, state } = this.#context.replica;
    const unit = state.queueUnit(topic, queueId, queueOffset);
    const message = unit === null ? null : await readMessage(log, unit);
    if (message === null) return null;
    const copy = { group, queueOffset, message, origin: consumedTopicOf(group, message) };
    // A member sends a copy of its own to any broker group, also to one that never had the topic.
    return namesOriginal(copy) && state.topic(copy.origin) === null ? null : copy;
  }

  async #settle(copy: Copy): Promise<void> {
    const { proposer, replica, time, wake } = this.#context;
    const { group, message, origin: topic } = copy;
    const { queueId: letterQueueId, queueOffset: letterOffset } = message;
    const topicNumber = replica.state.topicNumber(message.topic);
    const place = { topicNumber, queueId: letterQueueId, queueOffset: letterOffset };
    // The previous leader has handed it over already.
    if (replica.state.rows(replays).get(place) !== null) return;
    const note = {
      deadLetterTopic: message.topic,
      letterQueueId,
      letterOffset,
      atMs: time.nowMs(),
      runId: RUN_ID,
    };
    const original =
      topic === message.topic ? null : await originalOf(this.#context, { group, topic }, message);
    if (original !== null) {
      const { physicalOffset, queueId, queueOffset } = original;
      const result = await proposer.proposeCommand(proposer.requireTerm(), {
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
      if (result.outcome !== 'gone') return;
    }
    await this.#moveToDeadLetters(copy, commandRecord({ kind: 'deadLetterCopied', ...note }));
  }

  /** Moves a copy to the dead-letter topic: its original is not in this log, and the retry topic is no longer read. */
  async #moveToDeadLetters(
    { group, message, origin }: Copy,
    note: ReturnType<typeof commandRecord>,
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
      reason: 'failed' as const,
    };
    const letter = { ...message, topic: origin };
    await appender.append(topic, 0, {
      term: proposer.requireTerm(),
      messages: [(place) => deadLetterOf(letter, death, topic, place, storeHost)],
      commands: [note],
      sizeBytes: roughSizeOf(message),
    });
    counters.deadLettered++;
  }
}

function namesOriginal({ message }: Copy): boolean {
  return (descentOf(message)?.original ?? null) !== null;
}
