import type { SqlExpression } from '../../protocol/sql-filter/expression.ts';
import { parseSqlExpression } from '../../protocol/sql-filter/parse.ts';
import { SqlFilterError } from '../../protocol/sql-filter/sql-filter-error.ts';
import { BrokerError, type MessageFilter } from './broker-api.ts';

/** @throws BrokerError that names the place of the fault */
export function parseSqlFilter(sql: string): SqlExpression {
  try {
    return parseSqlExpression(sql);
  } catch (error) {
    if (!(error instanceof SqlFilterError)) throw error;
    throw new BrokerError('illegalFilter', error.message, { cause: error, reason: error.reason });
  }
}

/** The order of tags does not change a filter, so it does not change the text. */
export function filterText(filter: MessageFilter): string {
  if ('sql' in filter) return `SQL ${filter.sql.trim()}`;
  return filter.tags.length === 0 ? '*' : [...new Set(filter.tags)].sort().join(' || ');
}
