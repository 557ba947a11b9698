/** Entries that a start does not read: what it costs to find them, and what happens when they or their index rot. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { MemoryDisk } from '../../../../test/memory/memory-disk.ts';
import {
  baseAt,
  EntryChain,
  type OpenTestLogOptions,
  openTestLog,
  payloadOf,
  persisted,
  TEST_DIRECTORY,
  TEST_MEMBERSHIP,
  TINY_INDEX_SIZES,
  term,
} from '../../../../test/store/log-fixture.ts';
import {
  answerOf,
  flip,
  heal,
  identity,
  repairerOf,
  SMALL,
  segmentPath,
  spoil,
} from '../../../../test/store/repair-fixture.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { advance, LogIndex, Term } from '../../../base/units.ts';
import { headerCrcOf } from '../../../protocol/log/entry-codec.ts';
import { encodeMembership } from '../../../protocol/log/membership-codec.ts';
import type { CommitLog } from '../commit-log.ts';
import { standardStoreRules } from '../store-rules.ts';
import { decodeHead, decodePage } from './index-file.ts';

const indexSizes = TINY_INDEX_SIZES;
const CONFIG_INDEX = 5;

/** Small entries, a change of membership, and a new term now and then. The last segment is not full. */
function chainOf(segmentCount: number, segmentSizeBytes = SMALL, oddIndex = 0): EntryChain {
  const chain = new EntryChain(segmentSizeBytes);
  while (chain.end < (segmentCount - 0.125) * segmentSizeBytes) {
    const index = chain.lastIndex + 1;
    const fields = { term: Term(1 + Math.floor(index / 500)), leaderCommit: chain.lastIndex };
    const membership = encodeMembership(TEST_MEMBERSHIP.membership);
    if (index === CONFIG_INDEX) chain.append({ ...fields, type: 'config', payload: membership });
    else chain.append({ ...fields, payload: payloadOf(200, index === oddIndex ? 0 : index) });
  }
  return chain;
}

function open(disk: MemoryDisk, options: OpenTestLogOptions = {}): Promise<CommitLog> {
  return openTestLog(disk, { identity, indexSizes, ...options });
}

async function written(chain: EntryChain, options: OpenTestLogOptions = {}) {
  const disk = new MemoryDisk();
  const log = await open(disk, options);
  await persisted(log, { hardState: term(100), entries: chain.entries });
  log.noteCommitIndex(chain.lastIndex);
  return { disk, log };
}

async function storeOf(chain: EntryChain, options: OpenTestLogOptions = {}): Promise<MemoryDisk> {
  const { disk, log } = await written(chain, options);
  await log.close();
  return disk;
}

function indexPaths(disk: MemoryDisk): readonly string[] {
  return disk.paths.filter((path) => path.endsWith('.index'));
}

function countReads(disk: MemoryDisk): { sizeBytes: number } {
  const count = { sizeBytes: 0 };
  const read = disk.read.bind(disk);
  disk.read = async (path, position, sizeBytes) => {
    const bytes = await read(path, position, sizeBytes);
    count.sizeBytes += bytes.length;
    return bytes;
  };
  return count;
}

async function assertHolds(log: CommitLog, chain: EntryChain): Promise<void> {
  assert.equal(log.lastIndex, chain.lastIndex);
  for (const { desc, bytes } of chain.entries) {
    const [entry] = await log.readEntries(desc.index, desc.index, 1);
    assert.deepEqual(Buffer.from(entry?.bytes ?? []), Buffer.from(bytes));
  }
}

for (const end of ['an orderly stop', 'a power cut'] as const) {
  test(`after ${end}, five times the log costs a start at most 1.5 times the bytes and objects`, async () => {
    const segmentSizeBytes = 256 * 1024;
    const options = {
      identity: { ...identity, segmentSizeBytes },
      indexSizes: {
        recentSizeBytes: 32_768,
        strideSizeBytes: 4096,
        pageSpanSizeBytes: 65_536,
        saveStepSizeBytes: 65_536,
      },
    };
    const costs = [];
    for (const segmentCount of [4, 20]) {
      const before = await written(chainOf(segmentCount, segmentSizeBytes), options);
      // Waits for the index files that are being written.
      if (end === 'a power cut') await before.log.distrustIndex(advance(chainOf(0).end, 2 ** 40));
      else await before.log.close();
      const disk = before.disk.powerCutKeeping({ sector: () => false, name: () => false });
      const reads = countReads(disk);
      const { entries, outline } = (await open(disk, options)).recovered;
      const objectCount = entries.length + outline.landmarks.length + outline.termStarts.length;
      costs.push({ readBytes: reads.sizeBytes, objectCount });
    }
    const [small, large] = costs;
    assert.ok(large!.readBytes <= 1.5 * small!.readBytes, JSON.stringify(costs));
    assert.ok(large!.objectCount <= 1.5 * small!.objectCount, JSON.stringify(costs));
  });
}

