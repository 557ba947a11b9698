/** A real power cut of a reserved segment (ADR-19). Its synced bytes survive only if the sync also covered the file's metadata. */
import { equal, ok } from 'node:assert/strict';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { KIB, MIB } from '../../../src/base/sizes.ts';
import { BlockReserver } from '../../../src/io/node/disk/block-reserver.ts';
import { NodeDisk } from '../../../src/io/node/disk/node-disk.ts';
import { CuttableDisk, powerCutObstacle } from '../helpers/power-cut.ts';

const SEGMENT_SIZE_BYTES = 8 * MIB;
/** Each round appends these sizes in bytes and then cuts the power. The writer adds zeros only after the small ones. */
const APPEND_SIZES = [[], [1_200, 1_200, 5_000], [300 * KIB, MIB + 1], [MIB, 1_200, 400 * KIB]];

/** @returns the segment's bytes when the power was cut */
async function appendAndCut(
  device: CuttableDisk,
  path: string,
  append: 'cached' | 'uncached',
  sizes: readonly number[],
): Promise<Buffer> {
  const fail = (why: unknown) => ok(false, `${why}`);
  const disk = new NodeDisk({ reserver: new BlockReserver(fail) });
  const options = { mayReserve: true, beforeStep: async () => fail('filled with zeros') };
  await disk.preallocate(path, SEGMENT_SIZE_BYTES, new AbortController().signal, options);
  const model = Buffer.alloc(SEGMENT_SIZE_BYTES);
  const writer = disk.openLogWriter({ onFail: fail, onSync: () => {} });
  const file = writer.open(path);
  const synced = (writes: Parameters<typeof writer.submit>[0]['writes']) =>
    new Promise<void>((onDone) =>
      writer.submit({ writes, append, sync: 'group', note: null, onDone }),
    );
  // The writer must have opened the file before the cut.
  await synced([]);
  let position = 0;
  for (const sizeBytes of sizes) {
    const bytes = Buffer.alloc(sizeBytes, `at ${position};`);
    model.set(bytes, position);
    await synced([{ file, position, bytes }]);
    position += sizeBytes;
  }
  writeFileSync(path, 'never synced', { flag: 'a' });
  device.cut();
  await writer.close();
  return model;
}

for (const fileSystem of ['ext4', 'xfs'] as const) {
  test(`${fileSystem}: a reserved segment keeps its room and its synced bytes`, {
    skip: powerCutObstacle(fileSystem) ?? false,
  }, async (t) => {
    const device = new CuttableDisk('reserved', fileSystem);
    t.after(() => device.destroy());
    for (const append of ['cached', 'uncached'] as const) {
      for (const [round, sizes] of APPEND_SIZES.entries()) {
        const path = join(device.mountPoint, `${append}-${round}`);
        const model = await appendAndCut(device, path, append, sizes);
        device.remount();
        equal(readFileSync(path).compare(model), 0, `${append} appends of ${sizes}`);
        ok(statSync(path).blocks * 512 >= SEGMENT_SIZE_BYTES);
      }
    }
  });
}
