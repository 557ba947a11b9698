/** Failed messages while topics move and broker groups retire. */
import { equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { PhysicalOffset } from '../../src/base/units.ts';
import { GROUP, outgoing, TOPIC } from './broker-fixture.ts';
import { aCluster, moveTo, retire } from './move-scene.ts';

test('a dead-letter topic cannot become fixed, nor a fixed topic take dead letters', async (t) => {
  const { ask, create, plan } = await aCluster(t);
  const change = { kind: 'groupChange', group: GROUP, mayCreate: true } as const;
  await create(1);
  await rejects(ask({ ...change, deadLetterTopic: TOPIC }), /is fixed/);
  await create(1, false, 'graves');
  await ask({ ...change, deadLetterTopic: 'graves' });
  await rejects(plan(moveTo('broker-c', { topic: 'graves', makesFixed: true })), /dead letters/);
});

test('a retired broker group refuses the copy of a failed message', async (t) => {
  const { ask, b, c, carryOut, create } = await aCluster(t);
  await create(1, false);
  equal(await carryOut(retire(c.groupId)), null);
  const request = {
    kind: 'sendBack',
    group: GROUP,
    physicalOffset: PhysicalOffset(0),
    copy: outgoing({}),
    reconsumeTimes: 1,
    delayLevel: 0,
    isGivenUp: false,
  } as const;
  await rejects(ask(request, c), /is leaving/);
  equal((await ask(request, b)).isDead, false);
});
