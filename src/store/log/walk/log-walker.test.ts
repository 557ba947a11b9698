import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  DiskImage,
  FILES,
  SMALL_IDENTITY,
  storeWith,
  threeSegments,
} from '../../../../test/store/inspect-fixture.ts';
import { PhysicalOffset } from '../../../base/units.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import { decodeSegmentHeader } from '../segments/segment.ts';
import { LogWalker, predecessorOf } from './log-walker.ts';
import { tolerantSource } from './segment-source.ts';

const chain = threeSegments();
const sizeBytes = SMALL_IDENTITY.segmentSizeBytes;

/** The second segment of a log whose first one is gone, and the entry that its header names as the one before. */
async function secondSegment() {
  const image = new DiskImage(await storeWith(chain));
  image.files.delete(FILES.first);
  const decoded = decodeSegmentHeader(
    image.bytesOf(FILES.second).subarray(0, SEGMENT_HEADER_SIZE_BYTES),
  );
  assert.ok(decoded.kind === 'header');
  const file = { path: FILES.second, startOffset: PhysicalOffset(sizeBytes), sizeBytes };
  return { source: tolerantSource(image, file), before: predecessorOf(decoded.header) };
}

test('a walk starts at a later segment without reading the ones before it', async () => {
  const { source, before } = await secondSegment();
  const walker = new LogWalker(SMALL_IDENTITY, before);
  assert.equal((await walker.enter(source))?.contradiction, null);
  const walked = [];
  while (!walker.isAtSegmentEnd) {
    const finding = await walker.look();
    assert.ok(finding.kind === 'entry');
    assert.deepEqual([finding.misfit, finding.damage], [null, null]);
    walked.push(finding.header.desc.index);
    walker.pass(finding);
  }
  const expected = chain.entries.filter(
    ({ desc }) => Math.floor(desc.physicalOffset / sizeBytes) === 1,
  );
  assert.deepEqual(
    walked,
    expected.map(({ desc }) => desc.index),
  );
});

test('a wrong starting point contradicts both the segment header and the first entry', async () => {
  const { source, before } = await secondSegment();
  const walker = new LogWalker(SMALL_IDENTITY, { ...before, headerCrc: 1 });
  assert.equal((await walker.enter(source))?.contradiction?.expected, 'CRC before 00000001');
  const finding = await walker.look();
  assert.equal(finding.kind === 'entry' && finding.misfit?.kind, 'chain');
});
