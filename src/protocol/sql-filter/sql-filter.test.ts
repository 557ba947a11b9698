/** Filters in SQL against a simple model. What RocketMQ says of them is in test/compat/. */
import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { evaluate, type Truth } from './evaluate.ts';
import { formatSqlExpression, parseSqlNumber, type SqlExpression } from './expression.ts';
import { SQL_FILTER_LIMITS as LIMITS } from './limits.ts';
import { parseSqlExpression } from './parse.ts';
import { SqlFilterError } from './sql-filter-error.ts';

const NAMES = ['a', 'b', '_c$1'] as const;
const TEXTS = ['', '1', '2', '2.0', '-3', 'true', 'TRUE', 'x', 'xy', "it's", 'größe 😀'];
const NUMBERS = [0, 1, 2, -3, 2.5, 9_007_199_254_740_993n, -9_007_199_254_740_993n];

type Properties = Readonly<Record<string, string | undefined>>;

const literal = <T extends string | number | bigint | boolean | null>(values: readonly T[]) =>
  fc.constantFrom(...values).map((value): SqlExpression => ({ kind: 'literal', value }));
const property = fc
  .constantFrom(...NAMES)
  .map((name): SqlExpression => ({ kind: 'property', name }));
const number = fc.oneof(property, literal(NUMBERS));
const text = fc.constantFrom(...TEXTS);

const node = <T>(parts: { [K in keyof T]: fc.Arbitrary<T[K]> }) =>
  fc.record(parts, { noNullPrototype: true });

const { condition } = fc.letrec<{ condition: SqlExpression }>((tie) => {
  const some = tie('condition');
  const left = fc.oneof(property, literal(TEXTS));
  return {
    condition: fc.oneof(
      { depthSize: 'small', withCrossShrink: true },
      literal([true, false, null]),
      node({
        kind: fc.constant('order' as const),
        left: number,
        right: number,
        sign: fc.constantFrom('<' as const, '<=' as const, '>' as const, '>=' as const),
      }),
      node({ kind: fc.constant('equal' as const), left, right: fc.oneof(left, number) }),
      node({
        kind: fc.constant('equal' as const),
        left: property,
        right: fc.oneof(
          literal([true, false]),
          some.filter(({ kind }) => kind !== 'literal'),
        ),
      }),
      node({ kind: fc.constant('isNull' as const), operand: fc.oneof(property, some) }),
      node({
        kind: fc.constant('in' as const),
        name: fc.constantFrom(...NAMES),
        values: fc.array(text, { minLength: 1, maxLength: 3 }).map((texts) => new Set(texts)),
      }),
      node({
        kind: fc.constant('text' as const),
        operand: left,
        text,
        isNegated: fc.boolean(),
        test: fc.constantFrom('CONTAINS' as const, 'STARTSWITH' as const, 'ENDSWITH' as const),
      }),
      node({ kind: fc.constant('not' as const), operand: some }),
      node({
        kind: fc.constantFrom('and' as const, 'or' as const),
        operands: fc.array(some, { minLength: 2, maxLength: 3 }),
      }),
    ),
  };
});

const properties: fc.Arbitrary<Properties> = fc.record(
  Object.fromEntries(NAMES.map((name) => [name, fc.option(text, { nil: undefined })])),
);

/** Unknown lies between false and true: NOT mirrors, AND takes the least, OR the most. */
const UNKNOWN = 0.5;

function model(expression: SqlExpression, of: Properties): number {
  switch (expression.kind) {
    case 'not':
      return 1 - model(expression.operand, of);
    case 'and':
      return Math.min(...expression.operands.map((each) => model(each, of)));
    case 'or':
      return Math.max(...expression.operands.map((each) => model(each, of)));
    case 'in': {
      const value = of[expression.name];
      return value === undefined ? UNKNOWN : Number([...expression.values].includes(value));
    }
    case 'isNull':
      return Number(modelValue(expression.operand, of) === null);
    case 'order': {
      const order = modelOrder(expression.left, expression.right, of);
      return order === null ? UNKNOWN : Number(SIGNS[expression.sign].includes(order));
    }
    case 'equal':
      return modelEqual(expression, of);
    case 'text': {
      const value = modelValue(expression.operand, of);
      if (typeof value !== 'string' || expression.text === '') return 0;
      const rest = value.split(expression.text);
      const found = {
        CONTAINS: rest.length > 1,
        STARTSWITH: rest.length > 1 && rest[0] === '',
        ENDSWITH: rest.length > 1 && rest.at(-1) === '',
      };
      return Number(found[expression.test] !== expression.isNegated);
    }
    default:
      return modelValue(expression, of) === null ? UNKNOWN : Number(modelValue(expression, of));
  }
}

