import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import fc from 'fast-check';
import { KIB, MIB } from '../../../base/sizes.ts';
import type { LogWriter, WriteBatch } from '../../disk.ts';
import { BLOCK_SIZE_BYTES, blockEndOf } from './aligned-memory.ts';
import {
  BlockAppender,
  SMALL_APPEND_SIZE_BYTES_MAX,
  ZEROS_AHEAD_SIZE_BYTES,
} from './block-appender.ts';
import { BlockReserver } from './block-reserver.ts';
import { NodeDisk } from './node-disk.ts';

const root = mkdtempSync(join(tmpdir(), 'mq-raft-append-'));
after(() => rmSync(root, { recursive: true }));

const aSize = fc.oneof(
  { weight: 6, arbitrary: fc.integer({ min: 1, max: 3 * BLOCK_SIZE_BYTES }) },
  { weight: 3, arbitrary: fc.constantFrom(1, BLOCK_SIZE_BYTES - 1, BLOCK_SIZE_BYTES) },
  {
    weight: 1,
    arbitrary: fc.integer({ min: MIB - BLOCK_SIZE_BYTES, max: MIB + BLOCK_SIZE_BYTES }),
  },
);
/** A cut zeroes the end of the log; a mend overwrites it. */
const aStep = fc.record({
  kind: fc.constantFrom('cached', 'uncached', 'uncached', 'cut', 'mend'),
  isSecondFile: fc.constantFrom(false, false, false, true),
  sizeBytes: aSize,
});
const aLife = fc.record({
  fileSizeBytes: fc.constantFrom(8 * KIB, 20_000, 3 * MIB),
  steps: fc.array(aStep, { maxLength: 40, size: 'max' }),
});
type Life = typeof aLife extends fc.Arbitrary<infer Value> ? Value : never;

/** Yields each write of the steps after it has made it in the model. */
function* writesOf({ steps }: Life, models: readonly Buffer[]) {
  const ends = [0, 0];
  for (const [number, { kind, isSecondFile, sizeBytes }] of steps.entries()) {
    const fileNumber = Number(isSecondFile);
    const [model, end] = [models[fileNumber]!, ends[fileNumber]!];
    const append = kind === 'cached' || kind === 'uncached' ? kind : undefined;
    const position = append === undefined ? Math.max(0, end - sizeBytes) : end;
    const to = append === undefined ? end : Math.min(model.length, end + sizeBytes);
    if (to === position) continue;
    const bytes = Buffer.alloc(to - position, kind === 'cut' ? 0 : `step ${number};`);
    model.set(bytes, position);
    ends[fileNumber] = kind === 'cut' ? position : to;
    yield { fileNumber, position, bytes, append } as const;
  }
}

function submitted(writer: LogWriter, batch: Pick<WriteBatch, 'writes' | 'append'>) {
  return new Promise<void>((onDone) =>
    writer.submit({ ...batch, sync: 'group', note: null, onDone }),
  );
}

/** A file in memory that counts the writes which are not whole blocks. */
function aTarget(sizeBytes: number) {
  const isWhole = (at: number, { length }: Uint8Array) => (at | length) % BLOCK_SIZE_BYTES === 0;
  return {
    sizeBytes,
    content: Buffer.alloc(sizeBytes),
    partialCount: 0,
    write(at: number, bytes: Uint8Array) {
      if (!isWhole(at, bytes)) this.partialCount++;
      this.content.set(bytes, at);
    },
    writeUncached(at: number, blocks: Uint8Array) {
      assert.ok(isWhole(at, blocks));
      this.content.set(blocks, at);
    },
  };
}

test('appends leave the same bytes as plain writes', () => {
  fc.assert(
    fc.property(aLife, (life) => {
      const files = [aTarget(life.fileSizeBytes), aTarget(life.fileSizeBytes)];
      const models = files.map(({ content }) => Buffer.from(content));
      const appender = new BlockAppender();
      for (const { fileNumber, position, bytes, append } of writesOf(life, models)) {
        const file = files[fileNumber]!;
        if (append === undefined) {
          appender.forget(file);
          file.write(position, bytes);
        } else appender.append(file, { position, bytes, isCached: append === 'cached' });
        assert.ok(file.content.equals(models[fileNumber]!));
      }
    }),
  );
});

test('appends that follow each other write whole blocks, once they have left the first block', () => {
  fc.assert(
    fc.property(
      fc.nat(2 * BLOCK_SIZE_BYTES),
      fc.array(fc.integer({ min: 1, max: 20_000 })),
      (from, sizes) => {
        const file = aTarget(MIB);
        const appender = new BlockAppender();
        let position = from;
        for (const sizeBytes of sizes) {
          file.partialCount = 0;
          appender.append(file, { position, bytes: Buffer.alloc(sizeBytes, 1), isCached: true });
          assert.equal(file.partialCount, position < blockEndOf(from) ? 1 : 0);
          position += sizeBytes;
        }
      },
    ),
  );
});

test('small appends seldom reach a block that was never written, and large ones write no block twice', () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 2 * SMALL_APPEND_SIZE_BYTES_MAX }), {
    maxLength: 100,
    size: 'max',
  });
  fc.assert(
    fc.property(sizes, fc.boolean(), (appends, isCached) => {
      let writtenUntil = 0;
      const write = (at: number, { length }: Uint8Array) => {
        assert.ok(at <= writtenUntil, 'no unwritten block is skipped');
        writtenUntil = Math.max(writtenUntil, at + length);
      };
      const file = { sizeBytes: 16 * MIB, write, writeUncached: write };
      const appender = new BlockAppender();
      let position = 0;
      for (const sizeBytes of appends) {
        const before = writtenUntil;
        appender.append(file, { position, bytes: Buffer.alloc(sizeBytes, 1), isCached });
        position += sizeBytes;
        const aheadBytes = sizeBytes > SMALL_APPEND_SIZE_BYTES_MAX ? 0 : ZEROS_AHEAD_SIZE_BYTES;
        assert.equal(writtenUntil, position <= before ? before : blockEndOf(position) + aheadBytes);
      }
    }),
  );
});

