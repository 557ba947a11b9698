/** A broker group that has just been started. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { PhysicalOffset } from '../../src/base/units.ts';
import { GROUP, outgoing, TOPIC } from './broker-fixture.ts';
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

test('clients create nothing in it meanwhile, so it takes the settings of the catalogue', async (t) => {
  const { a, ask, b, c, groups, run } = await aCluster(t);
  await ask({ kind: 'groupChange', group: GROUP, mayCreate: true, maxAttempts: 2 });
  for (const each of [a, b, c]) each.isSilent = true;
  const d = await groups.add(t, 'broker-d', { joinsCatalogue: true });
  await run(500);
  const automatic = { kind: 'topicPut', topic: TOPIC, queueCount: 1, isAutomatic: true } as const;
  const sendBack = {
    kind: 'sendBack',
    group: GROUP,
    physicalOffset: PhysicalOffset(0),
    copy: outgoing({}),
    reconsumeTimes: 1,
    delayLevel: 0,
    isGivenUp: false,
  } as const;
  await rejects(d.send({}), { code: 'busy' });
  await rejects(d.serve(automatic, 'topicPut'), { code: 'busy' });
  await rejects(d.serve(sendBack, 'sentBack'), { code: 'busy' });
  for (const each of [a, b, c]) each.isSilent = false;
  await run();
  deepEqual([d.replica.state.topicCount(), d.replica.state.group(GROUP)?.maxAttempts], [0, 2]);
});

test('it tells a sender that a topic is missing only when it has the catalogue', async (t) => {
  const { a, ask, b, c, create, groups, run } = await aCluster(t);
  await ask({ kind: 'settingPut', key: 'auto-create-topics', value: 'false', isDryRun: false });
  await create(1);
  for (const each of [a, b, c]) each.isSilent = true;
  const d = await groups.add(t, 'broker-d', { joinsCatalogue: true, autoCreateTopics: false });
  await run(500);
  await rejects(d.send({}), { code: 'busy' });
  for (const each of [a, b, c]) each.isSilent = false;
  await run();
  await rejects(d.send({ topic: 'unknown' }), { code: 'topicNotFound' });
});