test('every old entry is found by its index and by each end of its bytes', async () => {
  const chain = chainOf(6);
  const log = await open(await storeOf(chain));
  assert.ok(log.recovered.entries.length < 10);
  assert.deepEqual(log.recovered.memberships, [{ ...TEST_MEMBERSHIP, index: CONFIG_INDEX }]);
  await assertHolds(log, chain);
  for (const { desc, bytes } of chain.entries) {
    assert.equal(await log.readHeaderCrc(desc.index), headerCrcOf(bytes));
    for (const at of [0, desc.sizeBytes - 1]) {
      assert.deepEqual((await log.readEntryAt(advance(desc.physicalOffset, at)))?.desc, desc);
    }
    const record = await log.readRecord(desc.physicalOffset, bytes.length);
    assert.deepEqual(Buffer.from(record), Buffer.from(bytes));
  }
  assert.equal(await log.readEntryAt(chain.end), null);
  assert.equal(await log.readHeaderCrc(advance(chain.lastIndex, 1)), null);
});

test('a read of an old entry costs one page of marks and one stride', async () => {
  const chain = chainOf(6);
  const disk = await storeOf(chain);
  const log = await open(disk);
  const reads = countReads(disk);
  await log.readRecord(advance(chain.at(25).desc.physicalOffset, 64), 100);
  assert.ok(reads.sizeBytes < 1.2 * indexSizes.strideSizeBytes, `${reads.sizeBytes} bytes`);
});

test('a directory without index files is indexed once, to the same bytes', async () => {
  const chain = chainOf(6);
  const disk = await storeOf(chain);
  const complete = indexPaths(disk).slice(0, 5);
  const files = complete.map((path) => disk.contentOf(path));
  for (const path of indexPaths(disk)) disk.vanish(path);
  const reads = countReads(disk);
  await (await open(disk)).close();
  const firstSizeBytes = reads.sizeBytes;
  assert.deepEqual(
    complete.map((path) => disk.contentOf(path)),
    files,
  );
  await open(disk);
  assert.ok(reads.sizeBytes - firstSizeBytes < firstSizeBytes - 4 * SMALL);
});

test('a lost index file costs a scan of its own segment only', async () => {
  const chain = chainOf(6);
  const disk = await storeOf(chain);
  disk.vanish(`${segmentPath(2)}.index`);
  // A scan of any other old segment would find this.
  for (const place of [0, 1, 3, 4]) flip(disk, segmentPath(place), 5000);
  assert.equal((await open(disk)).lastIndex, chain.lastIndex);
  assert.ok(disk.paths.includes(`${segmentPath(2)}.index`));
});

test('whichever byte of an index file rots, every entry is read, and the file is rebuilt', async () => {
  const chain = chainOf(3);
  const whole = await storeOf(chain);
  const path = `${segmentPath(0)}.index`;
  const file = whole.contentOf(path);
  for (let at = 0; at < file.length; at++) {
    const disk = whole.imageOn({});
    flip(disk, path, at);
    const damaged: string[] = [];
    const log = await open(disk, { onIndexDamage: (each) => damaged.push(each) });
    await assertHolds(log, chain);
    await log.close();
    const isInHead = at < (decodeHead(file)?.pageBounds[0] ?? 0);
    assert.deepEqual(damaged, isInHead ? [] : [path], `byte ${at}`);
    await open(disk);
    assert.deepEqual(disk.contentOf(path), file, `byte ${at}`);
  }
});

test('no bytes make the decoders throw', () => {
  const before = { index: LogIndex(0), end: chainOf(0).end, headerCrc: 0 };
  const magic = Uint8Array.of(0x4d, 0x51, 0x4c, 0x58, 0, 0, 0, 0, 0, 0, 0, 1);
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      assert.equal(decodeHead(Buffer.concat([magic, bytes])), null);
      assert.equal(decodePage(bytes, before), null);
    }),
    { seed: 1 },
  );
});

test('a damaged old entry is never served, and neither shortens the log nor stops a start', async () => {
  const chain = chainOf(4);
  const whole = await storeOf(chain);
  const { desc } = chain.at(20);
  for (let at = 0; at < desc.sizeBytes; at += 3) {
    const disk = whole.imageOn({});
    flip(disk, segmentPath(1), (desc.physicalOffset % SMALL) + at);
    const log = await open(disk);
    assert.equal(log.lastIndex, chain.lastIndex);
    await assert.rejects(log.readEntries(desc.index, desc.index, 1), CorruptionError);
    await assert.rejects(log.readRecord(advance(desc.physicalOffset, 64), 8), CorruptionError);
    // A damaged payload leaves the other entries of its span readable.
    if (at < 64) continue;
    for (const index of [19, 21].map(LogIndex)) await log.readEntries(index, index, 1);
  }
});

