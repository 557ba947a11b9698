/** Commands that deliver, acknowledge and postpone messages, and that move consumer offsets. */

import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { optional } from '../../../../protocol/requests/call-fields.ts';
import { localOffset } from '../../../../protocol/wire/offset-fields.ts';
import { field, flag, text, u32 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import {
  acknowledgeFormat,
  changeInvisibleFormat,
  type DeliverCommand,
  deliverFormat,
  type HandleOutcome,
  type QueueDeliveries,
  singly,
  traceTimeField,
} from '../../tables/consumers/formats.ts';
import type { Tables } from '../../tables/tables.ts';
import { actorField, causeField } from '../account/reason.ts';
import { countMoved, occasionOf } from '../account/unconsumed-removals.ts';
import { beginHold, heldBefore, holdAgain } from '../dead-letters/letter-holds.ts';
import { endLetterRun } from '../dead-letters/letter-runs.ts';
import { type DigestWords, defineCommand } from '../define-command.ts';
import { raisePullEpoch } from './pull-epochs.ts';
import { pulledQueues } from './pulled-queues.ts';
import { skippedRetriesIn } from './skipped-retries.ts';

const OUTCOME_CODE: Readonly<Record<HandleOutcome, number>> = { ok: 1, gone: 2, stale: 3 };

/** The ordering fields for a queue without message groups. */
export const WITHOUT_ORDER = { passedCount: 0, waiting: [] } as const;

export interface DeliveredResult {
  readonly kind: 'delivered';
  /** For each message of the command, queue by queue, whether it took effect. */
  readonly accepted: readonly boolean[];
}

export const deliver = defineCommand(deliverFormat, {
  summary: 'hands messages to a consumer and hides them from the rest of its group',
  apply: (tables, command): DeliveredResult => {
    tables.calendar.set(command.atMs);
    const ofQueues = command.queues.map((queue) => deliverQueue(tables, command, queue));
    return { kind: 'delivered', accepted: ([] as boolean[]).concat(...ofQueues) };
  },
  digest: (words, { accepted }) => {
    words.u32(8);
    for (const isAccepted of accepted) words.u32(isAccepted ? 1 : 0);
  },
});

function deliverQueue(
  tables: Tables,
  command: DeliverCommand,
  queue: QueueDeliveries,
): readonly boolean[] {
  const topic = topicWithQueue(tables, command.topic, queue.queueId);
  if (topic === null) return singly(queue.deliveries).map(() => false);
  const key = { group: command.group, topicNumber: topic.number, queueId: queue.queueId };
  // The delivery was decided before the queue went to members that pull.
  if (tables.of(pulledQueues).get(key) !== null) return singly(queue.deliveries).map(() => false);
  const range = tables.queues.range(topic.number, queue.queueId);
  const account = tables.groupAccounts.rollOver(key);
  const done = tables.consumerOffsets.deliver(key, command, queue, range);
  const counted = done.passedCount === 0 ? null : (account ?? tables.groupAccounts.rollOver(key));
  if (counted !== null && done.passedCount > 0) counted.filteredOut += done.passedCount;
  else if (counted !== null) counted.rewound -= done.passedCount;
  return done.accepted;
}

export interface AcknowledgedResult {
  readonly kind: 'acknowledged';
  readonly outcomes: readonly HandleOutcome[];
}

export const acknowledge = defineCommand(acknowledgeFormat, {
  summary: 'ends deliveries: their messages are consumed',
  apply: (tables, command): AcknowledgedResult => {
    const topic = tables.topics.get(command.topic);
    if (topic === null)
      return { kind: 'acknowledged', outcomes: singly(command.deliveries).map(() => 'gone') };
    const { group, atMs } = command;
    if (atMs !== undefined) tables.calendar.set(atMs);
    const key = { topicNumber: topic.number, group };
    const account = tables.groupAccounts.rollOver(key);
    const outcomes = tables.consumerOffsets.acknowledge(key, command.deliveries);
    const endedCount = outcomes.reduce((count, outcome) => count + Number(outcome === 'ok'), 0);
    const { deliveries, holdingLetterIn } = command;
    const held = holdingLetterIn !== undefined && endedCount === 1 && { ...key, ...deliveries[0]! }; // it has ended
    if (held && beginHold(tables, held, holdingLetterIn)) return { kind: 'acknowledged', outcomes };
    if (account !== null && command.isDead === true) account.dead += endedCount;
    else if (account !== null) account.acknowledged += endedCount;
    return { kind: 'acknowledged', outcomes };
  },
  digest: (words, { outcomes }) => {
    words.u32(9);
    for (const outcome of outcomes) words.u32(OUTCOME_CODE[outcome]);
  },
});

export interface InvisibleChangedResult {
  readonly kind: 'invisibleChanged';
  readonly outcome: HandleOutcome;
}

export const changeInvisible = defineCommand(changeInvisibleFormat, {
  summary: 'moves the deadline of a delivery',
  apply: (tables, command): InvisibleChangedResult => {
    const { group, queueId } = command;
    const topic = tables.topics.get(command.topic);
    if (topic === null) return { kind: 'invisibleChanged', outcome: 'gone' };
    const key = { group, topicNumber: topic.number, queueId };
    return {
      kind: 'invisibleChanged',
      outcome: tables.consumerOffsets.changeInvisible(key, command),
    };
  },
  digest: (words: DigestWords, { outcome }) => {
    words.u32(10);
    words.u32(OUTCOME_CODE[outcome]);
  },
});

const offsetSaveFormat = commandFormat('offsetSave', 7, {
  group: field(1, text),
  topic: field(2, text),
  queueId: field(3, u32),
  queueOffset: field(4, localOffset),
  atMs: traceTimeField(5),
  /** Absent: a pulling member has consumed the messages before the offset. */
  cause: causeField(6),
  actor: actorField(7),
  /** Whether the group's deliveries and waiting messages below the offset are forgotten too. */
  isSkipping: field(8, optional(flag), { since: LEVEL_OF.account }),
  /** With `isSkipping`: a group that has passed the offset stays where it is, with its later deliveries. */
  keepsLater: field(9, optional(flag), { since: LEVEL_OF.plans }),
});

export interface OffsetSavedResult {
  readonly kind: 'offsetSaved';
}

export const offsetSave = defineCommand(offsetSaveFormat, {
  summary: 'sets the offset at which a group resumes; its deliveries at or above it are forgotten',
  apply: (tables, command, place): OffsetSavedResult => {
    const { atMs, cause, group, queueId } = command;
    const topic = topicWithQueue(tables, command.topic, queueId);
    if (topic === null) return { kind: 'offsetSaved' };
    const range = tables.queues.range(topic.number, queueId);
    const key = { group, topicNumber: topic.number, queueId };
    if (atMs !== undefined) tables.calendar.pass(atMs);
    const known = tables.groupAccounts.rollOver(key);
    const { consumerOffsets: offsets } = tables;
    const { isSkipping, keepsLater, queueOffset } = command;
    const stays = keepsLater === true && offsets.position(key, range.min).nextOffset > queueOffset;
    const held = cause === 'reset' ? heldBefore(tables, key, queueOffset) : [];
    const all = stays
      ? { passed: offsets.unfinished(key, range.min, queueOffset), rewoundCount: 0 }
      : offsets.reset(key, queueOffset, range, isSkipping);
    if (stays) offsets.dropBefore(key, queueOffset);
    const kept = holdAgain(tables, key, held);
    const moved = { ...all, passed: { ...all.passed, count: all.passed.count - kept } };
    const account = known ?? tables.groupAccounts.rollOver(key);
    const occasion = cause === undefined ? null : occasionOf(tables, command, cause, place);
    if (account !== null) {
      const skipped = occasion === null ? skippedRetriesIn(tables, key, topic, moved.passed) : null;
      const count = moved.passed.count - (skipped?.count ?? 0);
      countMoved(
        tables,
        key,
        account,
        skipped ? { ...moved, passed: { ...moved.passed, count } } : moved,
        occasion,
      );
      if (skipped !== null)
        countMoved(
          tables,
          key,
          account,
          { passed: skipped, rewoundCount: 0 },
          occasionOf(tables, command, 'reset', place),
        );
    }
    if (cause === 'reset') raisePullEpoch(tables, key);
    if (cause === 'reset' || moved.rewoundCount > 0) endLetterRun(tables, group);
    return { kind: 'offsetSaved' };
  },
  digest: (words) => words.u32(11),
});

function topicWithQueue(tables: Tables, name: string, queueId: number) {
  const topic = tables.topics.get(name);
  return topic !== null && queueId < topic.config.queueCount ? topic : null;
}
