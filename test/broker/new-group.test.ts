/** A broker group that has just been started. */
import { equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { TOPIC } from './broker-fixture.ts';
import { aCluster } from './move-scene.ts';

test('it creates no topic of its own while the catalogue is out of reach', async (t) => {
  const { a, ask, b, c, create, groups, placement, run } = await aCluster(t);
  await create(1);
  for (const each of [a, b, c]) each.isSilent = true;
  const d = await groups.add(t, 'broker-d', { joinsCatalogue: true });
  await run(500);
  await rejects(ask({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, d), { code: 'busy' });
  for (const each of [a, b, c]) each.isSilent = false;
  await ask({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, d);
  equal(d.replica.state.layout(TOPIC)?.placement.topicId, placement()?.topicId);
});
