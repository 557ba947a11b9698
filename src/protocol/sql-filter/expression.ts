/** The syntax tree of an SQL filter. `a <> b` is stored as NOT (a = b), and BETWEEN as two comparisons. */
import { unreachable } from '../../base/assert.ts';
import { SQL_FILTER_LIMITS } from './limits.ts';

/** A bigint is used only where a number would not be exact. */
export type SqlNumber = number | bigint;

const WHOLE = /^[+-]?\d+$/;
const DECIMAL = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?$/;

/**
 * Numbers in filters and in properties. Whole ones are exact at any size, as ids with 19 digits need.
 * @returns null when the text is no number
 */
export function parseSqlNumber(text: string): SqlNumber | null {
  if (text.length > SQL_FILTER_LIMITS.numberLengthMax) return null;
  const trimmed = text.trim();
  if (!DECIMAL.test(trimmed)) return null;
  const value = Number(trimmed);
  return Number.isSafeInteger(value) || !WHOLE.test(trimmed) ? value : BigInt(trimmed);
}

export type OrderSign = '<' | '<=' | '>' | '>=';
export type TextTest = 'CONTAINS' | 'STARTSWITH' | 'ENDSWITH';

export type SqlExpression =
  | { readonly kind: 'literal'; readonly value: SqlNumber | string | boolean | null }
  | { readonly kind: 'property'; readonly name: string }
  | { readonly kind: 'not'; readonly operand: SqlExpression }
  /** There are at least two operands. */
  | { readonly kind: 'and' | 'or'; readonly operands: readonly SqlExpression[] }
  | { readonly kind: 'equal'; readonly left: SqlExpression; readonly right: SqlExpression }
  | {
      readonly kind: 'order';
      readonly sign: OrderSign;
      readonly left: SqlExpression;
      readonly right: SqlExpression;
    }
  | { readonly kind: 'isNull'; readonly operand: SqlExpression }
  | { readonly kind: 'in'; readonly name: string; readonly values: ReadonlySet<string> }
  | {
      readonly kind: 'text';
      readonly test: TextTest;
      /** This differs from NOT around the comparison: a message without the property matches neither. */
      readonly isNegated: boolean;
      readonly operand: SqlExpression;
      readonly text: string;
    };

/** The text is equal for filters that differ only in white space, comments and the case of keywords. */
export function formatSqlExpression(expression: SqlExpression): string {
  const { kind } = expression;
  switch (kind) {
    case 'literal':
      return formatLiteral(expression.value);
    case 'property':
      return expression.name;
    case 'not':
      return `NOT (${formatSqlExpression(expression.operand)})`;
    case 'and':
    case 'or':
      return expression.operands.map(formatOperand).join(` ${kind.toUpperCase()} `);
    case 'equal':
      return `${formatOperand(expression.left)} = ${formatOperand(expression.right)}`;
    case 'order':
      return `${formatOperand(expression.left)} ${expression.sign} ${formatOperand(expression.right)}`;
    case 'isNull':
      return `${formatOperand(expression.operand)} IS NULL`;
    case 'in':
      return `${expression.name} IN (${[...expression.values].map(formatLiteral).join(', ')})`;
    case 'text': {
      const test = `${expression.isNegated ? 'NOT ' : ''}${expression.test}`;
      return `${formatOperand(expression.operand)} ${test} ${formatLiteral(expression.text)}`;
    }
    default:
      return unreachable(kind);
  }
}

function formatOperand(expression: SqlExpression): string {
  const text = formatSqlExpression(expression);
  return expression.kind === 'literal' || expression.kind === 'property' ? text : `(${text})`;
}

function formatLiteral(value: SqlNumber | string | boolean | null): string {
  return typeof value === 'string'
    ? `'${value.replaceAll("'", "''")}'`
    : String(value).toUpperCase();
}
