/** The beginning of the counting, and the command that only counts. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, flag, text, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import type { Tables } from '../../tables/tables.ts';
import { beginLetterRun } from '../dead-letters/letter-runs.ts';
import { defineCommand } from '../define-command.ts';

/** Called when the feature level becomes active. Earlier events count in no term. */
export function beginCounting(tables: Tables, atMs: number): void {
  tables.holds.settle();
  tables.calendar.begin(atMs);
  for (const { number: topicNumber } of tables.topics.all()) {
    tables.topicAccounts.open(topicNumber);
    for (const group of new Set(tables.consumerOffsets.groupsOf(topicNumber))) {
      tables.groupAccounts.open({ topicNumber, group }, true);
    }
  }
}

const sentBackFormat = commandFormat(
  'sentBack',
  241,
  {
    group: field(1, text),
    /** The topic from which the group first got the message. */
    topic: field(2, text),
    isDead: field(3, flag),
    atMs: field(4, u64),
  },
  { since: LEVEL_OF.account },
);

export const sentBack = defineCommand(sentBackFormat, {
  summary: 'counts a message that a pulling member sent back; its copy is in the same entry',
  apply: (tables, { group, topic, isDead, atMs }, { index }): { readonly kind: 'sentBack' } => {
    const topicNumber = tables.topics.get(topic)?.number;
    tables.calendar.pass(atMs);
    const account =
      topicNumber === undefined ? null : tables.groupAccounts.rollOver({ topicNumber, group });
    if (account !== null) account[isDead ? 'sentBackDead' : 'sentBack']++;
    if (isDead) beginLetterRun(tables, group, index);
    return { kind: 'sentBack' };
  },
  digest: (words) => words.u32(241),
});
