/**
 * Commands that hold messages and end holds. The message record itself follows the command that holds it, and says that
 * it is in no queue (SYSFLAG): a program that knows nothing of this stops at the command.
 *
 * The leader decides about one hold at a time. A command that still comes too late, because the topic is gone or the hold
 * has ended, does nothing and says so.
 */
import { assert } from '../../../../base/assert.ts';
import {
  field,
  list,
  physicalOffset,
  text,
  u32,
  u64,
} from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat } from '../../tables/command-format.ts';
import { HOLD_KIND } from '../../tables/holds/hold-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { accountTimeField, actorField, causeField } from '../account/reason.ts';
import { occasionOf, recordHeld } from '../account/unconsumed-removals.ts';
import { type CommandPlace, defineCommand } from '../define-command.ts';

const holdFormat = commandFormat(
  'hold',
  21,
  {
    topic: field(1, text),
    /** A value of HOLD_KIND. */
    holdKind: field(2, u32),
    /** When the leader must act on the hold. */
    dueMs: field(3, u64),
    /** Size of the message record that follows. */
    sizeBytes: field(4, u32),
  },
  { since: 2 },
);

export interface HeldResult {
  readonly kind: 'held';
  /** The permanent id of the hold. */
  readonly holdId: HoldMoveCommand['holdId'];
}

export const hold = defineCommand(holdFormat, {
  summary: 'holds the following message outside any queue',
  apply: (tables, { topic: name, holdKind, dueMs, sizeBytes }, { end }): HeldResult => {
    const topic = tables.topics.get(name);
    assert(topic !== null, 'a held message has a topic', () => ({ topic: name, end }));
    const waits = { holdKind, dueMs, sizeBytes, rounds: 0, outcome: '' };
    tables.holds.add(topic.number, { holdId: end, physicalOffset: end, ...waits });
    return { kind: 'held', holdId: end };
  },
  digest: (words, { holdId }) => {
    words.u32(21);
    words.u64(holdId);
  },
});

const holdMoveFormat = commandFormat(
  'holdMove',
  22,
  { topic: field(1, text), holdId: field(2, physicalOffset) },
  { since: 2 },
);
export type HoldMoveCommand = CommandOf<typeof holdMoveFormat>;

export interface HoldMovedResult {
  readonly kind: 'holdMoved';
  readonly isHeld: boolean;
}

export const holdMove = defineCommand(holdMoveFormat, {
  summary: 'moves a held message to the following copy, so that the original can expire',
  apply: (tables, { topic, holdId }, { end }): HoldMovedResult => {
    const number = tables.topics.get(topic)?.number ?? null;
    const found = number === null ? null : tables.holds.get(number, holdId);
    if (number === null || found === null) return { kind: 'holdMoved', isHeld: false };
    tables.holds.move(number, found, end);
    return { kind: 'holdMoved', isHeld: true };
  },
  digest: (words, { isHeld }) => words.u32(isHeld ? 23 : 22),
});

const holdPostponeFormat = commandFormat(
  'holdPostpone',
  23,
  { topic: field(1, text), holdId: field(2, physicalOffset), dueMs: field(3, u64) },
  { since: 2 },
);

export interface HoldPostponedResult {
  readonly kind: 'holdPostponed';
  /** How often the hold was postponed, including this time; 0 if it is unknown or its outcome is final. */
  readonly rounds: number;
}

export const holdPostpone = defineCommand(holdPostponeFormat, {
  summary: 'sets a new due time for a held message and counts the postponement',
  apply: (tables, { topic, holdId, dueMs }): HoldPostponedResult => {
    const number = tables.topics.get(topic)?.number ?? null;
    const found = number === null ? null : tables.holds.get(number, holdId);
    // The outcome of a purge or a recall is kept for the message's once key.
    const isFinal =
      found?.holdKind === HOLD_KIND.ended && ![PURGED, RECALLED].includes(found.outcome);
    if (number === null || found === null || isFinal) {
      return { kind: 'holdPostponed', rounds: 0 };
    }
    const rounds = found.rounds + 1;
    tables.holds.change(number, found, { dueMs, rounds });
    return { kind: 'holdPostponed', rounds };
  },
  digest: (words, { rounds }) => {
    words.u32(24);
    words.u32(rounds);
  },
});

