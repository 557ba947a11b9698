/** The broker-group column of queue tables, shown if the cluster has several broker groups. */
import type { Located } from '../../client/every-group.ts';
import { type Cell, type Column, cell } from './text.ts';

const COLUMN: Column = { title: 'broker group', align: 'left' };

export function groupColumn(queues: readonly Located<object>[]): readonly Column[] {
  return queues.some(({ brokerGroup }) => brokerGroup !== undefined) ? [COLUMN] : [];
}

export function groupCell({ brokerGroup }: Located<object>): readonly Cell[] {
  return brokerGroup === undefined ? [] : [cell(brokerGroup)];
}
