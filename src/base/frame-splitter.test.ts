import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { FrameSplitter } from './frame-splitter.ts';

test('frames come out as they went in, wherever the stream is cut', () => {
  fc.assert(
    fc.property(fc.array(fc.uint8Array()), fc.infiniteStream(fc.nat(20)), (bodies, sizes) => {
      const want = bodies.map((body) => Buffer.from([0, 0, 0, body.length, ...body]));
      const splitter = new FrameSplitter((sizeBytes) => sizeBytes);
      const frames = [];
      for (let rest = Buffer.concat(want); rest.length > 0;) {
        const sizeBytes = 1 + sizes.next().value;
        frames.push(...splitter.push(rest.subarray(0, sizeBytes)));
        rest = rest.subarray(sizeBytes);
      }
      deepEqual(frames, want);
      equal(splitter.heldBytes, 0);
    }),
  );
});

test('the start of a frame does not hold on to the large buffer that it came in', () => {
  const splitter = new FrameSplitter((sizeBytes) => sizeBytes);
  const large = Buffer.alloc(1_000);
  large.set([0, 0, 0, 2, 7]);
  deepEqual(splitter.push(large.subarray(0, 5)), []);
  large.fill(0xff);
  deepEqual(splitter.push(Buffer.of(8)), [Buffer.of(0, 0, 0, 2, 7, 8)]);
});

test('a TLS record is not copied before its frame is complete, though it shares its buffer', () => {
  const splitter = new FrameSplitter((sizeBytes) => sizeBytes);
  const record = Buffer.alloc(65_536).subarray(0, 16_384);
  record.writeUInt32BE(record.length - 3);
  splitter.push(record);
  record[4] = 7;
  equal(splitter.push(Buffer.of(8))[0]?.[4], 7);
});
