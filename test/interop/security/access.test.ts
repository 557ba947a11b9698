/** The official Node client and a node that enforces access control; access.long.test.ts has the others. */
import { deepEqual, match, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { AccessScene, APP, REFUSED, WRONG } from '../helpers/access-scene.ts';

test('a client gets what its user may do, and whatever is refused is on record', async (t) => {
  const scene = await AccessScene.start(1, ['orders*']);
  t.after(() => scene.close());
  match(await scene.sends(APP, 'orders-1'), /^[0-9A-F]{34}$/);
  await Promise.all([
    ...WRONG.map(([, credentials]) => rejects(scene.sends(credentials, 'orders-1'), REFUSED)),
    rejects(
      scene.sends(APP, 'secrets'),
      /"app" may not get or pub or sub on topic "secrets".* --action get,pub,sub/,
    ),
  ]);

  const [{ nodeId = '' } = {}] = scene.cluster.nodes;
  const directory = scene.cluster.node(nodeId).directory;
  match(await scene.mqRaft('audit', 'verify', directory), /^intact: \d+ records$/m);
  const records = (await scene.mqRaft('audit', 'export', directory)).trimEnd().split('\n');
  const refused = records.map((line) => JSON.parse(line)).filter(({ kind }) => kind === 'refused');
  deepEqual([...new Set(refused.map(({ user }) => user))], ['', 'app']);
});
