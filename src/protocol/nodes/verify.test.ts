import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { LogIndex } from '../../base/units.ts';
import { STATE_OUTCOMES, VERIFY_METHODS, VERIFY_PHASES, type VerifyFrame } from './verify.ts';

const plain = { noNullPrototype: true } as const;
const index = fc.maxSafeNat().map(LogIndex);
const word = fc.string({ unit: 'grapheme', maxLength: 12 });
const words = fc.array(word, { maxLength: 3 });
const positive = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
const big = fc.maxSafeNat();
const standing = fc.record({ index, headerCrc: fc.nat(2 ** 32 - 1), digest: word }, plain);
const log = fc.record(
  {
    firstIndex: index,
    goodIndex: index,
    lastIndex: index,
    readBytes: big,
    isFromDevice: fc.boolean(),
    damageCount: big,
    damages: words,
  },
  plain,
);
const state = fc.record(
  {
    outcome: fc.constantFrom(...STATE_OUTCOMES),
    index,
    rowCount: big,
    differenceCount: big,
    details: words,
  },
  plain,
);
const frame: fc.Arbitrary<VerifyFrame> = fc.oneof(
  fc
    .record(
      { phase: fc.constantFrom(...VERIFY_PHASES), done: big, total: fc.option(positive) },
      plain,
    )
    .map((progress) => ({ kind: 'progress' as const, progress })),
  fc
    .record(
      {
        nodeId: word,
        storeUuid: word,
        log,
        standings: fc.array(standing, { maxLength: 3 }),
        state,
      },
      plain,
    )
    .map((verdict) => ({ kind: 'verdict' as const, verdict })),
);

test('what was encoded is decoded: calls, frames and replies', () => {
  const run = fc.record(
    {
      bytesPerSecond: fc.option(positive),
      skipsDerived: fc.boolean(),
      checkpointIndex: fc.option(positive.map(LogIndex)),
    },
    plain,
  );
  fc.assert(
    fc.property(run, frame, fc.option(index), fc.option(standing), (aRun, aFrame, at, stand) => {
      assert.deepEqual(
        VERIFY_METHODS.run.request.decode(VERIFY_METHODS.run.request.encode(aRun)),
        aRun,
      );
      assert.deepEqual(
        VERIFY_METHODS.run.response.decode(VERIFY_METHODS.run.response.encode(aFrame)),
        aFrame,
      );
      assert.equal(
        VERIFY_METHODS.checkpoint.response.decode(VERIFY_METHODS.checkpoint.response.encode(at)),
        at,
      );
      assert.equal(
        VERIFY_METHODS.standing.request.decode(
          VERIFY_METHODS.standing.request.encode(at ?? LogIndex(0)),
        ),
        at ?? 0,
      );
      assert.deepEqual(
        VERIFY_METHODS.standing.response.decode(VERIFY_METHODS.standing.response.encode(stand)),
        stand,
      );
    }),
  );
});

test('bytes that are anything are a CodecError or a value, never another error', () => {
  const decoders = [
    VERIFY_METHODS.run.request.decode,
    VERIFY_METHODS.run.response.decode,
    VERIFY_METHODS.checkpoint.response.decode,
    VERIFY_METHODS.standing.response.decode,
  ];
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
      for (const decode of decoders) {
        try {
          decode(bytes);
        } catch (error) {
          assert.equal(error instanceof Error && error.name, 'CodecError');
        }
      }
    }),
  );
});
