/** The dead letters that hold a message group (store/state/features/dead-letters/letter-holds.ts), as the leader sees them. */
import { QueueOffset } from '../../../../base/units.ts';
import type { Timer } from '../../../../io/clock.ts';
import { type DeathInGroup, parseDeath } from '../../../../protocol/dead-letter-origin.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import {
  MESSAGE_GROUP_PROPERTY,
  MESSAGE_PROPERTY,
} from '../../../../protocol/message/message-properties.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { TRAIT } from '../../../../store/state/features/consumers/readers.ts';
import {
  type HoldPlace,
  type HoldRow,
  holdsIn,
  isHolding,
  letterHolds,
} from '../../../../store/state/features/dead-letters/letter-holds.ts';
import type { GroupDescription } from '../../../common/broker-api.ts';
import { LETTER_HOLDS as LIMITS } from '../../../common/limits/consume.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import { hasTrait } from '../../core/consume/reader-starts.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import type { DeliveryName } from '../../core/messages/in-flight.ts';
import { readMessage } from '../../core/messages/message-reader.ts';
import { shownOffsetOf } from '../../core/messages/shown-message.ts';

type Hold = NonNullable<GroupDescription['holds']>[number];

/** Whether the message's dead letter has to hold. A consumer in queue order also orders messages without a message group. */
export function mustHold(state: DerivedState, name: DeliveryName): boolean {
  const { group, topic, queueId, queueOffset } = name;
  if (!state.group(group)?.holdsOrder) return false;
  const orderKey = state.queueUnit(topic, queueId, queueOffset)?.orderKey ?? NO_ORDER;
  return orderKey !== NO_ORDER || hasTrait(state, group, topic, TRAIT.orderly);
}

export function holds(
  state: DerivedState,
  { death, queueOffset }: { readonly death: DeathInGroup | null; readonly queueOffset: number },
): boolean {
  if (death === null || state.topic(death.topic) === null) return false;
  const place = { ...death, topicNumber: state.topicNumber(death.topic) };
  const row = state.rows(letterHolds).get(place);
  return row?.letterOffset === queueOffset && isHolding(state.tables, place);
}

/** Has no error text and no message id: a user may describe a consumer group without the right to read its messages. */
export async function describeHolds(
  { replica, state }: GroupContext,
  group: string,
  topics: readonly string[],
): Promise<Pick<GroupDescription, 'holdCount' | 'holds'>> {
  const rows = topics.flatMap((topic) =>
    holdsIn(state.tables, state.topicNumber(topic), group).map((row) => ({ ...row, topic })),
  );
  const found: Hold[] = [];
  for (const row of rows.toSorted((a, b) => a.letterOffset - b.letterOffset)) {
    if (found.length === LIMITS.describedMax) break;
    const letter = letterOf(state, row);
    const unit = letter && state.queueUnit(letter.topic, 0, letter.queueOffset);
    const message = unit && (await readMessage(replica, unit));
    const death = parseDeath(message?.properties.get(MESSAGE_PROPERTY.death));
    if (letter === null || message === null || death === null) continue;
    const { properties } = message;
    const name =
      properties.get(MESSAGE_PROPERTY.liteTopic) ?? properties.get(MESSAGE_GROUP_PROPERTY);
    found.push({
      topic: row.topic,
      queueId: row.queueId,
      queueOffset: shownOffsetOf(state, death),
      messageGroup: name ?? null,
      letterOffset: shownOffsetOf(state, letter),
      sinceMs: message.storeTimestampMs,
      attempts: death.attempts,
      reason: death.reason,
    });
  }
  return rows.length === 0 ? {} : { holdCount: rows.length, holds: found };
}

/** @returns null if the dead letter is no longer in the consumer group's dead-letter topic */
function letterOf(state: DerivedState, { group, letterOffset, letterTopicNumber }: HoldRow) {
  const topic = deadLetterTopicOf(state.group(group) ?? { group, deadLetterTopic: null });
  const queueOffset = QueueOffset(letterOffset);
  const isThere =
    state.tables.topics.get(topic)?.number === letterTopicNumber &&
    state.queueUnit(topic, 0, queueOffset) !== null;
  return isThere ? { topic, queueId: 0, queueOffset } : null;
}

/**
 * Redelivers the message of a holding dead letter that has expired or was purged, since nobody can replay or discard
 * that letter. The sweep also removes the rows of holds that have ended in other ways.
 *
 * Invariant: at most one timer is armed, and only after the table was found to have rows.
 */
export class LostLetters implements LeaderTask {
  readonly #context: GroupContext;
  #isStarted = false;
  #timer: Timer | null = null;
  #seenVersion = -1;
  #from: HoldPlace | undefined;

  constructor(context: GroupContext) {
    this.#context = context;
    context.replica.onApplied(() => {
      if (this.#isStarted && context.state.tables.of(letterHolds).version !== this.#seenVersion)
        this.#arm();
    });
  }

  start(): void {
    this.#isStarted = true;
    this.#arm();
  }

  stop(): void {
    this.#isStarted = false;
    this.#timer?.cancel();
    this.#timer = null;
  }

  #arm(): void {
    const table = this.#context.state.tables.of(letterHolds);
    this.#seenVersion = table.version;
    const [any] = table.rows();
    if (any === undefined) return;
    this.#timer ??= this.#context.clock.setTimer(LIMITS.sweepPeriodMs, () => {
      this.#timer = null;
      this.#arm();
      runInBackground(() => this.#sweep());
    });
  }

  async #sweep(): Promise<void> {
    const { proposer, state, time, wake } = this.#context;
    const rows: HoldRow[] = [];
    for (const row of state.rows(letterHolds).rows({}, this.#from))
      if (rows.push(row) === LIMITS.sweptMax) break;
    this.#from = rows[LIMITS.sweptMax - 1];
    const ends = rows.flatMap((row) => {
      const topic = state.tables.topics.byNumber(row.topicNumber)?.config.topic;
      if (topic === undefined || (isHolding(state.tables, row) && letterOf(state, row))) return [];
      const { group, queueId } = row;
      const original = { group, topic, queueId, queueOffset: QueueOffset(row.queueOffset) };
      const letter = { deadLetterTopic: '', letterOffset: QueueOffset(row.letterOffset) };
      const how = { atMs: time.nowMs(), isDiscarded: false };
      return { kind: 'letterEnd', ...original, ...letter, ...how } as const;
    });
    if (ends.length === 0) return;
    await proposer.propose(proposer.requireTerm(), ends.map(commandRecord));
    for (const { group, topic } of ends) wake(group, topic);
  }
}
