/** What operators choose about lite topics: whether consumers share them, and how long a quiet one is kept. */
import { field, flag, text, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

/** In these groups a lite topic has one subscriber: the last one. */
export const exclusiveGroups = defineTable({
  prefix: 'x',
  name: 'exclusive groups',
  since: 2,
  topicAt: null,
  keyColumns: { group: textColumn },
  valueColumns: {},
});

/** Rows are keyed by the topic that producers name. */
export const liteExpiries = defineTable({
  prefix: 't',
  name: 'lite expiries',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column },
  valueColumns: { expiryMs: u64Column },
});

const groupExclusivePutFormat = commandFormat(
  'groupExclusivePut',
  77,
  { group: field(1, text), isExclusive: field(2, flag) },
  { since: 2 },
);

export interface GroupExclusivePutResult {
  readonly kind: 'groupExclusivePut';
}

export const groupExclusivePut = defineCommand(groupExclusivePutFormat, {
  summary: 'sets whether a group allows one subscriber per lite topic or several',
  apply: (tables, { group, isExclusive }): GroupExclusivePutResult => {
    const rows = tables.of(exclusiveGroups);
    if (isExclusive) rows.put({ group });
    else rows.delete({ group });
    return { kind: 'groupExclusivePut' };
  },
  digest: (words) => words.u32(77),
});

const topicExpiryPutFormat = commandFormat(
  'topicExpiryPut',
  78,
  {
    topic: field(1, text),
    /** 0: the default applies. */
    expiryMs: field(2, u64),
  },
  { since: 2 },
);

export interface TopicExpiryPutResult {
  readonly kind: 'topicExpiryPut';
}

export const topicExpiryPut = defineCommand(topicExpiryPutFormat, {
  summary: 'sets the idle time after which the lite topics of a topic expire',
  apply: (tables, { topic, expiryMs }): TopicExpiryPutResult => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (topicNumber === undefined) return { kind: 'topicExpiryPut' };
    const rows = tables.of(liteExpiries);
    if (expiryMs > 0) rows.put({ topicNumber, expiryMs });
    else rows.delete({ topicNumber });
    return { kind: 'topicExpiryPut' };
  },
  digest: (words) => words.u32(78),
});
