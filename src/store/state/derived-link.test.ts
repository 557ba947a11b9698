import { equal, notEqual, rejects } from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { type TestContext, test } from 'node:test';
import { NodeDisk } from '../../io/node/disk/node-disk.ts';
import { type LinkRequest, linkDerived, linkedDirectory } from './derived-link.ts';

const identity = { clusterId: 'shop', storeUuid: 'u1', nodeId: 'n1' };

function setUp(t: TestContext) {
  const root = mkdtempSync(`${tmpdir()}/mq-raft-link-`);
  t.after(() => rmSync(root, { recursive: true }));
  const [directory, parent, disk] = [`${root}/log`, `${root}/fast`, new NodeDisk()];
  for (const path of [directory, parent]) mkdirSync(path);
  const start = (more: Partial<LinkRequest> = {}) =>
    linkDerived(disk, { directory, parent, identity, mintUuid: randomUUID, ...more });
  return { directory, parent, start, linked: () => linkedDirectory(disk, directory) };
}

test('a node finds its folder again, also under a new mount point', async (t) => {
  const { directory, linked, parent, start } = setUp(t);
  equal(await start({ parent: null }), directory);
  const folder = await start();
  equal(await start(), folder);
  renameSync(parent, `${parent}2`);
  equal(await start({ parent: `${parent}2` }), folder.replace(parent, `${parent}2`));
  equal(await linked(), folder.replace(parent, `${parent}2`));
});

test('a missing setting, a missing or foreign disk and a damaged link refuse the start', async (t) => {
  const { directory, parent, start } = setUp(t);
  await start();
  await rejects(start({ parent: null }), /Set derived-dir/);
  rmSync(parent, { recursive: true });
  await rejects(start(), /Mount its disk/);
  mkdirSync(`${parent}/n1-${randomUUID()}`, { recursive: true });
  await rejects(start(), /right disk is mounted/);
  writeFileSync(`${directory}/derived-link`, 'shop\n');
  await rejects(start(), /is damaged/);
});

test('a restored or recovered log gets a new folder', async (t) => {
  const { directory, linked, start } = setUp(t);
  const first = await start();
  // Two restores of one backup have the same ids.
  rmSync(`${directory}/derived-link`);
  const second = await start();
  notEqual(second, first);
  notEqual(await start({ identity: { ...identity, clusterId: 'shop-2' } }), second);
  await start({ identity: { ...identity, clusterId: 'shop-3' }, parent: null });
  equal(await linked(), directory);
});
