import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  linkSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { NodeDisk } from './node-disk.ts';
import { FREE_STEP_SIZE_BYTES, removeInSteps } from './remove-in-steps.ts';

const root = mkdtempSync(join(tmpdir(), 'mq-raft-remove-in-steps-'));
const disk = new NodeDisk();
const bytes = randomBytes(2 * FREE_STEP_SIZE_BYTES + 1);
after(() => rmSync(root, { recursive: true }));

function written(name: string): string {
  const path = join(root, name);
  writeFileSync(path, bytes);
  return path;
}

test('a file that is removed in steps leaves at most one step for the last close to free', async () => {
  const path = written('large');
  await using reader = await open(path, 'r');
  await disk.remove(path, { freesInSteps: true });
  assert.equal(existsSync(path), false);
  assert.equal((await reader.stat()).size, 1);
});

test('an ordinary removal leaves the bytes to a reader that has the file open', async () => {
  const path = written('ordinary');
  await using reader = await open(path, 'r');
  await disk.remove(path);
  assert.ok(bytes.equals(await reader.readFile()));
});

test('a file stays whole unless the removal of its name is durable', async () => {
  const path = written('unsynced');
  await using reader = await open(path, 'r');
  const failure = new Error('The directory cannot be synced');
  const removeName = async () => {
    rmSync(path);
    throw failure;
  };
  await assert.rejects(removeInSteps(path, removeName), failure);
  assert.ok(bytes.equals(await reader.readFile()));
});

for (const [kind, link] of [
  ['hard', linkSync],
  ['symbolic', symlinkSync],
] as const) {
  test(`removing a ${kind} link in steps keeps the bytes of the other name`, async () => {
    const [kept, path] = [written(`kept-${kind}`), join(root, kind)];
    link(kept, path);
    await disk.remove(path, { freesInSteps: true });
    assert.equal(existsSync(path), false);
    assert.ok(bytes.equals(readFileSync(kept)));
  });
}

test('removing a missing file in steps is no error, and other failures name their code', async () => {
  await disk.remove(join(root, 'missing'), { freesInSteps: true });
  await assert.rejects(disk.remove(root, { freesInSteps: true }), {
    name: 'DiskError',
    code: 'EISDIR',
  });
});
