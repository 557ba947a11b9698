/**
 * Topics that a group has asked for. It has a lag there, and retention by size waits for it, before it has an offset.
 * A group that broadcasts has neither: each member keeps its own offsets, and the group's never move.
 */
import { field, flag, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, flagColumn, textColumn } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';

export const SUBSCRIBED_LEVEL = 3;

export const subscribedTopics = defineTable({
  letter: 'v',
  name: 'subscribed topics',
  since: SUBSCRIBED_LEVEL,
  topicAt: null,
  keyColumns: { group: textColumn, topic: textColumn },
  valueColumns: { isBroadcasting: flagColumn },
});

const subscriptionPutFormat = commandFormat(
  'subscriptionPut',
  150,
  { group: field(1, text), topic: field(2, text), isBroadcasting: field(3, flag) },
  { since: SUBSCRIBED_LEVEL },
);

export const subscriptionPut = defineCommand(subscriptionPutFormat, {
  summary: 'records that a group consumes a topic, and whether its members broadcast',
  apply: (tables, { group, topic, isBroadcasting }): { readonly kind: 'subscriptionPut' } => {
    if (tables.groups.get(group) !== null && tables.topics.get(topic) !== null) {
      tables.of(subscribedTopics).put({ group, topic, isBroadcasting });
    }
    return { kind: 'subscriptionPut' };
  },
  digest: (words) => words.u32(150),
});

/** The topic is deleted. */
export function forgetSubscribers(tables: Tables, topic: string): void {
  const rows = tables.of(subscribedTopics);
  for (const { group } of tables.groups.all()) {
    if (rows.get({ group, topic }) !== null) rows.delete({ group, topic });
  }
}
