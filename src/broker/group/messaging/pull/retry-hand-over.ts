/**
 * Hands retries over from pull to pop. Pull consumers get their failed messages as copies in the retry topic. Once none
 * of them is left, pop consumers get the originals instead, each in its own queue, and the attempts keep counting.
 *
 * Invariants:
 * - A copy is handed over once: its mark is applied together with the outcome.
 * - No member starts to pull meanwhile (PullTurns.whileReceiving).
 *
 * If another broker group has the original, it redelivers that before the mark is written here. A leader change in
 * between can repeat the delivery.
 */

import { assert } from '../../../../base/assert.ts';
import { CorruptionError } from '../../../../base/errors.ts';
import { advance, QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import {
  decodeMessageRecord,
  encodePlacedRecord,
  type StoredMessage,
} from '../../../../protocol/message/message-record.ts';
import { deadLetterOf } from '../../../../protocol/message-contents.ts';
import type { RetryRedeliverRequest } from '../../../../protocol/requests/retries.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { loneMarkOf } from '../../../../store/state/features/dead-letters/commands.ts';
import { replays } from '../../../../store/state/features/dead-letters/replay-table.ts';
import { type AnswerTo, BrokerError, type DeathReason } from '../../../common/broker-api.ts';
import { RETRY_HAND_OVER as LIMITS } from '../../../common/limits/pull.ts';
import { checkGroupName, deadLetterTopicOf, retryTopicOf } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { roughSizeOf } from '../../core/leader/record-batch.ts';
import { readMessage } from '../../core/messages/message-reader.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import { rewindUnseenMembers, writePosition } from './position-commands.ts';
import type { PullTurns } from './pull-turns.ts';
import { consumedTopicOf, descentOf, isFinished, originalOf, originalsOf } from './retry-copy.ts';
import { UNREAD_RETRIES } from './retry-limits.ts';

/** A message in the retry topic. */
interface Copy {
  readonly group: string;
  readonly queueOffset: QueueOffset;
  readonly message: StoredMessage;
  /** The topic from which the consumer group first got the message; the retry topic if the copy names none. */
  readonly origin: string;
}

type Answer = AnswerTo<RetryRedeliverRequest>;
/** `merged`: the consumer group has not finished the message that was found, so it does not come again. */
type Redelivery = Answer['outcome'] | 'merged';

/** The mark of a copy that is settled. */
interface Note {
  readonly deadLetterTopic: string;
  readonly letterQueueId: number;
  readonly letterOffset: QueueOffset;
  readonly atMs: number;
  readonly runId: string;
}

/** Settles a copy that has no original (imports/imported-retry.ts). @returns false if it must become a dead letter */
export type StoreAsOriginal = (copy: Copy, note: Note) => Promise<boolean>;

const REDELIVERIES = { ok: 'redelivered', held: 'merged', gone: 'absent' } as const;

/** The run id in the marks of handed-over copies. */
const RUN_ID = 'retry';
/** No topic has a longer name, and a much longer one does not fit in a database key. */
const NAME_SIZE_BYTES_MAX = 255;

export class RetryHandOver {
  readonly #context: GroupContext;
  readonly #turns: PullTurns;
  readonly #storeAsOriginal: StoreAsOriginal;
  readonly #running = new Set<string>();
  /** For each consumer group, the topics whose retries no member will read (unread-retries.ts). */
  readonly #givenUp = new Map<string, ReadonlySet<string>>();

  constructor(context: GroupContext, turns: PullTurns, storeAsOriginal: StoreAsOriginal) {
    this.#context = context;
    this.#turns = turns;
    this.#storeAsOriginal = storeAsOriginal;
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

  /** From now on, retries of these topics and of no others become dead letters. */
  giveUp(group: string, topics: readonly string[]): void {
    if (topics.length === 0) this.#givenUp.delete(group);
    else this.#givenUp.set(group, new Set(topics));
  }

  hasBacklog(group: string): boolean {
    return this.#firstWithBacklog(group) !== null;
  }

  /** Redelivers the original of a copy that is in another broker group. */
  async redeliver({ group, record }: RetryRedeliverRequest): Promise<Answer> {
    const kind = 'retryRedelivered';
    checkGroupName(group);
    const message = copyIn(record);
    const origin = consumedTopicOf(group, message);
    if (Buffer.byteLength(origin) > NAME_SIZE_BYTES_MAX) return { kind, outcome: 'absent' };
    // No topic has the empty name, so nothing is marked here.
    const note = { ...this.#noteOf(message), deadLetterTopic: '' };
    const outcome = await this.#turns.whileReceiving(group, () =>
      this.#redeliver({ group, message, origin }, note),
    );
    return outcome === 'merged'
      ? { kind, outcome: 'redelivered', isMerged: true }
      : { kind, outcome };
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
    const { replica } = this.#context;
    if (this.#next(queue.group) === null) return false;
    const { group, topic, queueId } = queue;
    const { next: end } = replica.state.queueRange(topic, queueId);
    const copies: Copy[] = [];
    const from = this.#firstOf(queue);
    let at = from;
    for (; at < end && copies.length < LIMITS.countMax; at = advance(at, 1)) {
      const copy = await this.#read(queue, at);
      if (copy === null) continue;
      if (!this.#isGivenUp(copy) && replica.state.pulling.queues(group, copy.origin).size > 0) {
        // The original's topic may never be polled again, and this copy would block the copies of all other topics.
        this.#turns.giveBackIfSilent(group, copy.origin);
        break;
      }
      copies.push(copy);
    }
    await Promise.all(copies.filter(namesOriginal).map((copy) => this.#settle(copy)));
    // These are settled in sequence, or copies of equal messages would all choose the same original.
    for (const copy of copies) {
      if (namesOriginal(copy) || (await this.#settle(copy))) continue;
      at = copy.queueOffset;
      break;
    }
    if (at === from) return false;
    // After a reset the next round starts at the new offset, and passes the copies that have a mark.
    await writePosition(this.#context, queue, { kind: 'pass', queueId, from, at });
    return true;
  }

  /** @returns null if retention has removed the copy, or its topic was deleted */
  async #read({ group, topic, queueId }: GroupQueue, queueOffset: QueueOffset) {
    const { log, state } = this.#context.replica;
    const unit = state.queueUnit(topic, queueId, queueOffset);
    const message = unit === null ? null : await readMessage(log, unit);
    if (message === null) return null;
    const copy = { group, queueOffset, message, origin: consumedTopicOf(group, message) };
    // A member sends a copy of its own to any broker group, also to one that never had the topic.
    return namesOriginal(copy) && state.topic(copy.origin) === null ? null : copy;
  }

  #isGivenUp({ group, origin }: Copy): boolean {
    return this.#givenUp.get(group)?.has(origin) === true;
  }

  #noteOf({ topic, queueId, queueOffset }: StoredMessage): Note {
    const letter = { deadLetterTopic: topic, letterQueueId: queueId, letterOffset: queueOffset };
    return { ...letter, atMs: this.#context.time.nowMs(), runId: RUN_ID };
  }

  /** @returns false if the copy has to wait for pull consumers in another broker group */
  async #settle(copy: Copy): Promise<boolean> {
    const { proposer, state } = this.#context;
    const { topic, queueId, queueOffset } = copy.message;
    const place = { topicNumber: state.topicNumber(topic), queueId, queueOffset };
    // The previous leader has handed the copy over already.
    if (state.rows(replays).get(place) !== null) return true;
    const note = this.#noteOf(copy.message);
    const mark = { kind: 'deadLetterCopied', ...note } as const;
    const isGivenUp = this.#isGivenUp(copy);
    if (!isGivenUp) {
      if ((await this.#mayMerge(copy)) && (await this.#redeliverElsewhere(copy)) === 'pulled')
        return false;
      const here = await this.#redeliver(copy, note);
      if (here === 'redelivered' || here === 'merged') return true;
      const outcome = namesOriginal(copy) ? 'absent' : await this.#redeliverElsewhere(copy);
      if (outcome === 'redelivered')
        await proposer.proposeCommand(proposer.requireTerm(), loneMarkOf(state, note));
      if (outcome !== 'absent') return outcome === 'redelivered';
      if (await this.#storeAsOriginal(copy, note)) return true;
    }
    await this.#moveToDeadLetters(copy, commandRecord(mark), isGivenUp ? 'unwanted' : 'failed');
    return true;
  }

  /** Whether the copy would merge with an unfinished equal message here, while its original may be in another broker group. */
  async #mayMerge({ group, message, origin: topic }: Copy): Promise<boolean> {
    if (namesOriginal({ message }) || this.#context.state.topic(topic) === null) return false;
    const equal = await originalOf(this.#context, { group, topic }, message);
    return equal !== null && !isFinished(this.#context, group, equal);
  }

  async #redeliver(copy: Omit<Copy, 'queueOffset'>, note: Note): Promise<Redelivery> {
    const { proposer, state, wake } = this.#context;
    const { group, message, origin: topic } = copy;
    if (topic === message.topic || state.topic(topic) === null) return 'absent';
    // A conversion waits for the retries that name their original, so that original is in reach until the topic is fixed.
    const isAwaited =
      note.deadLetterTopic !== '' && namesOriginal(copy) && !isFixed(state.layout(topic));
    const original = isAwaited
      ? ((await originalsOf(this.#context, topic, message))[0] ?? null)
      : await originalOf(this.#context, { group, topic }, message);
    if (original === null || state.group(group) === null) return 'absent';
    if (state.pulling.queues(group, topic).size > 0) {
      this.#turns.giveBackIfSilent(group, topic);
      return 'pulled';
    }
    const { physicalOffset, queueId, queueOffset } = original;
    const term = proposer.requireTerm();
    // The copy merges with an original that counts as unread. Its member would save an offset past that.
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
    return REDELIVERIES[result.outcome];
  }

  /**
   * An unfinished equal message counts only if no broker group has a finished one.
   * @throws BrokerError if a broker group that may have the original does not answer
   */
  async #redeliverElsewhere({ group, message }: Copy): Promise<Answer['outcome']> {
    const { brokerGroups, state } = this.#context;
    if (state.featureLevel < LEVEL_OF.retryHandOver) return 'absent';
    const request = { kind: 'retryRedeliver', group, record: encodePlacedRecord(message) } as const;
    const failures: BrokerError[] = [];
    let hasMerged = false;
    for (const name of otherBrokerGroups(this.#context)) {
      try {
        const answer = await brokerGroups().ask(name, request, UNREAD_RETRIES.callMs);
        if (answer.isMerged === true) hasMerged = true;
        else if (answer.outcome !== 'absent') return answer.outcome;
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        failures.push(error);
      }
    }
    for (const failure of failures) throw failure;
    return hasMerged ? 'redelivered' : 'absent';
  }

  /** Moves a copy to the dead-letter topic: nobody can get its original, and the retry topic is no longer read. */
  async #moveToDeadLetters(
    { group, message, origin }: Copy,
    note: ReturnType<typeof commandRecord>,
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
      commands: [note],
      sizeBytes: roughSizeOf(message),
    });
    counters.deadLettered++;
  }
}

function namesOriginal({ message }: Pick<Copy, 'message'>): boolean {
  return (descentOf(message)?.original ?? null) !== null;
}

/** Retired broker groups are left out. */
export function otherBrokerGroups({ brokerGroups, groupId, state }: GroupContext) {
  const isServing = (name: string) => !state.listedGroup(name)?.heir;
  return brokerGroups().groups.filter((name) => name !== groupId && isServing(name));
}

export function copyIn(record: Uint8Array): StoredMessage {
  try {
    return decodeMessageRecord(record);
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    throw new BrokerError('badRequest', 'The copy is not the record of a message.');
  }
}
