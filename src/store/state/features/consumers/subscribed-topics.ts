/**
 * Topics that a group has asked for. Even before it has an offset there, it has a lag, and retention by size waits for it.
 * A group that broadcasts has neither: each member keeps its own offsets, and the group's never move.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, flag, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import type { Tables } from '../../tables/tables.ts';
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
  apply: (tables, command): { readonly kind: 'subscriptionPut' } => {
    subscribe(tables, command);
    return { kind: 'subscriptionPut' };
  },
  digest: (words) => words.u32(150),
});

interface Subscription {
  readonly group: string;
  readonly topic: string;
  readonly isBroadcasting: boolean;
  readonly atMs?: number | undefined;
}

/** Does nothing unless the consumer group and the topic exist. */
export function subscribe(
  tables: Tables,
  { atMs, group, isBroadcasting, topic }: Subscription,
): void {
  const topicNumber = tables.topics.get(topic)?.number;
  if (tables.groups.get(group) === null || topicNumber === undefined) return;
  if (atMs !== undefined) tables.calendar.pass(atMs);
  if (!isBroadcasting) tables.groupAccounts.open({ topicNumber, group });
  tables.subscribers.put(group, topic, isBroadcasting);
  tables.changes.push({ kind: 'rewind', group, topic });
}
