/**
 * Topics that a group has asked for. Even before it has an offset there, it has a lag, and retention by size waits for it.
 * A group that broadcasts has neither: each member keeps its own offsets, and the group's never move.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, flag, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { accountTimeField } from '../account/reason.ts';
import { defineCommand } from '../define-command.ts';

const subscriptionPutFormat = commandFormat(
  'subscriptionPut',
  150,
  {
    group: field(1, text),
    topic: field(2, text),
    isBroadcasting: field(3, flag),
    atMs: accountTimeField(4),
  },
  { since: LEVEL_OF.subscriptions },
);

export const subscriptionPut = defineCommand(subscriptionPutFormat, {
  summary: 'records that a group consumes a topic, and whether its members broadcast',
  apply: (tables, { group, topic, isBroadcasting, atMs }): { readonly kind: 'subscriptionPut' } => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (tables.groups.get(group) !== null && topicNumber !== undefined) {
      if (atMs !== undefined) tables.calendar.pass(atMs);
      if (!isBroadcasting) tables.groupAccounts.open({ topicNumber, group });
      tables.subscribers.put(group, topic, isBroadcasting);
      tables.changes.push({ kind: 'rewind', group, topic });
    }
    return { kind: 'subscriptionPut' };
  },
  digest: (words) => words.u32(150),
});
