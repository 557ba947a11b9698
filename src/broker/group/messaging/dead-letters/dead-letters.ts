/**
 * Lists, replays and discards dead letters for operators.
 *
 * A replay redelivers the original message from its own queue: it keeps its id and position, no other consumer group
 * sees it, and nothing is stored twice. Pull consumers never return to an offset that they have passed, so they get a
 * copy in their retry topic. A letter that names no original is stored for its consumer group alone (addressed-retry.ts).
 * A copy in another topic serves when retention has removed the original, or for other consumers; every consumer group of
 * that topic gets it.
 *
 * The mark that a dead letter was replayed is applied with the replay, so an interrupted run continues with the rest.
 */

import { PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { type DeathInGroup, parseDeath } from '../../../../protocol/dead-letter-origin.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import { messageIdOf, type StoredMessage } from '../../../../protocol/message/message-record.ts';
import {
  contentsOf,
  isOrderedType,
  storedMessageOf,
} from '../../../../protocol/message-contents.ts';
import type { GroupConfig, QueueUnit } from '../../../../store/state/derived-state.ts';
import { DISCARDED } from '../../../../store/state/features/dead-letters/letter-holds.ts';
import { replays } from '../../../../store/state/features/dead-letters/replay-table.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import type {
  AnswerTo,
  DeadLetter,
  DeadLetterListRequest,
  DeadLetterReplayRequest,
  Death,
  ReplayOutcome,
} from '../../../common/broker-api.ts';
import { DEAD_LETTERS } from '../../../common/limits/consume.ts';
import { senderOf } from '../../../common/message-identity.ts';
import {
  checkGroupName,
  deadLetterTopicOf,
  groupOfReservedTopic,
  isLiteHome,
  liteHomeOf,
  retryTopicOf,
  topicOfLiteHome,
} from '../../../common/names.ts';
import { checkPlainTopic } from '../../../common/send-validation.ts';
import type { GroupContext } from '../../core/context.ts';
import { messageKey, type ReleaseLock } from '../../core/leader/message-locks.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { roughSizeOf } from '../../core/leader/record-batch.ts';
import { readMessage } from '../../core/messages/message-reader.ts';
import { shownOffsetOf } from '../../core/messages/shown-message.ts';
import { groupNotFound } from '../../core/metadata/metadata.ts';
import { storeAddressed } from '../pull/addressed-retry.ts';
import { rewindUnseenMembers } from '../pull/position-commands.ts';
import type { QueueOwnership } from '../pull/queue-ownership.ts';
import {
  consumedTopicOf,
  formatDescent,
  GONE_ORIGINAL,
  hasOutlivedOriginal,
  isLeftBehind,
  namesOriginal,
  type OriginalPlace,
  originalOf,
} from '../pull/retry-copy.ts';
import { checkOldMessage, type PutBack } from '../put-back/put-back.ts';
import { type MarkedCopy, requireTopic, storeCopy } from '../put-back/store-copy.ts';
import { StoringGroups } from '../put-back/storing-group.ts';
import { holds } from './holding-letters.ts';
import { ReplayBatch } from './replay-batch.ts';

/** Dead letters are stored in the first queue of their topic. */
const QUEUE_ID = 0;

type DeadLetterPage = AnswerTo<DeadLetterListRequest>;

interface Letter {
  readonly topic: string;
  readonly unit: QueueUnit;
  readonly queueOffset: QueueOffset;
  readonly message: StoredMessage;
  readonly death: DeathInGroup | null;
}

export class DeadLetters {
  readonly #context: GroupContext;
  readonly #putBack: PutBack;
  readonly #ownership: QueueOwnership;

  constructor(context: GroupContext, putBack: PutBack, ownership: QueueOwnership) {
    this.#context = context;
    this.#putBack = putBack;
    this.#ownership = ownership;
  }

