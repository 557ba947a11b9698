/** `mq-raft import` when a queue moves to another broker group. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { GROUP, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { MigrationScene, THERE } from '../../../test/cli/migration-scene.ts';

/** One message was imported before the move, and one is still at RocketMQ. */
async function aMovedQueue(t: TestContext) {
  const scene = await MigrationScene.open(t, { brokerGroups: ['broker-a', 'broker-b'] });
  const { groups, here, old } = scene;
  old.queues.delete(`${TOPIC}/1`);
  await groups.createFixed([here]);
  const first = old.send(TOPIC, 0);
  await scene.imported();
  await groups.move(0, groups.named('broker-b'));
  return { scene, ids: [first, old.send(TOPIC, 0)] };
}

test('the import waits until the queue is back, and names the move', async (t) => {
  const { scene, ids } = await aMovedQueue(t);
  const running = scene.start(['import', THERE, '--once', '--group', 'broker-a']);
  await scene.until(() => running.stderr.includes('move payments --to broker-a'), running);
  match((await scene.ends(8, 'import', THERE, '--verify')).flat, /1 still to come/);
  doesNotMatch(running.stdout + running.stderr, /\b0 to come/);
  await scene.groups.move(0, scene.here);
  await scene.until(() => running.exit === 0, running);
  deepEqual(await scene.consumeAll(), ids);
});

test('an import into the new broker group is refused, because it would copy everything again', async (t) => {
  const { scene, ids } = await aMovedQueue(t);
  const { stderr } = await scene.ends(4, 'import', THERE, '--once', '--group', 'broker-b');
  match(stderr, /--broker-group broker-a/);
  deepEqual(await scene.consumeAll(), ids.slice(0, 1));
});

test('an imported offset passes nothing that was sent while the queue was away', async (t) => {
  const { scene } = await aMovedQueue(t);
  await scene.here.produce({ messageId: 'away' });
  await scene.groups.move(0, scene.here);
  scene.old.commit(TOPIC, GROUP, 0, 2);
  await scene.imported();
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  equal((await scene.here.call({ kind: 'offsetGet', ...queue })).queueOffset, 1);
  equal((await scene.consumeAll()).includes('away'), true);
});
