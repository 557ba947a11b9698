/** LZ4 and Zstandard frames as their own tools write them. */
import { deepEqual, equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { deflateSync, gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { CorruptionError } from '../../base/errors.ts';
import { KIB, MIB } from '../../base/sizes.ts';
import { compressionOf, expandBody } from './compressed-body.ts';
import { expandLz4Frames } from './lz4-frame.ts';
import { expandZstdFrames } from './zstd-frame.ts';

const TEXT = 'hello hello hello hello hello hello hello hello, money';
const FORMS = [
  { expand: expandLz4Frames, frame: 'BCJNGGRApxIAAABvaGVsbG8gBgAWcCwgbW9uZXkAAAAAmmsTZQ==' },
  { expand: expandZstdFrames, frame: 'KLUv/SQ2nQAAaGhlbGxvICwgbW9uZXkBAAKVIurBGSA=' },
].map(({ expand, frame }) => ({ expand, frame: Buffer.from(frame, 'base64') }));

for (const { expand, frame } of FORMS) {
  test(`${expand.name} gives back the text, and refuses one that grows too large`, () => {
    equal(Buffer.from(expand(frame, KIB)).toString(), TEXT);
    equal(expand(frame, TEXT.length).length, TEXT.length);
    throws(() => expand(frame, TEXT.length - 1), CorruptionError);
  });

  test(`${expand.name} gives no other text for a frame with a checksum and a flipped bit`, () => {
    for (let bit = 0; bit < 8 * frame.length; bit++) {
      const damaged = Buffer.from(frame);
      damaged[bit >> 3]! ^= 1 << (bit & 7);
      equal(textOf([damaged]) ?? TEXT, TEXT, `bit ${bit}`);
    }
  });

  test(`${expand.name} takes whatever bytes there are: they expand within the limit, or are refused`, () => {
    const damages = fc.array(fc.record({ at: fc.nat(frame.length - 1), byte: fc.nat(255) }));
    fc.assert(
      fc.property(damages, fc.nat(frame.length), (changes, length) => {
        const damaged = Buffer.from(frame);
        for (const { at, byte } of changes) damaged[at] = byte;
        try {
          equal(expand(damaged.subarray(0, length), KIB).length <= KIB, true);
        } catch (error) {
          if (!(error instanceof CorruptionError)) throw error;
        }
      }),
      { numRuns: 3_000 },
    );
  });
}

/** Matches of any distance and length, also those that repeat themselves. */
test('a block of LZ4 is expanded as a simple reader does it', () => {
  const sequence = fc.record({
    literals: fc.uint8Array({ minLength: 1, maxLength: 300 }),
    distance: fc.integer({ min: 1, max: 300 }),
    length: fc.integer({ min: 4, max: 600 }),
  });
  fc.assert(
    fc.property(fc.array(sequence, { maxLength: 8 }), (sequences) => {
      const [plain, block]: [number[], number[]] = [[], []];
      for (const { literals, distance, length } of sequences) {
        plain.push(...literals);
        const back = Math.min(distance, plain.length);
        for (let i = 0; i < length; i++) plain.push(plain[plain.length - back] ?? 0);
        const [many, long] = [literals.length, length - 4];
        block.push((Math.min(many, 15) << 4) | Math.min(long, 15), ...more(many), ...literals);
        block.push(back & 255, back >> 8, ...more(long));
      }
      block.push(0);
      const size = Buffer.alloc(4);
      size.writeUInt32LE(block.length);
      const frame = Buffer.from([
        0x04,
        0x22,
        0x4d,
        0x18,
        0x60,
        0x40,
        0x82,
        ...size,
        ...block,
        0,
        0,
        0,
        0,
      ]);
      deepEqual([...expandLz4Frames(frame, MIB)], plain);
    }),
  );
});

function more(length: number): readonly number[] {
  if (length < 15) return [];
  const rest = length - 15;
  return [...new Array<number>(Math.floor(rest / 255)).fill(255), rest % 255];
}

test('a Zstandard frame that would take its reader long is refused at once', () => {
  // 100,000 empty blocks, each of which moves a window of 8 MiB.
  const blocks = Buffer.alloc(300_003);
  blocks[300_000] = 1;
  const frame = Buffer.concat([Buffer.from([0x28, 0xb5, 0x2f, 0xfd, 0, 13 << 3]), blocks]);
  throws(() => expandZstdFrames(frame, MIB), /too much memory or time/);
});

const textOf = (parts: readonly Uint8Array[], sizeBytesMax = KIB): string | null => {
  const plain = expandBody(Buffer.concat(parts), sizeBytesMax);
  return plain === null ? null : Buffer.from(plain).toString();
};

for (const frame of [...FORMS.map((form) => form.frame), gzipSync(TEXT), deflateSync(TEXT)]) {
  test(`all frames of a body in ${compressionOf(frame)} are expanded, within one limit`, () => {
    equal(textOf([frame, frame, frame]), TEXT.repeat(3));
    equal(textOf([frame, frame], 2 * TEXT.length), TEXT.repeat(2));
    equal(textOf([frame, frame], 2 * TEXT.length - 1), null);
    equal(textOf([frame, frame.subarray(0, -1)]), null);
  });
}

for (const { frame } of FORMS) {
  test(`${compressionOf(frame)} has skippable frames anywhere, and nothing else between its frames`, () => {
    const skippable = Buffer.from([0x5a, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 7, 7]);
    equal(textOf([skippable, frame, skippable, skippable, frame, skippable]), TEXT.repeat(2));
    equal(textOf([frame, skippable.subarray(0, -1)]), null);
    equal(textOf([frame, Buffer.from('junk')]), null);
    equal(textOf(new Array(1_025).fill(frame), MIB), null);
  });
}