const holdParkFormat = commandFormat(
  'holdPark',
  27,
  { topic: field(1, text), holdId: field(2, physicalOffset), atMs: field(3, u64) },
  { since: 2 },
);

export interface HoldParkedResult {
  readonly kind: 'holdParked';
  readonly isParked: boolean;
}

export const holdPark = defineCommand(holdParkFormat, {
  summary: 'stops the transaction checks of a held message and leaves it to an operator',
  apply: (tables, { topic, holdId, atMs }): HoldParkedResult => {
    const number = tables.topics.get(topic)?.number ?? null;
    const found = number === null ? null : tables.holds.get(number, holdId);
    const isParked = found?.holdKind === HOLD_KIND.transaction;
    if (number !== null && found !== null && isParked) {
      tables.holds.change(number, found, { holdKind: HOLD_KIND.parked, dueMs: atMs });
    }
    return { kind: 'holdParked', isParked };
  },
  digest: (words, { isParked }) => words.u32(isParked ? 28 : 27),
});

/** Outcomes that the account counts. They are stored in the log, and never change. */
export const ROLLED_BACK = 'rolled back';
export const RECALLED = 'recalled';
export const PURGED = 'purged';

const holdEndFormat = commandFormat(
  'holdEnd',
  24,
  {
    topic: field(1, text),
    holds: field(2, list({ holdId: field(1, physicalOffset) })),
    /** The service chooses the outcome, and a repeated request gets it back. */
    outcome: field(3, text),
    /** Until when the outcome is kept; 0: not at all. */
    knownUntilMs: field(4, u64),
    atMs: accountTimeField(5),
    /** Set if the messages are discarded. */
    cause: causeField(6),
    actor: actorField(7),
  },
  { since: 2 },
);

export interface HoldsEndedResult {
  readonly kind: 'holdsEnded';
  /** For each hold: null if this command ended it, else its earlier outcome; empty if there is no such hold. */
  readonly before: readonly (string | null)[];
}

export const holdEnd = defineCommand(holdEndFormat, {
  summary: 'ends holds; any messages to deliver are in the same entry',
  apply: (tables, command, place): HoldsEndedResult => {
    const { topic, holds, outcome, knownUntilMs } = command;
    const number = tables.topics.get(topic)?.number ?? null;
    const before = holds.map(({ holdId }) => {
      const found = number === null ? null : tables.holds.get(number, holdId);
      if (number === null || found === null) return '';
      const isEnded = found.holdKind === HOLD_KIND.ended;
      if (knownUntilMs === 0) tables.holds.remove(number, found);
      else if (!isEnded) {
        const ended = { holdKind: HOLD_KIND.ended, dueMs: knownUntilMs, outcome };
        tables.holds.change(number, found, ended);
      }
      return isEnded ? found.outcome : null;
    });
    countEnded(tables, command, before.filter((each) => each === null).length, place);
    return { kind: 'holdsEnded', before };
  },
  digest: (words, { before }) => {
    words.u32(25);
    for (const outcome of before) words.u32(outcome === null ? 1 : outcome === '' ? 2 : 3);
  },
});

function countEnded(
  tables: Tables,
  command: CommandOf<typeof holdEndFormat>,
  count: number,
  place: CommandPlace,
): void {
  const { atMs, cause, outcome } = command;
  const topic = tables.topics.get(command.topic);
  if (topic === null || count === 0) return;
  if (atMs !== undefined) tables.calendar.pass(atMs);
  tables.topicAccounts.rollOver(topic.number);
  if (outcome === ROLLED_BACK) tables.topicAccounts.add(topic.number, 'rolledBack', count);
  if (outcome === RECALLED) tables.topicAccounts.add(topic.number, 'recalled', count);
  if (cause === undefined) return;
  tables.topicAccounts.add(topic.number, 'discarded', count);
  recordHeld(tables, topic, count, occasionOf(tables, command, cause, place));
}

/** The outcome of a held retry that a reset has skipped, and the run id in the mark of a queued one. */
export const SKIPPED_BY_RESET = 'reset';
