import type { SqlExpression } from '../../protocol/sql-filter/expression.ts';
import { parseSqlExpression } from '../../protocol/sql-filter/parse.ts';
import { SqlFilterError } from '../../protocol/sql-filter/sql-filter-error.ts';
import { BrokerError } from './broker-api.ts';

/** @throws BrokerError that names the place of the fault */
export function parseSqlFilter(sql: string): SqlExpression {
  try {
    return parseSqlExpression(sql);
  } catch (error) {
    if (!(error instanceof SqlFilterError)) throw error;
    throw new BrokerError('illegalFilter', error.message, { cause: error });
  }
}
