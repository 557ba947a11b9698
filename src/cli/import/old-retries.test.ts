/** Retries of POP consumers whose originals are too old for the import. */
import { deepEqual, doesNotMatch, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { GROUP, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { MigrationScene, THERE } from '../../../test/cli/migration-scene.ts';

const OTHER = 'audit';
const VERIFY = ['import', THERE, '--verify'];

/** Two groups have consumed an old and a new message. @param failing a group for each retry of the old one */
async function imported(
  t: TestContext,
  failing: readonly string[],
  options: Parameters<typeof MigrationScene.open>[1] = {},
) {
  const scene = await MigrationScene.open(t, options);
  const { old } = scene;
  old.queues.delete(`${TOPIC}/1`);
  const id = old.send(TOPIC, 0, { storeTimestampMs: 1 });
  old.send(TOPIC, 0);
  for (const group of [GROUP, OTHER]) {
    old.commit(TOPIC, group, 0, 2);
    old.addTopic(`%RETRY%${group}_${TOPIC}`, 1);
  }
  const properties = new Map(Object.entries({ UNIQ_KEY: id, '1ST_POP_TIME': '1' }));
  const fail = (group: string) =>
    old.send(`%RETRY%${group}_${TOPIC}`, 0, {
      properties,
      body: Buffer.from(id),
      reconsumeTimes: 1,
    });
  for (const group of failing) fail(group);
  await scene.imported();
  return { scene, id, fail };
}

for (const failing of [[GROUP], [GROUP, OTHER], [GROUP, GROUP]]) {
  test(`retries of ${failing.join(' and ')} each reach their own group, and no other`, async (t) => {
    const { scene, id } = await imported(t, failing);
    await scene.ends(0, ...VERIFY);
    for (const group of [GROUP, OTHER]) {
      const owed = failing.filter((each) => each === group).map(() => id);
      deepEqual(await scene.consumeAll(group), owed);
      equal(scene.here.replica.state.topic(`%DLQ%${group}`), null);
    }
    await scene.ends(0, ...VERIFY);
    await scene.ends(0, 'account', TOPIC);
  });
}

test('the offsets of a group that is still at RocketMQ pass the retry of another', async (t) => {
  const { scene, id } = await imported(t, [GROUP]);
  deepEqual(await scene.consumeAll(), [id]);
  const later = [0, 1].map(() => scene.old.send(TOPIC, 0));
  scene.old.commit(TOPIC, OTHER, 0, 3);
  doesNotMatch((await scene.imported()).flat, /again/);
  deepEqual(await scene.consumeAll(OTHER), later.slice(1));
  deepEqual(await scene.consumeAll(), later);
});

test('a retry follows its queue to another broker group', async (t) => {
  const { scene, id, fail } = await imported(t, [], { brokerGroups: ['broker-a', 'broker-b'] });
  await scene.groups.createFixed([scene.here]);
  await scene.groups.move(0, scene.groups.named('broker-b'));
  fail(GROUP);
  await scene.imported();
  deepEqual(await scene.consumeAll(OTHER), []);
  deepEqual(await scene.consumeAll(), [id]);
});
