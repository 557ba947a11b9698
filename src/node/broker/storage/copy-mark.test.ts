import { equal } from 'node:assert/strict';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { NodeDisk } from '../../../io/node/disk/node-disk.ts';
import { CopyMark } from './copy-mark.ts';

function aFolder(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft-mark-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const [original, other] = [join(folder, 'original'), join(folder, 'other')];
  mkdirSync(original);
  const logger = { info: () => {}, warn: () => {} };
  const open = (directory: string) =>
    CopyMark.open({ disk: new NodeDisk(), directory, clock: new ManualClock(), logger });
  const isCopy = async (directory: string): Promise<boolean> => {
    const mark = await open(directory);
    await mark.close();
    return mark.isCopy;
  };
  return { original, other, open, isCopy };
}

test('a directory that is new, restarted, killed or renamed is no copy', async (t) => {
  const { original, other, open, isCopy } = aFolder(t);
  equal(await isCopy(original), false);
  equal((await open(original)).isCopy, false);
  renameSync(original, other);
  equal(await isCopy(other), false);
});

test('a copy stays one over restarts, until it has caught up', async (t) => {
  const { original, other, open, isCopy } = aFolder(t);
  await isCopy(original);
  cpSync(original, other, { recursive: true, preserveTimestamps: true });
  equal(await isCopy(other), true);
  const mark = await open(other);
  equal(mark.isCopy, true);
  mark.onCaughtUp();
  await mark.close();
  equal(await isCopy(other), false);
});

test('a copy of a running node is noticed when it is written over the files of the stopped one', async (t) => {
  const { original, open, isCopy } = aFolder(t);
  const running = await open(original);
  const copied = readFileSync(join(original, 'inode'));
  await running.close();
  writeFileSync(join(original, 'inode'), copied);
  equal(await isCopy(original), true);
});
