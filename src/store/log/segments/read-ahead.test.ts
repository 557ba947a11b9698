import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { MemoryDisk } from '../../../../test/memory/memory-disk.ts';
import {
  EntryChain,
  openTestLog,
  payloadOf,
  persisted,
  TEST_IDENTITY,
  term,
} from '../../../../test/store/log-fixture.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { MIB } from '../../../base/sizes.ts';
import { advance, LogIndex, Term } from '../../../base/units.ts';
import { DiskError } from '../../../io/disk.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import type { StoredEntry } from '../commit-log.ts';
import { READ_AHEAD_SIZE_BYTES, VERIFIED_BLOCK_SIZE_BYTES } from '../limits.ts';

const identity = { ...TEST_IDENTITY, segmentSizeBytes: 2 * MIB };
const RECORD_SIZE_BYTES = 900;

/** Counts reads, and cannot read one place. */
class CountingDisk extends MemoryDisk {
  readCount = 0;
  readSizeBytes = 0;
  badPosition: number | null = null;
  flippedPosition: number | null = null;

  override async read(path: string, position: number, sizeBytes: number): Promise<Uint8Array> {
    this.readCount++;
    const { badPosition } = this;
    if (badPosition !== null && position <= badPosition && badPosition < position + sizeBytes) {
      throw new DiskError('read', path, 'EIO');
    }
    this.readSizeBytes += sizeBytes;
    const bytes = (await super.read(path, position, sizeBytes)).slice();
    const at = (this.flippedPosition ?? -1) - position;
    if (at >= 0 && at < bytes.length) bytes[at]! ^= 1;
    return bytes;
  }
}

/** A log of entries, all committed, that remembers none of them. */
async function filled(entryCount: number, recordSizeBytes = RECORD_SIZE_BYTES) {
  const disk = new CountingDisk();
  const log = await openTestLog(disk, { identity, tailCacheSizeBytes: 0 });
  const chain = new EntryChain(identity.segmentSizeBytes);
  for (let i = 0; i < entryCount; i++)
    chain.append({ payload: payloadOf(recordSizeBytes + 100, i), term: Term(1) });
  await persisted(log, { hardState: term(1), entries: chain.entries });
  log.noteCommitIndex(chain.lastIndex);
  disk.readCount = 0;
  const check = async ({ desc, bytes }: StoredEntry): Promise<void> => {
    const at = advance(desc.physicalOffset, ENTRY_HEADER_SIZE_BYTES);
    const record = await log.readRecord(at, recordSizeBytes);
    const [start, end] = [ENTRY_HEADER_SIZE_BYTES, ENTRY_HEADER_SIZE_BYTES + recordSizeBytes];
    deepEqual(Buffer.from(record), Buffer.from(bytes.subarray(start, end)));
  };
  return { disk, log, chain, check };
}

test('who goes through the log needs few reads, also several beside each other', async () => {
  const { disk, log, chain, check } = await filled(1_500);
  for (const entry of chain.entries.slice(0, 1_000)) {
    await check(entry);
    await check(chain.entries[entry.desc.index + 400]!);
  }
  ok(disk.readCount < 20, `${disk.readCount} reads of 2,000 records`);
  await log.close();
});

test('scattered reads bring one entry each', async () => {
  const { disk, log, chain, check } = await filled(1_500);
  const sizes: number[] = [];
  const read = disk.read.bind(disk);
  disk.read = (path, position, sizeBytes) => {
    sizes.push(sizeBytes);
    return read(path, position, sizeBytes);
  };
  for (let i = 1_400; i >= 0; i -= 100) await check(chain.at(i + 1));
  deepEqual([...new Set(sizes)], [chain.at(1).bytes.length]);
  await log.close();
});

test('a scattered record whose size is read first is not read ahead', async () => {
  const { disk, log, chain, check } = await filled(1_500);
  const entry = chain.at(700);
  disk.readSizeBytes = 0;
  await log.readRecord(advance(entry.desc.physicalOffset, ENTRY_HEADER_SIZE_BYTES), 4);
  await check(entry);
  equal(disk.readSizeBytes, 2 * entry.bytes.length);
  await log.close();
});

test('what may still be cut is not read ahead', async () => {
  const { log, chain, check } = await filled(10);
  const uncommitted = chain.append({ payload: payloadOf(1_000, 77), term: Term(1) });
  await persisted(log, { entries: uncommitted });
  for (const entry of chain.entries.slice(0, 10)) await check(entry);
  chain.truncateFrom(LogIndex(11));
  const entries = chain.append({ payload: payloadOf(1_000, 99), term: Term(2) });
  await persisted(log, { hardState: term(2), truncateFrom: LogIndex(11), entries });
  await check(chain.at(11));
  await log.close();
});

test('a place that cannot be read stops nobody who reads before it', async () => {
  const { disk, log, chain, check } = await filled(20);
  disk.badPosition = chain.at(10).desc.physicalOffset + 500;
  for (const entry of chain.entries.slice(0, 9)) await check(entry);
  await rejects(check(chain.at(10)), CorruptionError);
  await check(chain.at(11));
  disk.badPosition = null;
  await check(chain.at(10));
  await log.close();
});

test('a large record is not kept in memory', async () => {
  const { disk, log, chain, check } = await filled(3, READ_AHEAD_SIZE_BYTES + 1);
  for (const _ of ['first', 'second']) await check(chain.at(1));
  equal(disk.readCount, 2);
  await log.close();
});

test('a record is read as it was written or not at all, wherever and whenever a bit flips', async () => {
  const share = fc.double({ min: 0, max: 0.999, noNaN: true });
  const step = fc.record({ entry: fc.nat(5), from: share, size: share, flip: fc.option(share) });
  const sizes = fc.constantFrom(900, VERIFIED_BLOCK_SIZE_BYTES, 70_000, 300_000);
  await fc.assert(
    fc.asyncProperty(sizes, fc.array(step, { maxLength: 12 }), async (sizeBytes, steps) => {
      const { disk, log, chain } = await filled(6, sizeBytes);
      for (const { entry, from, size, flip } of steps) {
        const { desc, bytes } = chain.entries[entry]!;
        const at = Math.floor(from * bytes.length);
        const want = bytes.subarray(at, at + 1 + Math.floor(size * (bytes.length - at)));
        const offset = advance(desc.physicalOffset, at);
        disk.flippedPosition = flip === null ? null : offset + Math.floor(flip * want.length);
        await log.readRecord(offset, want.length).then(
          (record) => equal(Buffer.compare(record, want), 0),
          (error) => ok(flip !== null && error instanceof CorruptionError, error),
        );
      }
      await log.close();
    }),
    { numRuns: 40 },
  );
});

test('scattered reads of a large entry read all of it once', async () => {
  const { disk, log, chain } = await filled(1, MIB);
  const { desc } = chain.at(1);
  disk.readSizeBytes = 0;
  const positions = [9, 7, 5, 3, 1].map((tenth) => tenth * 100_000);
  await Promise.all(positions.map((at) => log.readRecord(advance(desc.physicalOffset, at), 100)));
  equal(disk.readSizeBytes, desc.sizeBytes + positions.length * VERIFIED_BLOCK_SIZE_BYTES);
  await log.close();
});
