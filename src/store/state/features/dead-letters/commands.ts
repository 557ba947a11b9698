/** Commands that replay dead letters. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { optional } from '../../../../protocol/requests/call-fields.ts';
import {
  field,
  flag,
  physicalOffset,
  queueOffset,
  text,
  u32,
  u64,
} from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat } from '../../tables/command-format.ts';
import { defineCommand } from '../define-command.ts';
import { endHold } from './letter-holds.ts';
import { noteReplay } from './replay-table.ts';

/** `held`: the group has the message, or is still to get it. `gone`: it is no longer in the log. */
export type RedeliveryOutcome = 'ok' | 'held' | 'gone';
const OUTCOME_CODE: Readonly<Record<RedeliveryOutcome, number>> = { ok: 1, held: 2, gone: 3 };

const replayed = {
  deadLetterTopic: field(1, text),
  letterQueueId: field(2, u32),
  letterOffset: field(3, queueOffset),
  atMs: field(4, u64),
  /** Identifies one run of the command, so that a repeated request replays nothing twice. */
  runId: field(5, text),
};

const redeliverFormat = commandFormat(
  'redeliver',
  32,
  {
    ...replayed,
    group: field(6, text),
    topic: field(7, text),
    queueId: field(8, u32),
    queueOffset: field(9, queueOffset),
    /** Distinguishes the message from one in a later topic of the same name. */
    physicalOffset: field(10, physicalOffset),
    /** Deliveries to pulling members so far. Above 0, the message was sent back and is not a replayed dead letter. */
    attempts: field(11, u32),
  },
  { since: 2 },
);
export type RedeliverCommand = CommandOf<typeof redeliverFormat>;

export interface RedeliveredResult {
  readonly kind: 'redelivered';
  readonly outcome: RedeliveryOutcome;
}

export const redeliver = defineCommand(redeliverFormat, {
  summary: 'redelivers a message that was dead-lettered or sent back by a pulling consumer',
  apply: (tables, command): RedeliveredResult => {
    const { group, queueId } = command;
    const topicNumber = tables.topics.get(command.topic)?.number ?? null;
    const unit =
      topicNumber === null ? null : tables.queues.unit(topicNumber, queueId, command.queueOffset);
    if (topicNumber === null || unit?.physicalOffset !== command.physicalOffset) {
      return { kind: 'redelivered', outcome: 'gone' };
    }
    const { min } = tables.queues.range(topicNumber, queueId);
    const key = { group, topicNumber, queueId };
    if (command.queueOffset < tables.floors.minOf(key, min))
      return { kind: 'redelivered', outcome: 'gone' };
    tables.calendar.pass(command.atMs);
    const account = tables.groupAccounts.rollOver(key);
    if (command.attempts === 0) endHold(tables, { ...key, queueOffset: command.queueOffset });
    const isGiven = tables.consumerOffsets.giveAgain(key, command, min);
    if (isGiven && account !== null) account.replayed++;
    // This settles a message that was sent back. A dead letter that was not redelivered may be replayed again.
    if (isGiven || command.attempts > 0) noteReplay(tables, letterOf(command));
    return { kind: 'redelivered', outcome: isGiven ? 'ok' : 'held' };
  },
  digest: (words, { outcome }) => {
    words.u32(32);
    words.u32(OUTCOME_CODE[outcome]);
  },
});

const deadLetterCopiedFormat = commandFormat(
  'deadLetterCopied',
  33,
  {
    ...replayed,
    /** Another broker group has the message, so no record before this one is its copy. */
    isElsewhere: field(6, optional(flag), { since: LEVEL_OF.putBack }),
  },
  { since: 2 },
);
export type DeadLetterCopiedCommand = CommandOf<typeof deadLetterCopiedFormat>;

export interface DeadLetterCopiedResult {
  readonly kind: 'deadLetterCopied';
}

export const deadLetterCopied = defineCommand(deadLetterCopiedFormat, {
  summary: 'a dead letter was replayed: its copy is in the same entry, or in another broker group',
  apply: (tables, command): DeadLetterCopiedResult => {
    noteReplay(tables, letterOf(command));
    return { kind: 'deadLetterCopied' };
  },
  digest: (words) => words.u32(33),
});

/** The mark of a message that another broker group has stored or redelivered. */
export function loneMarkOf(
  { featureLevel }: { readonly featureLevel: number },
  note: Omit<DeadLetterCopiedCommand, 'kind'>,
): DeadLetterCopiedCommand {
  const where = featureLevel >= LEVEL_OF.putBack && { isElsewhere: true };
  return { kind: 'deadLetterCopied', ...note, ...where };
}

function letterOf(command: RedeliverCommand | DeadLetterCopiedCommand) {
  const { deadLetterTopic: topic, letterQueueId: queueId, letterOffset: queueOffset } = command;
  return { topic, queueId, queueOffset, atMs: command.atMs, runId: command.runId };
}
