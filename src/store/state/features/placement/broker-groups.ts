/** The catalogue's list of the cluster's broker groups. A retired one keeps its row, so its name and number are never reused. */

import { BROKER_GROUP_NAME } from '../../../../base/broker-group-name.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, flag, text, u32 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, flagColumn, textColumn, u32Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';

export const brokerGroups = defineTable({
  prefix: '4',
  name: 'broker groups',
  since: LEVEL_OF.placement,
  topicAt: null,
  isCached: true,
  keyColumns: { brokerGroup: textColumn },
  valueColumns: { number: u32Column, isLeaving: flagColumn, heir: textColumn },
});

const brokerGroupPutFormat = commandFormat(
  'brokerGroupPut',
  183,
  {
    brokerGroup: field(1, text),
    /** Numbers start at 1. The physical offsets that classic clients see carry this number. */
    number: field(2, u32),
    /** Whether the broker group is retiring or retired. Nothing new is placed there. */
    isLeaving: field(3, flag),
    /** The broker group whose nodes answer to this one's name; set on retirement. */
    heir: field(4, text),
  },
  { since: LEVEL_OF.placement },
);

export interface BrokerGroupPutResult {
  readonly kind: 'brokerGroupPut';
  readonly isLeaving: boolean;
}

export const brokerGroupPut = defineCommand(brokerGroupPutFormat, {
  summary: 'adds a broker group to the cluster, or changes its state',
  apply: (tables, { brokerGroup, number, isLeaving, heir }): BrokerGroupPutResult => {
    tables.of(brokerGroups).put({ brokerGroup, number, isLeaving, heir });
    return { kind: 'brokerGroupPut', isLeaving };
  },
  digest: (words) => words.u32(183),
});

/** The broker groups that have answered to this name since it retired, the present one last. Empty: it has not retired. */
export function successorsOf(tables: Tables, brokerGroup: string): readonly string[] {
  const successors: string[] = [];
  const successorOf = (name: string) =>
    tables.of(brokerGroups).get({ brokerGroup: name })?.heir ?? '';
  for (
    let successor = successorOf(brokerGroup);
    successor !== '' && !successors.includes(successor);
    successor = successorOf(successor)
  ) {
    successors.push(successor);
  }
  return successors;
}

export interface ListedGroup {
  readonly brokerGroup: string;
  readonly number: number;
  readonly heir: string;
}

/** Finds a broker group by name or by number. */
export function listedGroup(tables: Tables, key: string | number): ListedGroup | null {
  const rows = tables.of(brokerGroups);
  if (typeof key === 'number') return [...rows.rows()].find(({ number }) => number === key) ?? null;
  // The name may come from a request, and be too long for a key.
  if (!BROKER_GROUP_NAME.test(key)) return null;
  const row = rows.get({ brokerGroup: key });
  return row && { ...row, brokerGroup: key };
}
