/** Copies of a valid request, each with one value replaced by an odd one. The rest stays valid, so it gets far. */

const NUMBERS = [
  -1,
  2 ** 32,
  Number.MAX_SAFE_INTEGER,
  2 ** 31 - 1,
  -(2 ** 31),
  2 ** 32 - 1,
  70_000,
  0,
];
const TEXTS = [
  'x'.repeat(70_000),
  'x'.repeat(3_000),
  'x'.repeat(300),
  '界'.repeat(120),
  'a\u0001b',
  'a\u0002b',
  'a b',
  '__proto__',
  '-1',
  '1.5',
  '\ud800',
  '',
];
const LENGTHS = [16_370, 2, 0];
/** Our own encoder cannot write another word here. */
const ENUMERATIONS = ['kind', 'scope', 'measure'];
/** JSON has no schema, so any value may stand anywhere. */
export const JSON_VALUES = [null, 1.5, [null], { toString: 1, valueOf: 1 }];

/** For each number, text and list in the request, the requests in which it is odd. */
export function variantsOf(value: unknown, others: readonly unknown[] = []): unknown[][] {
  if (typeof value === 'number') return [[...NUMBERS, ...others]];
  if (typeof value === 'string') return [[...TEXTS, ...others]];
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return [];
  const isList = Array.isArray(value);
  const parts = Object.entries(value)
    .filter(([name]) => !ENUMERATIONS.includes(name))
    .flatMap(([name, part]) =>
      variantsOf(part, others).map((odds) =>
        odds.map((odd) => Object.assign(isList ? [] : {}, value, { [name]: odd })),
      ),
    );
  if (!isList || value.length === 0) return parts;
  return [LENGTHS.map((length) => Array(length).fill(value[0])), ...parts];
}

/** A topic of one queue. The group holds the message at offset 0, and more wait behind it. */
export interface Scene {
  readonly topic: string;
  readonly group: string;
  readonly handle: string;
  readonly physicalOffset: number;
}
