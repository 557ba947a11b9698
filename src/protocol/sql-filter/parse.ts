/**
 * The grammar of filters in SQL, as RocketMQ has it:
 *
 *     filter     = both { OR both }
 *     both       = condition { AND condition }
 *     condition  = NOT negatable | operand [ relation ]
 *     negatable  = condition without relation
 *     relation   = sign operand | IS [NOT] NULL | [NOT] ( BETWEEN operand AND operand
 *                | IN (text, ...) | CONTAINS text | STARTSWITH text | ENDSWITH text )
 *     operand    = [+|-] number | text | TRUE | FALSE | NULL | property | ( filter )
 *
 * Filters that RocketMQ accepts but misreads are refused: it reads `NOT a = 1` as `(NOT a) = 1`, finds a
 * property alone never true, and ignores whatever follows a condition.
 */
import { joined, verbatim, type Worded, worded } from '../failures/reasons.ts';
import type { OrderSign, SqlExpression, TextTest } from './expression.ts';
import { SQL_FILTER_LIMITS as LIMITS } from './limits.ts';
import { type Place, SqlFilterError } from './sql-filter-error.ts';
import { type Token, tokensOf } from './tokens.ts';

/** An expression with its place in the text. */
interface Part extends Place {
  readonly expression: SqlExpression;
}

/** @throws SqlFilterError */
export function parseSqlExpression(source: string): SqlExpression {
  if (source.length > LIMITS.lengthMax) {
    throw new SqlFilterError(
      worded('sqlTooLong', { length: source.length, lengthMax: LIMITS.lengthMax }),
    );
  }
  return new Parser(source).parse();
}

class Parser {
  readonly #source: string;
  readonly #tokens: readonly Token[];
  #next = 0;
  #depth = 0;
  #comparisonCount = 0;
  #searchCount = 0;

  constructor(source: string) {
    this.#source = source;
    this.#tokens = tokensOf(source);
  }

  parse(): SqlExpression {
    const filter = this.#condition(this.#joined('OR'));
    if (!this.#take('')) this.#fail(this.#token, worded('sqlJointOrEnd'));
    return filter;
  }

  #joined(sign: 'AND' | 'OR'): Part {
    const part = () => (sign === 'OR' ? this.#joined('AND') : this.#single());
    const first = part();
    if (!this.#isNext(sign)) return first;
    const operands = [this.#condition(first)];
    while (this.#take(sign)) operands.push(this.#condition(part()));
    const kind = sign === 'OR' ? 'or' : 'and';
    return this.#partFrom(first.at, { kind, operands });
  }

  #single(): Part {
    const { at } = this.#token;
    if (!this.#take('NOT')) return this.#related(this.#operand());
    const operand = this.#within(() => (this.#isNext('NOT') ? this.#single() : this.#operand()));
    const { kind } = operand.expression;
    const isValue = kind === 'property' || this.#relationSign() !== null;
    if (isValue) this.#fail(operand, worded('sqlNegatable'));
    return this.#partFrom(at, { kind: 'not', operand: this.#condition(operand) });
  }

  /** Parses the relation, if any, that follows a property, a value or a condition in parentheses. */
  #related(left: Part): Part {
    const sign = this.#relationSign();
    if (sign === null) return left;
    this.#next++;
    this.#comparisonCount++;
    if (this.#comparisonCount > LIMITS.comparisonsMax) {
      this.#fail(left, worded('sqlComparisonsMax', { countMax: LIMITS.comparisonsMax }));
    }
    if (sign === 'IS') return this.#partFrom(left.at, this.#isNull(left));
    if (sign === 'NOT') return this.#partFrom(left.at, this.#negated(left));
    return this.#partFrom(left.at, this.#relation(sign, left));
  }

  #relationSign(): string | null {
    const token = this.#token;
    return token.kind === 'sign' && RELATIONS.has(token.sign) ? token.sign : null;
  }

  #isNull(left: Part): SqlExpression {
    const isNegated = this.#take('NOT');
    this.#expect('NULL', oneOf(isNegated ? ['NULL'] : ['NULL', 'NOT NULL']));
    const isNull = { kind: 'isNull', operand: left.expression } as const;
    return isNegated ? { kind: 'not', operand: isNull } : isNull;
  }

  #negated(left: Part): SqlExpression {
    const sign = this.#relationSign();
    if (sign === null || !NEGATABLE.has(sign)) this.#fail(this.#token, oneOf([...NEGATABLE]));
    this.#next++;
    const relation = this.#relation(sign, left);
    return relation.kind === 'text'
      ? { ...relation, isNegated: true }
      : { kind: 'not', operand: relation };
  }