  /** @throws BrokerError groupNotFound, illegalGroup */
  async list(request: DeadLetterListRequest): Promise<DeadLetterPage> {
    const { group, from, countMax, backCount = 0 } = request;
    const { state } = this.#context.replica;
    const topic = deadLetterTopicOf(this.#groupNamed(group));
    const { min, next: end } = state.queueRange(topic, QUEUE_ID);
    const letters: DeadLetter[] = [];
    const queue = state.shownQueue(topic, QUEUE_ID);
    let at = QueueOffset(Math.max(min, Math.min(queue.localBefore(from, backCount), end)));
    let sizeBytes = 0;
    let readsLeft: number = DEAD_LETTERS.readPerPageMax;
    while (
      at < end &&
      readsLeft-- > 0 &&
      letters.length < Math.min(countMax, DEAD_LETTERS.perPageMax)
    ) {
      const letter = await this.#read(topic, group, at);
      sizeBytes += letter?.unit.sizeBytes ?? 0;
      if (letters.length > 0 && sizeBytes > DEAD_LETTERS.pageSizeBytesMax) break;
      if (letter !== null) letters.push(this.#describe(letter));
      at = state.messageFrom(topic, QUEUE_ID, at + 1);
    }
    return { kind: 'deadLetters', letters, next: queue.shown(at), end: queue.shown(end) };
  }

  /**
   * Replays in the order of the offsets. Earlier replays stand even if a later one fails.
   * @returns an outcome for each offset
   */
  async replay(order: DeadLetterReplayRequest): Promise<readonly ReplayOutcome[]> {
    const { group, offsets } = order;
    if (offsets.length > DEAD_LETTERS.perReplayMax) {
      throw brokerError('replayTooLarge', {
        count: offsets.length,
        countMax: DEAD_LETTERS.perReplayMax,
      });
    }
    const topic = deadLetterTopicOf(this.#groupNamed(group));
    const { locks, state } = this.#context;
    const locals = offsets.map((shown) => state.forks.queue(topic, QUEUE_ID).survivor(shown));
    const distinct = [...new Set(locals)].flatMap((at) => (at === null ? [] : QueueOffset(at)));
    const releases: ReleaseLock[] = [];
    try {
      // In ascending order, so that two runs do not wait for each other.
      for (const at of distinct.toSorted((a, b) => a - b))
        releases.push(await locks.lock(messageKey(group, topic, QUEUE_ID, at)));
      const replayAll = () => this.#replayAll(topic, distinct, order);
      const outcomes = await (order.copyTo === null
        ? this.#ownership.whileReceiving(group, replayAll)
        : replayAll());
      return locals.map((at) => (at === null ? null : outcomes.get(at)) ?? 'gone');
    } finally {
      for (const release of releases) release();
    }
  }

  async #replayAll(
    topic: string,
    offsets: readonly QueueOffset[],
    order: DeadLetterReplayRequest,
  ): Promise<ReadonlyMap<number, ReplayOutcome>> {
    const batch = new ReplayBatch(this.#context, this.#putBack);
    try {
      for (const offset of offsets) {
        const outcome = await this.#replay(topic, offset, order, batch);
        if (outcome !== null) batch.outcomes.set(offset, outcome);
      }
    } finally {
      await batch.commit();
    }
    return batch.outcomes;
  }

  /** @returns the outcome, valid once the batch is committed; null if the commit decides the outcome */
  async #replay(
    topic: string,
    offset: QueueOffset,
    order: DeadLetterReplayRequest,
    batch: ReplayBatch,
  ): Promise<ReplayOutcome | null> {
    const { groupId, state, time } = this.#context;
    const letter = await this.#read(topic, order.group, offset);
    if (letter === null) return 'gone';
    const before = this.#replayOf(topic, offset);
    if (before?.runId === order.runId) return 'replayed';
    // A replay to another topic does not release the message group, so a letter that still holds one stays open.
    const isHolding = holds(state, letter);
    const isOpen = before === null || (isHolding && order.copyTo === null);
    if (order.isDiscard) {
      if (isOpen) this.#discard(letter, order.group, batch);
      return isOpen ? 'replayed' : 'before';
    }
    if (!isOpen && !order.isRepeated) return 'before';
    // Retirement does not wait for letters that were already replayed, so it could miss this second replay.
    if (!isOpen && state.rows(brokerGroups).get({ brokerGroup: groupId })?.isLeaving) {
      throw brokerError('replayWhileLeaving', { brokerGroup: groupId });
    }
    const note = {
      deadLetterTopic: topic,
      letterQueueId: QUEUE_ID,
      letterOffset: offset,
      atMs: time.nowMs(),
      runId: order.runId,
    };
    // The sender id is deterministic, so that a rerun after an interruption finds its copy in another broker group.
    const { physicalOffset, storeTimestampMs } = letter.message;
    const sender = senderOf(
      `${groupId} ${physicalOffset} ${storeTimestampMs} ${before?.runId ?? ''}`,
    );
    const { copyTo, group } = order;
    const run = { batch, sender, note };
    if (copyTo === null) return this.#redeliver(letter, group, run);
    await this.#copy(letter, copyTo, run);
    return 'replayed';
  }

  #discard({ death, queueOffset, topic }: Letter, group: string, batch: ReplayBatch) {
    batch.discard({
      kind: 'letterEnd',
      deadLetterTopic: topic,
      letterOffset: queueOffset,
      group,
      topic: death?.topic ?? '',
      queueId: death?.queueId ?? 0,
      queueOffset: death?.queueOffset ?? QueueOffset(0),
      atMs: this.#context.time.nowMs(),
      isDiscarded: true,
    });
  }

  /** Every consumer group of the topic gets the copy. */
  async #copy(letter: Letter, topic: string, { batch, sender, note }: Run): Promise<void> {
    const context = this.#context;
    checkPlainTopic(topic);
    const origin = originTopicOf(letter.message);
    const into = { topic, isOwnTopic: (topicOfLiteHome(origin) ?? origin) === topic };
    const message = copyOf(letter, into, sender);
    checkOldMessage(message);
    context.gate.requireRoom();
    const { term } = batch;
    const storing = await new StoringGroups(context).of(message, false);
    if (storing !== context.groupId || isLiteHome(message.topic)) {
      await batch.commit();
      return storeCopy(context, this.#putBack, { term, message, into, note });
    }
    await requireTopic(context, into);
    await batch.copy({ term, message, notes: notesOf(note), keepsOrder: false });
    context.counters.sent++;
  }

  async #redeliver(letter: Letter, group: string, run: Run): Promise<ReplayOutcome | null> {
    const { replica } = this.#context;
    const { batch, note, sender } = run;
    const topic = topicOfDeath(letter);
    const original = await this.#originalOf(letter, topic);
    const isPulled = (each: string) => replica.state.pulling.queues(group, each).size > 0;
    // The letter names no original if it was made from a consumer's own copy, or written by the first release.
    const namesNone = !letter.death?.clientId && !namesOriginal(letter.message);
    const isUnnamed =
      original === null && (namesNone || hasOutlivedOriginal(this.#context, letter.message));
    const copy = replayedOf(letter.message, topic, original ?? (isUnnamed ? null : GONE_ORIGINAL));
    // A consumer may send its own copy to any broker group, even to one in which nobody pulls the topic.
    const isForPulls = isPulled(topic) || (isUnnamed && isPulled(retryTopicOf(group)));
    if (isForPulls && !holds(replica.state, letter)) {
      await this.#sendAgain(copy, group, run);
      return 'replayed';
    }
    if (original === null) {
      if (!isUnnamed) return 'originalGone';
      await batch.commit();
      const retry = { term: batch.term, sender, note, group, copy, topic };
      return (await storeAddressed(this.#context, this.#putBack, retry))
        ? 'replayed'
        : 'originalGone';
    }
    const { queueId, queueOffset, physicalOffset } = original;
    await rewindUnseenMembers(this.#context, { group, topic, queueId }, queueOffset);
    const place = { group, topic, queueId, queueOffset, physicalOffset };
    batch.redeliver({ kind: 'redeliver', ...note, ...place, attempts: 0 });
    return null;
  }

  /** Gives pull consumers a copy with no failed attempts. */
  async #sendAgain(message: StoredMessage, group: string, { batch, note }: Run): Promise<void> {
    this.#context.gate.requireRoomForCopy(roughSizeOf(message));
    const copy = { ...message, topic: retryTopicOf(group), queueId: 0 };
    await batch.copy({ term: batch.term, message: copy, notes: notesOf(note), keepsOrder: false });
  }

  /** The original of the dead letter, if it is still in the log and no other message has taken its position. */
  async #originalOf({ message, death }: Letter, topic: string): Promise<StoredMessage | null> {
    const { log, state } = this.#context.replica;
    const unit = death?.topic === topic && state.queueUnit(topic, death.queueId, death.queueOffset);
    const died = unit ? await readMessage({ log, state }, unit) : null;
    // If the message that died was a retry copy, follow it back to the original.
    const found =
      died !== null && isOriginal(died, message)
        ? died
        : await originalOf(this.#context, topic, message);
    return found === null || isLeftBehind(this.#context, found) ? null : found;
  }

  /** null if the offset holds no dead letter of this consumer group. */
  async #read(topic: string, group: string, queueOffset: QueueOffset): Promise<Letter | null> {
    const { log, state } = this.#context.replica;
    const unit = state.queueUnit(topic, QUEUE_ID, queueOffset);
    const message = unit === null ? null : await readMessage({ log, state }, unit);
    if (unit === null || message === null) return null;
    if (!message.properties.has(MESSAGE_PROPERTY.deadLetterOriginTopic)) return null;
    const death = parseDeath(message.properties.get(MESSAGE_PROPERTY.death));
    // A dead letter from the first release does not name its consumer group, but its topic does.
    if ((death?.group ?? groupOfReservedTopic(topic) ?? group) !== group) return null;
    return { topic, unit, queueOffset, message: asItWas(message, death), death };
  }

  #describe(letter: Letter): DeadLetter {
    const { topic, queueOffset, message, death } = letter;
    const replay = this.#replayOf(topic, queueOffset);
    return {
      ...contentsOf(message),
      topic: originTopicOf(message),
      letterOffset: shownOffsetOf(this.#context.state, { topic, queueId: QUEUE_ID, queueOffset }),
      diedAtMs: message.storeTimestampMs,
      death:
        death === null
          ? null
          : { ...withoutGroup(death), queueOffset: shownOffsetOf(this.#context.state, death) },
      replayedAtMs: replay?.atMs ?? null,
      ...(replay?.runId === DISCARDED && { isDiscarded: true }),
      ...(holds(this.#context.state, letter) && { isHolding: true }),
    };
  }

  #replayOf(topic: string, queueOffset: QueueOffset) {
    const { state } = this.#context.replica;
    const topicNumber = state.topicNumber(topic);
    return state.rows(replays).get({ topicNumber, queueId: QUEUE_ID, queueOffset });
  }

  #groupNamed(group: string): GroupConfig {
    checkGroupName(group);
    const config = this.#context.replica.state.group(group);
    if (config === null) throw groupNotFound(group);
    return config;
  }
}

/** One replay of a letter. */
interface Run extends Pick<MarkedCopy, 'note'> {
  readonly batch: ReplayBatch;
  readonly sender: string;
}

function notesOf(note: Run['note']) {
  return [commandRecord({ kind: 'deadLetterCopied', ...note })];
}

function isOriginal(found: StoredMessage, letter: StoredMessage): boolean {
  return (
    messageIdOf(found) === messageIdOf(letter) &&
    found.bornTimestampMs === letter.bornTimestampMs &&
    Buffer.compare(found.body, letter.body) === 0
  );
}

/** The topic that the producer sent to. */
function originTopicOf({ properties }: StoredMessage): string {
  return properties.get(MESSAGE_PROPERTY.deadLetterOriginTopic) ?? '';
}

/**
 * The topic that the consumer group consumed. It differs from the producer's if the group consumes another group's dead
 * letters.
 */
function topicOfDeath({ death, message }: Letter): string {
  if (death === null) return originTopicOf(message);
  return consumedTopicOf(death.group, { ...message, topic: death.topic });
}

/** The copy is no longer transactional or delayed. It stays in its lite topic only if it returns to its own topic. */
function copyOf(
  { death, message }: Letter,
  { topic, isOwnTopic }: { readonly topic: string; readonly isOwnTopic: boolean },
  sender: string,
): StoredMessage {
  const { isTransactional, producerGroup, deliverAtMs, liteTopic, ...contents } =
    contentsOf(message);
  const isLite = isOwnTopic && liteTopic !== undefined;
  const to = isLite ? { topic: liteHomeOf(topic), liteTopic } : { topic };
  const place = { ...message, queueId: death?.queueId ?? 0 };
  return storedMessageOf({ ...contents, ...to }, sender, place, message.storeHost);
}

/** A copy for the retry topic, with no failed attempts. */
function replayedOf(
  message: StoredMessage,
  topic: string,
  original: OriginalPlace | null,
): StoredMessage {
  const properties = new Map(message.properties);
  properties.set(MESSAGE_PROPERTY.retryTopic, topic);
  const descent = formatDescent({ source: message.physicalOffset, original });
  properties.set(MESSAGE_PROPERTY.descent, descent);
  properties.set(MESSAGE_PROPERTY.originMessageId, messageIdOf(message) ?? '');
  const { deadLetterOriginTopic, deadLetterOriginMessageId, death, messageType } = MESSAGE_PROPERTY;
  for (const name of [deadLetterOriginTopic, deadLetterOriginMessageId, death]) {
    properties.delete(name);
  }
  if (isOrderedType(properties.get(messageType))) properties.delete(messageType);
  return { ...message, properties, physicalOffset: PhysicalOffset(0), reconsumeTimes: 0 };
}

/** Restores the message group, which a dead letter drops because it waits for no other message. */
function asItWas(message: StoredMessage, death: DeathInGroup | null): StoredMessage {
  if (death === null || death.messageType === null) return message;
  const properties = new Map(message.properties);
  return {
    ...message,
    properties: properties.set(MESSAGE_PROPERTY.messageType, death.messageType),
  };
}

function withoutGroup({ group: _, messageType: __, ...death }: DeathInGroup): Death {
  return death;
}
