/**
 * A dead letter can hold its message group (ADR-43). Its original then stays in flight, as a delivery that no consumer has
 * and that never expires. That delivery is the hold: it locks the message group, keeps the log, and keeps a span unfinished.
 * The account counts the message as dead when the hold ends.
 */
import { QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import {
  field,
  flag,
  queueOffset,
  text,
  u32,
  u64,
} from '../../../../protocol/wire/record-fields.ts';
import { numberedTable } from '../../kv/key-codec.ts';
import { commandFormat } from '../../tables/command-format.ts';
import type { ProgressKey } from '../../tables/consumers/progress-key.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import type { InFlight } from '../../tables/values.ts';
import { defineCommand } from '../define-command.ts';
import { noteReplay } from './replay-table.ts';

/** Finds the holds and their letters. A purge or a reset can end a hold and leave its row, until the leader removes it. */
export const letterHolds = defineTable({
  prefix: numberedTable(73),
  name: 'holds of dead letters',
  since: LEVEL_OF.letterHolds,
  topicAt: 'first',
  keyColumns: {
    topicNumber: u32Column,
    group: textColumn,
    queueId: u32Column,
    queueOffset: u64Column,
  },
  valueColumns: { letterTopicNumber: u32Column, letterOffset: u64Column },
});

/** LOG. The ids of consumers' deliveries contain a dot. */
const HELD = { deliveryId: 'held', invisibleUntilMs: Date.UTC(9999, 0) } as const;

/** For each consumer group and topic. */
export const HOLDS_COUNTED_MAX = 1_000;

/** LOG. The run id in the mark of a discarded dead letter. */
export const DISCARDED = 'discarded';

export interface HoldPlace extends ProgressKey {
  readonly queueOffset: number;
}

export type HoldRow = HoldPlace & Readonly<Record<'letterTopicNumber' | 'letterOffset', number>>;

export function isHeldByLetter({ deliveryId }: InFlight): boolean {
  return deliveryId === HELD.deliveryId;
}

export function isHolding(tables: Tables, place: HoldPlace): boolean {
  if (tables.topics.byNumber(place.topicNumber) === null) return false;
  const delivery = deliveryAt(tables, place);
  return delivery !== null && isHeldByLetter(delivery);
}

/** The first holds of a consumer group in a topic. */
export function holdsIn(tables: Tables, topicNumber: number, group: string): readonly HoldRow[] {
  const rows: HoldRow[] = [];
  for (const row of tables.of(letterHolds).rows({ topicNumber, group }))
    if (rows.push(row) === HOLDS_COUNTED_MAX) break;
  return rows.filter((row) => isHolding(tables, row));
}

export function countHolds(tables: Tables) {
  const counts: { group: string; topic: string; count: number }[] = [];
  const firstFrom = (from?: HoldPlace) => {
    const [row] = tables.of(letterHolds).rows({}, from);
    return row;
  };
  for (let row = firstFrom(); row; row = firstFrom({ ...row, queueId: 2 ** 31 })) {
    const { group, topicNumber } = row;
    const topic = tables.topics.byNumber(topicNumber)?.config.topic;
    const count = holdsIn(tables, topicNumber, group).length;
    if (topic !== undefined && count > 0) counts.push({ group, topic, count });
  }
  return counts;
}

/**
 * Call this after the acknowledgement that goes with a dead letter, which is the last message of its topic.
 * @returns whether the letter holds
 */
export function beginHold(tables: Tables, place: HoldPlace, deadLetterTopic: string): boolean {
  const letterTopicNumber = tables.topics.get(deadLetterTopic)?.number;
  if (letterTopicNumber === undefined) return false;
  const letterOffset = tables.queues.range(letterTopicNumber, 0).next - 1;
  if (letterOffset < 0 || !pin(tables, place)) return false;
  tables.of(letterHolds).put({ ...place, letterTopicNumber, letterOffset });
  return true;
}

/** @returns whether the message was held */
export function endHold(tables: Tables, place: HoldPlace): boolean {
  if (tables.of(letterHolds).get(place) === null) return false;
  tables.of(letterHolds).delete(place);
  if (!isHolding(tables, place)) return false;
  const account = tables.groupAccounts.rollOver(place);
  const [{ queueId }, { deliveryId }] = [place, HELD];
  const ended = { queueId, queueOffset: QueueOffset(place.queueOffset), deliveryId };
  tables.consumerOffsets.acknowledge(place, [ended]);
  if (account !== null) account.dead++;
  return true;
}

/** The offsets of the queue's held messages before `end`. */
export function heldBefore(tables: Tables, key: ProgressKey, end: number): readonly QueueOffset[] {
  const { topicNumber, group, queueId } = key;
  return [...tables.of(letterHolds).rows({ topicNumber, group, queueId })].flatMap((row) =>
    row.queueOffset < end && isHolding(tables, row) ? QueueOffset(row.queueOffset) : [],
  );
}

/** A reset that skips does not decide about a dead letter. @returns how many of these holds it had ended */
export function holdAgain(tables: Tables, key: ProgressKey, held: readonly QueueOffset[]): number {
  return held.filter((at) => pin(tables, { ...key, queueOffset: at })).length;
}

/** @returns false if the consumer group has the message, or will still get it */
function pin(tables: Tables, place: HoldPlace): boolean {
  const [{ group, queueId }, at] = [place, QueueOffset(place.queueOffset)];
  if (!giveAgain(tables, place, 0)) return false;
  tables.consumerOffsets.changeInvisible(place, {
    kind: 'changeInvisible',
    group,
    topic: '',
    queueId,
    queueOffset: at,
    deliveryId: deliveryAt(tables, place)!.deliveryId, // it was just given again
    newDeliveryId: HELD.deliveryId,
    invisibleUntilMs: HELD.invisibleUntilMs,
    isSuspended: false,
  });
  return true;
}

function giveAgain(tables: Tables, place: HoldPlace, atMs: number): boolean {
  const { min } = tables.queues.range(place.topicNumber, place.queueId);
  const again = { attempts: 0, atMs, queueOffset: QueueOffset(place.queueOffset) };
  return tables.consumerOffsets.giveAgain(place, again, min);
}

function deliveryAt(tables: Tables, place: HoldPlace): InFlight | null {
  const { min } = tables.queues.range(place.topicNumber, place.queueId);
  return tables.consumerOffsets.inFlight(place, min).deliveries.at(QueueOffset(place.queueOffset));
}

const letterEndFormat = commandFormat(
  'letterEnd',
  273,
  {
    deadLetterTopic: field(1, text),
    letterOffset: field(2, queueOffset),
    /** The original. */
    group: field(3, text),
    topic: field(4, text),
    queueId: field(5, u32),
    queueOffset: field(6, queueOffset),
    atMs: field(7, u64),
    /** false: the letter is gone, so a message that it holds is delivered again. */
    isDiscarded: field(8, flag),
  },
  { since: LEVEL_OF.letterHolds },
);

export const letterEnd = defineCommand(letterEndFormat, {
  summary: 'a dead letter is discarded or gone, and no longer holds its message group',
  apply: (tables, command): { readonly kind: 'letterEnd' } => {
    const { atMs, deadLetterTopic: topic, group, isDiscarded, letterOffset, queueId } = command;
    if (isDiscarded)
      noteReplay(tables, { topic, queueId: 0, queueOffset: letterOffset, atMs, runId: DISCARDED });
    const topicNumber = tables.topics.get(command.topic)?.number;
    if (topicNumber === undefined) return { kind: 'letterEnd' };
    const place = { topicNumber, group, queueId, queueOffset: command.queueOffset };
    // The message may have died again meanwhile.
    if (tables.of(letterHolds).get(place)?.letterOffset !== letterOffset)
      return { kind: 'letterEnd' };
    tables.calendar.pass(atMs);
    if (endHold(tables, place) && !isDiscarded && giveAgain(tables, place, atMs)) {
      const account = tables.groupAccounts.rollOver(place);
      if (account !== null) account.replayed++;
    }
    return { kind: 'letterEnd' };
  },
  digest: (words) => words.u32(273),
});
