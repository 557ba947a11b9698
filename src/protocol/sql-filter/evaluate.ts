/**
 * Evaluates an SQL filter in three-valued logic. A comparison with a missing property, or with a text where a number is
 * needed, is unknown, and so is its negation.
 */
import { unreachable } from '../../base/assert.ts';
import {
  type OrderSign,
  parseSqlNumber,
  type SqlExpression,
  type SqlNumber,
  type TextTest,
} from './expression.ts';

/** null: unknown. */
export type Truth = boolean | null;
/** undefined: the message has no such property. */
export type PropertyOf = (name: string) => string | undefined;

type Value = SqlNumber | string | boolean | null;

/** The expression must be a condition, as the parser guarantees. */
export function evaluate(expression: SqlExpression, propertyOf: PropertyOf): Truth {
  const value = valueFor(expression, propertyOf);
  return typeof value === 'boolean' ? value : null;
}

function valueFor(expression: SqlExpression, propertyOf: PropertyOf): Value {
  const { kind } = expression;
  switch (kind) {
    case 'literal':
      return expression.value;
    case 'property':
      return propertyOf(expression.name) ?? null;
    case 'not': {
      const truth = evaluate(expression.operand, propertyOf);
      return truth === null ? null : !truth;
    }
    case 'and':
    case 'or':
      return joined(expression.operands, kind === 'or', propertyOf);
    case 'equal':
      return isEqual(valueFor(expression.left, propertyOf), valueFor(expression.right, propertyOf));
    case 'order': {
      const left = numberOf(valueFor(expression.left, propertyOf));
      const right = numberOf(valueFor(expression.right, propertyOf));
      return left === null || right === null ? null : isInOrder(expression.sign, left, right);
    }
    case 'isNull':
      return valueFor(expression.operand, propertyOf) === null;
    case 'in': {
      const value = propertyOf(expression.name);
      return value === undefined ? null : expression.values.has(value);
    }
    case 'text': {
      const value = valueFor(expression.operand, propertyOf);
      // As in RocketMQ, a search for an empty text never matches, even if negated.
      if (typeof value !== 'string' || expression.text === '') return false;
      return passes(expression.test, value, expression.text) !== expression.isNegated;
    }
    default:
      return unreachable(kind);
  }
}

/** @param decisive the truth value with which one operand decides the result */
function joined(
  operands: readonly SqlExpression[],
  decisive: boolean,
  propertyOf: PropertyOf,
): Truth {
  let truth: Truth = !decisive;
  for (const operand of operands) {
    const each = evaluate(operand, propertyOf);
    if (each === decisive) return decisive;
    if (each === null) truth = null;
  }
  return truth;
}

/** As in RocketMQ, a value on the left is not equal to a missing one; with the value on the right, the result is unknown. */
function isEqual(left: Value, right: Value): Truth {
  if (left === null) return right === null ? true : null;
  if (right === null) return false;
  if (typeof left === 'boolean' || typeof right === 'boolean')
    return isTrue(left) === isTrue(right);
  if (typeof left === 'string' && typeof right === 'string') return left === right;
  const [one, other] = [numberOf(left), numberOf(right)];
  return one === null || other === null ? null : !(one < other || one > other);
}

function isTrue(value: Value): boolean {
  if (typeof value !== 'string') return value === true;
  return value.length === 'true'.length && value.toLowerCase() === 'true';
}

function numberOf(value: Value): SqlNumber | null {
  if (typeof value === 'string') return parseSqlNumber(value);
  return typeof value === 'boolean' ? null : value;
}

function isInOrder(sign: OrderSign, left: SqlNumber, right: SqlNumber): boolean {
  switch (sign) {
    case '<':
      return left < right;
    case '<=':
      return left <= right;
    case '>':
      return left > right;
    case '>=':
      return left >= right;
    default:
      return unreachable(sign);
  }
}

function passes(test: TextTest, value: string, text: string): boolean {
  switch (test) {
    case 'CONTAINS':
      return value.includes(text);
    case 'STARTSWITH':
      return value.startsWith(text);
    case 'ENDSWITH':
      return value.endsWith(text);
    default:
      return unreachable(test);
  }
}
