import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { formattedJson } from '../../src/page/json-text.ts';

const formatted = (text: string): string | undefined =>
  formattedJson(text)
    ?.map((piece) => piece.text)
    .join('');

test('only the white space between tokens changes', () => {
  equal(
    formatted('{"2":9007199254740993, "a":1.10,"a":[1e400,-0,{ },[]],"1":"\\u0041 \\"{, \\\\"}'),
    `{
  "2": 9007199254740993,
  "a": 1.10,
  "a": [
    1e400,
    -0,
    {},
    []
  ],
  "1": "\\u0041 \\"{, \\\\"
}`,
  );
});

test('what is no complete object or array is left alone', () => {
  for (const text of ['', '7', '"a"', 'null', '{"a":1', '{"a":1}{}', "{'a':1}"]) {
    equal(formatted(text), undefined, text);
  }
});

test('deep nesting does not multiply the size', () => {
  const text = '['.repeat(2_000) + ']'.repeat(2_000);
  equal(Number(formatted(text)?.length) < 40 * text.length, true);
});
