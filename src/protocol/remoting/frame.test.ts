import { deepEqual, equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { CorruptionError } from '../../base/errors.ts';
import { encodeFrames, type Frame, FrameReader } from './frame.ts';
import { LANGUAGES } from './header-flags.ts';

const aText = fc.string({ unit: 'grapheme', maxLength: 20 });
const anInt = fc.integer({ min: -(2 ** 31) + 1, max: 2 ** 31 - 1 });
const aFrame: fc.Arbitrary<Frame> = fc.record(
  {
    form: fc.constantFrom('json', 'binary'),
    code: fc.integer({ min: 0, max: 32_767 }),
    opaque: anInt,
    isResponse: fc.boolean(),
    isOneway: fc.boolean(),
    language: fc.constantFrom(...LANGUAGES),
    version: fc.integer({ min: 0, max: 32_767 }),
    remark: fc.option(aText.filter((text) => text !== '')),
    // The binary form has no empty values.
    fields: fc
      .dictionary(
        aText.filter((name) => name !== '__proto__'),
        aText.filter((text) => text !== ''),
        { maxKeys: 5 },
      )
      .map((fields) => new Map(Object.entries(fields))),
    body: fc.uint8Array({ maxLength: 100 }),
  },
  { noNullPrototype: true },
);

const bytesOf = (frame: Frame): Buffer => Buffer.concat(encodeFrames([frame]));
const plain = (frame: Frame) => ({ ...frame, body: [...frame.body], fields: [...frame.fields] });

function cut(bytes: Buffer, places: readonly number[]): readonly Buffer[] {
  const at = [...new Set(places.map((place) => place % (bytes.length + 1)))].sort((a, b) => a - b);
  return [0, ...at].map((from, i) => bytes.subarray(from, at[i] ?? bytes.length));
}

test('frames are read as they were written, however the connection cuts them', () => {
  const places = fc.array(fc.nat(2_000), { maxLength: 8 });
  fc.assert(
    fc.property(fc.array(aFrame, { maxLength: 4 }), places, (frames, cuts) => {
      const reader = new FrameReader();
      const pieces = cut(Buffer.concat(frames.map(bytesOf)), cuts);
      deepEqual(pieces.flatMap((piece) => reader.push(piece)).map(plain), frames.map(plain));
    }),
  );
});

test('whatever comes is a frame, the beginning of one, or refused', () => {
  const damaged = fc.tuple(aFrame, fc.nat(300), fc.nat(255)).map(([frame, at, byte]) => {
    const bytes = bytesOf(frame);
    bytes[at % bytes.length] = byte;
    return bytes;
  });
  fc.assert(
    fc.property(fc.oneof(damaged, fc.uint8Array({ maxLength: 60 }).map(Buffer.from)), (bytes) => {
      try {
        new FrameReader().push(bytes);
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error;
      }
    }),
  );
});

test('a frame beyond the limit is refused by its first four bytes', () => {
  const reader = new FrameReader();
  throws(() => reader.push(Buffer.from([0x01, 0x00, 0x00, 0x01])), CorruptionError);
});

test('the C++ client writes numbers, leaves out what it does not need and ends its header with a line', () => {
  const header = Buffer.from(
    '{"code":310,"extFields":{"e":3,"g":1600000000000,"k":false},"flag":0,"opaque":7,"version":333}\n',
  );
  const head = Buffer.alloc(8);
  head.writeUInt32BE(4 + header.length + 2, 0);
  head.writeUInt32BE(header.length, 4);
  const [frame] = new FrameReader().push(Buffer.concat([head, header, Buffer.from('hi')]));
  deepEqual(
    [...(frame?.fields ?? [])],
    [
      ['e', '3'],
      ['g', '1600000000000'],
      ['k', 'false'],
    ],
  );
  equal(Buffer.from(frame?.body ?? []).toString(), 'hi');
});
