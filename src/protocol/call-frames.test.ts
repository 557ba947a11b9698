import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { Loan } from '../base/loan.ts';
import { appendToCallFrame, decodeCallFrame, type NumberedBytes } from './call-frames.ts';
import { CodecError } from './schema.ts';

const parts = fc.array(
  fc.record(
    { number: fc.nat(0xffff_ffff), bytes: fc.uint8Array({ maxLength: 20 }) },
    { noNullPrototype: true },
  ),
);

function encodeCallFrame(all: readonly NumberedBytes[]): Uint8Array {
  const frame = new Loan(0);
  for (const part of all) appendToCallFrame(frame, part);
  return frame.used;
}

test('what was put into a frame comes out of it', () => {
  fc.assert(
    fc.property(parts, (sent) => {
      const found = decodeCallFrame(encodeCallFrame(sent));
      deepEqual(
        found.map(({ number, bytes }) => ({ number, bytes: Uint8Array.from(bytes) })),
        sent,
      );
    }),
  );
});

test('bytes that are anything are a frame or a CodecError', () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
      try {
        deepEqual(Uint8Array.from(encodeCallFrame(decodeCallFrame(bytes))), bytes);
      } catch (error) {
        if (!(error instanceof CodecError)) throw error;
      }
    }),
  );
});
