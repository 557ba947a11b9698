import { deepEqual, match } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { parseProperties } from './java-properties.ts';

function pairs(text: string) {
  const properties = parseProperties(text);
  return typeof properties === 'string'
    ? properties
    : properties.map(({ word, value }) => [word, value]);
}

/** Each as java.util.Properties of Java 17 reads it. */
const FATES: readonly (readonly [string, readonly (readonly [string, string])[]])[] = [
  [
    'a=1\r\nb:2\rc 3\n',
    [
      ['a', '1'],
      ['b', '2'],
      ['c', '3'],
    ],
  ],
  [' \t a \t = \t x y ', [['a', 'x y ']]],
  ['a==b', [['a', '=b']]],
  ['a', [['a', '']]],
  ['# a=1\n! b=2\n  #c=3', []],
  ['a=x,\\\n   y\\\n#z', [['a', 'x,y#z']]],
  [
    'a=x\\\\\nb=1',
    [
      ['a', 'x\\'],
      ['b', '1'],
    ],
  ],
  ['a\\=b\\ c=\\u00e9\\t\\q', [['a=b c', 'é\tq']]],
  ['path=C:\\\\data', [['path', 'C:\\data']]],
];
for (const [text, want] of FATES) {
  test(`properties: ${JSON.stringify(text)}`, () => deepEqual(pairs(text), want));
}

test('what is written with escapes is read as it was', () => {
  const written = (text: string) =>
    text.replace(/[\s\S]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`);
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.string({ minLength: 1 }), fc.string())), (all) => {
      const text = all.map(([word, value]) => `${written(word)}=${written(value)}`).join('\n');
      deepEqual(pairs(text), all);
    }),
  );
});

test('a key that is there twice keeps both of its lines', () => {
  deepEqual(parseProperties('a=1,\\\n 2\n\na=3'), [
    { word: 'a', value: '1,2', line: 1 },
    { word: 'a', value: '3', line: 4 },
  ]);
});

test('a malformed escape is refused, as in Java', () => {
  match(String(parseProperties('path=C:\\users\\mq')), /'\\users'; write a backslash as \\\\$/);
});
