import { deepEqual, equal } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { type FileSystemSource, RoomReader } from './disk-room.ts';

const EXT4 = 0xef53;
const NFS = 0x6969;
const FUSE = 0x65735546;
const OVERLAY = 0x794c7630;
const MISSING = Object.assign(new Error('spawn stat ENOENT'), { code: 'ENOENT' });

// biome-ignore format: a table
const cases = [
  // what                                            type     bsize    frsize     stat -f    unit
  ['FUSE counts in smaller blocks',                  FUSE,    131_072, undefined,    4_096,  4_096],
  ['one size for both',                              EXT4,      4_096, undefined,    4_096,  4_096],
  ['large blocks that are meant so',                 NFS,      65_536, undefined,   65_536, 65_536],
  ['a Node that tells the unit is believed',         FUSE,    131_072,       512,  MISSING,    512],
  ['nobody tells: FUSE is taken to count in 4 KiB',  FUSE,  1_048_576, undefined,  MISSING,  4_096],
  ['nobody tells: an overlay may lie on FUSE',       OVERLAY, 131_072, undefined,  MISSING,  4_096],
  ['nobody tells: smaller blocks stay small',        FUSE,        512, undefined,  MISSING,    512],
  ['nobody tells: other file systems have one size', NFS,      65_536, undefined,  MISSING, 65_536],
  ['an answer that is none',                         FUSE,    131_072, undefined,        0,  4_096],
] as const;

for (const [what, type, bsize, frsize, answer, unitBytes] of cases) {
  test(`room is counted in the unit of the file system: ${what}`, async () => {
    let askedCount = 0;
    const source: FileSystemSource = {
      statfs: async () => ({
        type,
        bsize,
        blocks: 1_000,
        bavail: 10,
        ...(frsize === undefined ? {} : { frsize }),
      }),
      askUnitBytes: async () => {
        askedCount++;
        if (typeof answer === 'number') return answer;
        throw answer;
      },
    };
    const reader = new RoomReader(source);
    const room = { totalBytes: 1_000 * unitBytes, freeBytes: 10 * unitBytes };
    deepEqual(await reader.read('/data'), room);
    deepEqual(await reader.read('/data'), room);
    equal(
      askedCount,
      frsize === undefined && type !== EXT4 ? 1 : 0,
      'a process is started once, not at each look',
    );
  });
}

test('a disk is as large as df says', async () => {
  const lines = execFileSync('df', ['-P', '-k', tmpdir()], { encoding: 'utf8' }).split('\n');
  const totalKib = Number(lines[1]?.split(/\s+/)[1]);
  const { totalBytes } = await new RoomReader().read(tmpdir());
  equal(Math.round(totalBytes / 1_024), totalKib);
});