  #relation(sign: string, left: Part): SqlExpression {
    switch (sign) {
      case '=':
        return this.#equal(left);
      case '<>':
        return { kind: 'not', operand: this.#equal(left) };
      case 'BETWEEN':
        return this.#between(left);
      case 'IN':
        return this.#in(left);
      case 'CONTAINS':
      case 'STARTSWITH':
      case 'ENDSWITH':
        return this.#text(sign, left);
      default:
        return this.#order(sign as OrderSign, left, this.#operand());
    }
  }

  #equal(left: Part): SqlExpression {
    const right = this.#operand();
    const types = [left, right].map(({ expression }) => typeOf(expression));
    for (const [at, part] of [left, right].entries()) {
      if (types[at] === 'null') this.#fail(part, worded('sqlNotNull'));
    }
    if (types.includes('boolean') && types.some((type) => type === 'number' || type === 'text')) {
      this.#fail(right, types[0] === 'boolean' ? worded('sqlTruth') : worded('sqlTextOrNumber'));
    }
    return { kind: 'equal', left: left.expression, right: right.expression };
  }

  #order(sign: OrderSign, left: Part, right: Part): SqlExpression {
    for (const part of [left, right]) {
      const type = typeOf(part.expression);
      if (type !== 'number' && type !== 'property') this.#fail(part, worded('sqlNumberOrProperty'));
    }
    return { kind: 'order', sign, left: left.expression, right: right.expression };
  }

  #between(left: Part): SqlExpression {
    const low = this.#operand();
    this.#expect('AND', verbatim('AND'));
    const high = this.#operand();
    const operands = [this.#order('>=', left, low), this.#order('<=', left, high)];
    const [lowest, highest] = [low.expression, high.expression];
    if (lowest.kind === 'literal' && highest.kind === 'literal') {
      if (lowest.value! > highest.value!) this.#fail(high, worded('sqlUpperBound')); // both are numbers
    }
    return { kind: 'and', operands };
  }

  #in({ expression, ...place }: Part): SqlExpression {
    if (expression.kind !== 'property') this.#fail(place, worded('sqlProperty'));
    this.#expect('(', worded('sqlList'));
    const values = new Set<string>();
    do values.add(this.#textValue());
    while (this.#take(','));
    this.#expect(')', worded('sqlCommaOrClose'));
    return { kind: 'in', name: expression.name, values };
  }

  #text(test: TextTest, left: Part): SqlExpression {
    const type = typeOf(left.expression);
    if (type !== 'text' && type !== 'property') this.#fail(left, worded('sqlTextOrProperty'));
    if (test === 'CONTAINS') this.#searchCount++;
    if (this.#searchCount > LIMITS.searchesMax) {
      this.#fail(left, worded('sqlSearchesMax', { countMax: LIMITS.searchesMax }));
    }
    const text = this.#textValue();
    return { kind: 'text', test, isNegated: false, operand: left.expression, text };
  }

  #textValue(): string {
    const token = this.#token;
    if (token.kind !== 'text') return this.#fail(token, worded('sqlString'));
    this.#next++;
    return token.value;
  }

  #operand(): Part {
    const token = this.#token;
    this.#next++;
    switch (token.kind) {
      case 'name':
        return this.#partFrom(token.at, { kind: 'property', name: token.name });
      case 'text':
      case 'number':
        return this.#partFrom(token.at, { kind: 'literal', value: token.value });
      case 'sign':
        return this.#partFrom(token.at, this.#signedOperand(token));
    }
  }

  #signedOperand(token: Extract<Token, { kind: 'sign' }>): SqlExpression {
    switch (token.sign) {
      case 'TRUE':
      case 'FALSE':
        return { kind: 'literal', value: token.sign === 'TRUE' };
      case 'NULL':
        return { kind: 'literal', value: null };
      case '+':
      case '-': {
        const number = this.#token;
        if (number.kind !== 'number') return this.#fail(number, worded('sqlNumber'));
        this.#next++;
        // Avoid -0, which `Object.is` tells from 0.
        const value = token.sign === '+' || number.value === 0 ? number.value : -number.value;
        return { kind: 'literal', value };
      }
      case '(': {
        const { expression } = this.#within(() => this.#joined('OR'));
        this.#expect(')', worded('sqlJointOrClose'));
        return expression;
      }
      default:
        return this.#fail(token, worded('sqlOperand'));
    }
  }

  /** @returns the expression of the part, which must be one that can be true */
  #condition(part: Part): SqlExpression {
    const { expression } = part;
    const type = typeOf(expression);
    if (type === 'boolean' || type === 'null') return expression;
    const example = expression.kind === 'property' ? `${expression.name} = TRUE` : 'amount > 5';
    // After `name like`, the fault is the second word.
    const isAlone =
      this.#isNext('') || this.#isNext(')') || this.#isNext('AND') || this.#isNext('OR');
    if (isAlone) return this.#fail(part, worded('sqlComparison', { example }));
    const next = this.#token;
    const word = next.kind === 'name' ? next.name.toUpperCase() : next.kind === 'sign' && next.sign;
    return this.#fail(next, HINTS.get(word || '') ?? worded('sqlComparison', { example }));
  }

  #within(parse: () => Part): Part {
    this.#depth++;
    if (this.#depth > LIMITS.depthMax) {
      this.#fail(this.#token, worded('sqlDepthMax', { countMax: LIMITS.depthMax }));
    }
    const part = parse();
    this.#depth--;
    return part;
  }

  #partFrom(at: number, expression: SqlExpression): Part {
    return { expression, at, end: this.#tokens[this.#next - 1]!.end }; // a part has a token
  }

  get #token(): Token {
    return this.#tokens[Math.min(this.#next, this.#tokens.length - 1)]!; // the end is always there
  }

  #isNext(sign: string): boolean {
    const token = this.#token;
    return token.kind === 'sign' && token.sign === sign;
  }

  #take(sign: string): boolean {
    const isNext = this.#isNext(sign);
    if (isNext) this.#next++;
    return isNext;
  }

  #expect(sign: string, expected: Worded): void {
    if (!this.#take(sign)) this.#fail(this.#token, expected);
  }

  #fail(place: Place, expected: Worded): never {
    throw SqlFilterError.at(this.#source, place, expected);
  }
}