test('a stale old entry with valid checksums and a valid link is not served (H5)', async () => {
  const chain = chainOf(4);
  const whole = await storeOf(chain);
  for (let index = LogIndex(18); index < 26; index = advance(index, 1)) {
    const { desc, bytes } = chainOf(4, SMALL, index).at(index);
    const disk = whole.imageOn({});
    disk.rot(segmentPath(1), desc.physicalOffset % SMALL, bytes);
    const log = await open(disk);
    await assert.rejects(log.readEntries(index, index, 1), CorruptionError);
  }
});

test('a distrusted segment is scanned by the next start, and repaired', async () => {
  const chain = chainOf(6);
  const disk = await storeOf(chain);
  spoil(disk, chain, 20);
  const log = await open(disk);
  await log.distrustIndex(chain.at(20).desc.physicalOffset);
  await log.close();
  await assert.rejects(open(disk), /entry 20/);
  const healed = await heal(disk, (range) => answerOf(chain.entries, range), 1500, { indexSizes });
  await assertHolds(healed.log, chain);
});

test('a log under repair serves its old entries to the others', async () => {
  const chain = chainOf(6);
  const disk = await storeOf(chain);
  spoil(disk, chain, chain.lastIndex - 1);
  const repairer = await repairerOf(disk, { indexSizes });
  const range = { from: LogIndex(18), to: LogIndex(40), sizeBytesMax: 1000 };
  for (const anchor of ['first', 'last'] as const) {
    const { entries, firstIndex } = await repairer!.read({ ...range, anchor });
    assert.equal(firstIndex, 1);
    const wanted = chain.at(anchor === 'first' ? range.from : range.to);
    assert.deepEqual(entries.at(anchor === 'first' ? 0 : -1), wanted);
  }
});

test('a missing old segment is noticed at the start, although its index is there', async () => {
  const disk = await storeOf(chainOf(6));
  disk.vanish(segmentPath(2));
  await assert.rejects(open(disk), { reason: 'logDamaged' });
});

/** As after an offline tool of an older version has written another history into the directory. */
async function openWithForeignIndexes(options: OpenTestLogOptions): Promise<void> {
  const chain = chainOf(6);
  const disk = await storeOf(chain);
  const other = await storeOf(chainOf(6, SMALL, 20));
  for (const path of indexPaths(other)) await disk.writeFile(path, other.contentOf(path));
  await assertHolds(await open(disk, options), chain);
}

test('the index files of another history are replaced', () => openWithForeignIndexes({}));

test('canary: a start trusts index files that no entry continues', async () => {
  const rules = { ...standardStoreRules, trustsIndexAlone: () => true };
  await assert.rejects(openWithForeignIndexes({ rules }));
});

test('index files go with their segments, also those that an older version removed', async () => {
  const chain = chainOf(6);
  const { disk, log } = await written(chain);
  await log.compact(baseAt(chain, SMALL).desc!);
  await log.close();
  assert.equal(indexPaths(disk)[0], `${segmentPath(1)}.index`);
  await disk.writeFile(`${segmentPath(0)}.index`, new Uint8Array(10));
  await open(disk);
  assert.equal(indexPaths(disk)[0], `${segmentPath(1)}.index`);
});

test('without room for an index file the log goes on, and writes it later', async () => {
  const chain = chainOf(4);
  const disk = new MemoryDisk();
  const log = await open(disk);
  await persisted(log, { hardState: term(100), entries: chain.entries });
  disk.failNext({ operation: 'write', code: 'ENOSPC', after: 0, pathPart: '.index' });
  log.noteCommitIndex(chain.lastIndex);
  await assertHolds(log, chain);
  assert.deepEqual(indexPaths(disk), []);
  await log.close();
  assert.equal(indexPaths(disk).length, 4);
});

test('any other failure to write an index file is a failed disk', async () => {
  const chain = chainOf(4);
  const disk = new MemoryDisk();
  const failures: string[] = [];
  const log = await open(disk, { onFatal: ({ reason }) => failures.push(reason) });
  await persisted(log, { hardState: term(100), entries: chain.entries });
  disk.failNext({ operation: 'write', code: 'EIO', after: 0, pathPart: `${TEST_DIRECTORY}/data/` });
  log.noteCommitIndex(chain.lastIndex);
  await log.close();
  assert.deepEqual(failures, ['diskFailed']);
});
