import { equal, rejects } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { roomOf } from './disk-room.ts';

test('a disk is as large as df says', async () => {
  const lines = execFileSync('df', ['-P', '-k', tmpdir()], { encoding: 'utf8' }).split('\n');
  const totalKib = Number(lines[1]?.split(/\s+/)[1]);
  const { totalBytes } = await roomOf(tmpdir());
  equal(Math.round(totalBytes / 1_024), totalKib);
});

test('a missing directory is an error with its code', async () => {
  await rejects(roomOf(join(tmpdir(), 'mq-raft-absent', 'below')), { code: 'ENOENT' });
});
