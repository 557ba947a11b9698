import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { continued } from './log-words.ts';

test('text that continues a wide head keeps its words, and stays within the columns', () => {
  const word = fc.stringMatching(/^[a-z=]{1,20}$/);
  fc.assert(
    fc.property(fc.integer({ min: 13, max: 78 }), fc.array(word), (width, words) => {
      const head = 'h'.repeat(width);
      const lines = continued({ text: head, width }, words.join(' '), 13, 80);
      deepEqual(lines.join(' ').split(/ +/), [head, ...words]);
      for (const line of lines) ok(line.length <= 80, line);
    }),
  );
});