const SIGNS = { '<': [-1], '<=': [-1, 0], '>': [1], '>=': [0, 1] };

function modelValue(expression: SqlExpression, of: Properties) {
  if (expression.kind === 'literal') return expression.value;
  if (expression.kind === 'property') return of[expression.name] ?? null;
  const truth = model(expression, of);
  return truth === UNKNOWN ? null : truth === 1;
}

/** The texts and numbers above, by size. */
function modelOrder(left: SqlExpression, right: SqlExpression, of: Properties): number | null {
  const [one, other] = [left, right].map((each) => {
    const value = String(modelValue(each, of));
    return ['-9007199254740993', '-3', '0', '1', '2', '2.5', '9007199254740993'].indexOf(
      value === '2.0' ? '2' : value,
    );
  }) as [number, number];
  return one < 0 || other < 0 ? null : Math.sign(one - other);
}

function modelEqual({ left, right }: Extract<SqlExpression, { kind: 'equal' }>, of: Properties) {
  const [one, other] = [modelValue(left, of), modelValue(right, of)];
  if (one === null) return other === null ? 1 : UNKNOWN;
  if (other === null) return 0;
  const types = [typeof one, typeof other];
  const areTrue = [one, other].map((value) => String(value).toLowerCase() === 'true');
  if (types.includes('boolean')) return Number(areTrue[0] === areTrue[1]);
  if (types.every((type) => type === 'string')) return Number(one === other);
  const order = modelOrder(left, right, of);
  return order === null ? UNKNOWN : Number(order === 0);
}

const truthOf = (sql: string, of: Properties = {}): Truth =>
  evaluate(parseSqlExpression(sql), (name) => of[name]);

test('a filter that is written down and read again is the same', () => {
  fc.assert(
    fc.property(condition, (expression) => {
      deepEqual(parseSqlExpression(formatSqlExpression(expression)), expression);
    }),
  );
});

test('a filter says what the model says', () => {
  fc.assert(
    fc.property(condition, properties, (expression, of) => {
      const truth = evaluate(expression, (name) => of[name]);
      equal(truth === null ? UNKNOWN : Number(truth), model(expression, of));
    }),
    { numRuns: 1_000 },
  );
});

test('whatever is written, it is a filter or refused with a place', () => {
  const word = fc.constantFrom(
    'a',
    'NOT',
    'and',
    'OR',
    'IN',
    'IS',
    'null',
    'TRUE',
    'BETWEEN',
    'CONTAINS',
    'like',
    '(',
    ')',
    ',',
    '=',
    '<>',
    '>',
    '-',
    '+',
    "'x'",
    "'",
    '5',
    '.5',
    '5.',
    '010',
    '--',
    '/*',
    '"',
    '\n',
    '\0',
    '\ud800',
    '😀',
    '%',
  );
  const written = fc.oneof(
    fc.string({ unit: 'binary', maxLength: 200 }),
    fc.array(word, { maxLength: 40 }).map((words) => words.join(' ')),
    fc.array(word, { maxLength: 40 }).map((words) => words.join('')),
  );
  fc.assert(
    fc.property(written, (sql) => {
      try {
        truthOf(sql, { a: 'x' });
      } catch (error) {
        ok(error instanceof SqlFilterError, String(error));
        const at = Number(
          /^The SQL filter is wrong at character (\d+), "/.exec(error.message)?.[1],
        );
        ok(at >= 1 && at <= sql.length + 1, error.message);
      }
    }),
    { numRuns: 3_000 },
  );
});