test('the device and the page cache hold what was written, in any mix of cached and uncached appends', async () => {
  // Where the system cannot reserve, both files are filled.
  const disk = new NodeDisk({ keepsFilesOpen: true, reserver: new BlockReserver(() => {}) });
  let [fileCount, syncCount] = [0, 0];
  const writer = disk.openLogWriter({ onFail: assert.fail, onSync: () => syncCount++ });
  const law = fc.asyncProperty(aLife, async (life) => {
    const { fileSizeBytes } = life;
    const paths = [0, 1].map(() => join(root, `mix-${fileCount++}`));
    for (const [at, path] of paths.entries()) {
      await disk.preallocate(path, fileSizeBytes, new AbortController().signal, {
        mayReserve: at === 0,
      });
    }
    const files = paths.map((path) => writer.open(path));
    const models = paths.map(() => Buffer.alloc(fileSizeBytes));
    for (const { fileNumber, position, bytes, append } of writesOf(life, models)) {
      const file = files[fileNumber]!;
      const syncsBefore = syncCount;
      // This read races with the write, and puts the old content of its blocks into the page cache.
      await Promise.all([
        disk.read(file.path, position, bytes.length),
        submitted(writer, { writes: [{ file, position, bytes }], ...(append && { append }) }),
      ]);
      assert.equal(syncCount, syncsBefore + 1, 'every kind of write is synced');
      assert.ok(bytes.equals(await disk.read(file.path, position, bytes.length)));
    }
    for (const [at, file] of files.entries()) {
      writer.closeFile(file);
      assert.ok(models[at]!.equals(readFileSync(file.path)));
      assert.ok(models[at]!.equals((await disk.readPastCache(file.path, 0, 4 * MIB)).bytes));
    }
  });
  try {
    await fc.assert(law, { numRuns: 25 });
  } finally {
    await writer.close();
    await disk.close();
  }
});

async function cachedBytesAfter(disk: NodeDisk, append: 'cached' | 'uncached') {
  const path = join(mkdtempSync(join(root, 'cache-')), 'segment');
  await disk.preallocate(path, 4 * MIB, new AbortController().signal);
  const writer = disk.openLogWriter({ onFail: assert.fail, onSync: () => {} });
  const file = writer.open(path);
  const bytes = Buffer.alloc(100_000, 1);
  for (let position = 0; position < MIB; position += bytes.length)
    await submitted(writer, { writes: [{ file, position, bytes }], append });
  await writer.close();
  return Number(execFileSync('fincore', ['--bytes', '--noheadings', '--output', 'RES', path]));
}

const CACHING_TYPES = /^(ext2\/ext3|xfs)$/m;

function whyCacheIsUnknown(): string | false {
  if (process.platform !== 'linux') return 'needs Linux';
  const type = execFileSync('stat', ['-fc', '%T', root], { encoding: 'utf8' });
  if (!CACHING_TYPES.test(type)) return 'needs ext4 or XFS';
  return spawnSync('fincore', ['--version']).status !== 0 && 'needs fincore';
}

test('zeros and uncached appends stay out of the page cache, unless the disk is told to cache all writes', {
  skip: whyCacheIsUnknown(),
}, async () => {
  assert.equal(await cachedBytesAfter(new NodeDisk(), 'uncached'), 0);
  const sizeBytes = await cachedBytesAfter(new NodeDisk(), 'cached');
  assert.ok(sizeBytes > MIB && sizeBytes < 4 * MIB, `${sizeBytes}`);
  assert.equal(
    await cachedBytesAfter(new NodeDisk({ cachesAllWrites: true }), 'uncached'),
    4 * MIB,
  );
});

function canMountRamfs(): boolean {
  if (process.platform !== 'linux') return false;
  const folder = mkdtempSync(join(root, 'probe-'));
  return spawnSync('sh', ['-c', 'mount -t ramfs none "$0" && umount "$0"', folder]).status === 0;
}

test('a file system without O_DIRECT takes uncached appends all the same', {
  skip: !canMountRamfs() && 'needs the right to mount ramfs',
}, async () => {
  const folder = mkdtempSync(join(root, 'ramfs-'));
  execFileSync('mount', ['-t', 'ramfs', 'none', folder]);
  const disk = new NodeDisk({ keepsFilesOpen: true });
  const writer = disk.openLogWriter({ onFail: assert.fail, onSync: () => {} });
  try {
    const path = join(folder, 'segment');
    await disk.writeFile(path, Buffer.alloc(64 * KIB));
    const [file, bytes] = [writer.open(path), Buffer.alloc(5_000, 1)];
    for (const position of [0, bytes.length])
      await submitted(writer, { writes: [{ file, position, bytes }], append: 'uncached' });
    const read = await disk.readPastCache(path, 0, MIB);
    assert.equal(read.isFromDevice, false);
    assert.ok(Buffer.concat([bytes, bytes], 64 * KIB).equals(read.bytes));
  } finally {
    await writer.close();
    await disk.close();
    execFileSync('umount', [folder]);
  }
});
