import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { decodeBase64url } from './base64url.ts';

test('decodeBase64url() accepts exactly what Node.js encodes', () => {
  const encoded = fc.uint8Array().map((bytes) => Buffer.from(bytes).toString('base64url'));
  const ending = fc.constantFrom('', '', 'A', 'B', 'Q', '=', '+', '/', ' ', 'Ł');
  fc.assert(
    fc.property(encoded, ending, (start, end) => {
      const text = start + end;
      const [want, target] = [Buffer.from(text, 'base64url'), Buffer.alloc(text.length)];
      const sizeBytes = decodeBase64url(text, target);
      deepEqual(
        sizeBytes === null ? null : target.subarray(0, sizeBytes),
        want.toString('base64url') === text ? want : null,
      );
    }),
    { numRuns: 500 },
  );
});