test('a text of the greatest length is read in steps that grow with it', () => {
  const { lengthMax } = LIMITS;
  for (const piece of [
    "'",
    "''",
    '(',
    'NOT ',
    '/*',
    '--',
    ' ',
    '\n',
    '1',
    '1 ',
    '- ',
    'a',
    'a = 1 = ',
  ]) {
    throws(() => parseSqlExpression(piece.repeat(lengthMax / piece.length)), SqlFilterError);
  }
});

test('the limits are told', () => {
  const { lengthMax, depthMax, comparisonsMax, searchesMax } = LIMITS;
  const nested = (depth: number) => `${'('.repeat(depth)}a = 1${')'.repeat(depth)}`;
  const chained = (count: number) => Array(count).fill('a = 1').join(' OR ');
  const searching = (count: number) => Array(count).fill("a CONTAINS 'x'").join(' OR ');
  const longList = `a IN (${Array.from({ length: 1_000 }, (_, i) => `'id-${i}'`).join(', ')})`;
  for (const sql of [nested(depthMax), chained(comparisonsMax), searching(searchesMax), longList])
    truthOf(sql);
  throws(() => truthOf(nested(depthMax + 1)), /no more than 64 levels of parentheses and NOT/);
  throws(() => truthOf(chained(comparisonsMax + 1)), /at most 256 comparisons/);
  throws(() => truthOf(searching(searchesMax + 1)), /at most 32 times CONTAINS/);
  throws(() => truthOf(' '.repeat(lengthMax + 1)), /has 16385 characters; the limit is 16384/);
});

test('a fault is shown in its place, with what belongs there', () => {
  const faults = {
    '': /character 1, "\[\]": a property, a value or "\("/,
    'amount >': /character 9, "amount >\[\]": a property, a value or "\("/,
    "name = 'bob": /character 8, "name = \['\]bob": a closing quote/,
    'name = "bob"': /character 8, "name = \["\]bob"": a string in single quotes/,
    'amount != 5': /"amount \[!\]= 5": <> for "not equal"/,
    'a = 1 && b = 2': /"a = 1 \[&\]& b = 2": AND is expected/,
    "name like 'b%'": /"name \[like\] 'b%'": CONTAINS, STARTSWITH or ENDSWITH \(there is no LIKE\)/,
    "lower(name) = 'bob'": /"lower\[\(\]name\) = 'bob'": a comparison \(there are no functions\)/,
    'a - 1 > 5': /"a \[-\] 1 > 5": a comparison \(there is no arithmetic\)/,
    'a = NULL': /"a = \[NULL\]": a value \(IS NULL finds what is missing\)/,
    'NOT a = 1': /"NOT \[a\] = 1": a condition in parentheses, NOT \(...\)/,
    "a > 'x'": /"a > \['x'\]": a number or a property/,
    'a IN (1)': /"a IN \(\[1\]\)": a string in single quotes/,
    'a BETWEEN 5 AND 1':
      /"a BETWEEN 5 AND \[1\]": an upper bound that is not below the lower bound/,
    '(a = 1': /character 7, "\(a = 1\[\]": AND, OR or "\)"/,
  };
  for (const [sql, message] of Object.entries(faults)) throws(() => truthOf(sql), { message });
});

test('whole numbers are exact at any size, and what is no number is unknown', () => {
  const id = '9223372036854775807';
  equal(truthOf(`a = ${id}`, { a: id }), true);
  equal(truthOf('a = 9223372036854775806', { a: id }), false);
  equal(truthOf('a > 9223372036854775806.5', { a: id }), false);
  for (const none of [
    '',
    ' ',
    'x',
    '1x',
    '0x10',
    'NaN',
    'Infinity',
    '1_000',
    '1 2',
    '.',
    '9'.repeat(65),
  ]) {
    equal(parseSqlNumber(none), null, none);
    deepEqual([truthOf('a > 5', { a: none }), truthOf('NOT (a > 5)', { a: none })], [null, null]);
  }
});