function oneOf(keywords: readonly string[]): Worded {
  return joined('alternatives', keywords.map(verbatim));
}

/** Hints for syntax of other SQL dialects, by the token that follows a value. */
const HINTS: ReadonlyMap<string, Worded> = new Map([
  ['LIKE', worded('sqlNoLike')],
  ['(', worded('sqlNoFunctions')],
  ['+', worded('sqlNoArithmetic')],
  ['-', worded('sqlNoArithmetic')],
]);

const NEGATABLE: ReadonlySet<string> = new Set([
  'BETWEEN',
  'IN',
  'CONTAINS',
  'STARTSWITH',
  'ENDSWITH',
]);
const RELATIONS: ReadonlySet<string> = new Set([
  ...NEGATABLE,
  '=',
  '<>',
  '<',
  '<=',
  '>',
  '>=',
  'IS',
  'NOT',
]);

/** The type, as far as the text of the filter determines it. */
function typeOf(expression: SqlExpression): 'null' | 'boolean' | 'number' | 'text' | 'property' {
  if (expression.kind === 'property') return 'property';
  if (expression.kind !== 'literal' || typeof expression.value === 'boolean') return 'boolean';
  if (expression.value === null) return 'null';
  return typeof expression.value === 'string' ? 'text' : 'number';
}
