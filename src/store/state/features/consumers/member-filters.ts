/**
 * The filters with which the members of a consumer group read a topic, or last read it (ADR-37). A new leader and the
 * followers learn from it whose messages they must not skip, and retention learns what a stopped group is owed.
 *
 * A group without rows takes every message.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { isFiltered, type MessageFilter } from '../../../../protocol/requests/consume.ts';
import { field, flag, list, text } from '../../../../protocol/wire/record-fields.ts';
import { numberedTable } from '../../kv/key-codec.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { readers } from '../../tables/consumers/reader-tables.ts';
import { defineTable, flagColumn, textColumn, u32Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';

export const memberFilters = defineTable({
  prefix: numberedTable(41),
  name: 'member filters',
  since: LEVEL_OF.memberFilters,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, group: textColumn, position: u32Column },
  valueColumns: { isSql: flagColumn, expression: textColumn, clientId: textColumn },
});

const filtersPutFormat = commandFormat(
  'filtersPut',
  155,
  {
    group: field(1, text),
    topic: field(2, text),
    filters: field(
      3,
      list({
        isSql: field(1, flag),
        /** Tags are joined by `||`, which no tag of a filter contains. Empty: every message. */
        expression: field(2, text),
        /** A member that polls with the filter, and whose heartbeats keep it alive; empty if none does. */
        clientId: field(3, text),
      }),
    ),
  },
  { since: LEVEL_OF.memberFilters },
);

export const filtersPut = defineCommand(filtersPutFormat, {
  summary: 'replaces the filters with which a consumer group reads a topic',
  apply: (tables, { filters, group, topic }): { readonly kind: 'filtersPut' } => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (topicNumber !== undefined && mayHaveFilters(tables, group, topic)) {
      const rows = tables.of(memberFilters);
      rows.clear({ topicNumber, group });
      for (const [position, each] of filters.entries())
        rows.put({ topicNumber, group, position, ...each });
    }
    return { kind: 'filtersPut' };
  },
  digest: (words) => words.u32(155),
});

/** The deletion of a group finds the rows by its subscriptions and offsets. */
export function mayHaveFilters(tables: Tables, group: string, topic: string): boolean {
  const topicNumber = tables.topics.get(topic)?.number;
  if (topicNumber === undefined || tables.groups.get(group) === null) return false;
  if (tables.consumerOffsets.hasOffsetIn(group, topicNumber)) return true;
  return tables.of(readers).get({ group, topic, clientId: '' }) !== null;
}

export interface RecordedFilter {
  readonly filter: MessageFilter;
  readonly clientId: string;
}

export const EVERY_MESSAGE: RecordedFilter = { filter: { tags: [] }, clientId: '' };

/** The consumer group is owed what any of these accepts. Never empty. */
export function recordedFilters(
  tables: Tables,
  group: string,
  topicNumber: number,
): readonly RecordedFilter[] {
  const rows = [...tables.of(memberFilters).rows({ topicNumber, group })];
  if (rows.length === 0) return [EVERY_MESSAGE];
  return rows.map(({ clientId, expression, isSql }) => {
    const tags = expression === '' ? [] : expression.split('||');
    return { filter: isSql ? { sql: expression } : { tags }, clientId };
  });
}

/** Whether the consumer group skips messages of some topic, so that its lag is an upper bound. */
export function hasFilter(tables: Tables, group: string): boolean {
  const [anyRow] = tables.of(memberFilters).rows();
  if (anyRow === undefined) return false;
  const subscribed = [...tables.of(readers).rows({ group })].map(({ topicNumber }) => topicNumber);
  return [...new Set([...subscribed, ...tables.consumerOffsets.topicNumbersOf(group)])].some(
    (each) => recordedFilters(tables, group, each).every(({ filter }) => isFiltered(filter)),
  );
}

export function storedFilterOf({ clientId, filter }: RecordedFilter) {
  return 'sql' in filter
    ? { isSql: true, expression: filter.sql, clientId }
    : { isSql: false, expression: filter.tags.join('||'), clientId };
}
