/** Failed messages while topics move and broker groups retire. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { foundRecordsOf } from '../../src/store/offline/reconcile/record-roles.ts';
import { GROUP, outgoing, TOPIC } from './broker-fixture.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { aCluster, moveTo, retire } from './move-scene.ts';
import { storedAt } from './moved-scene.ts';
import { PullingMember } from './pulling-member.ts';

test('a dead-letter topic cannot become fixed, nor a fixed topic take dead letters', async (t) => {
  const { ask, create, plan } = await aCluster(t);
  const change = { kind: 'groupChange', group: GROUP, mayCreate: true } as const;
  await create(1);
  await rejects(ask({ ...change, deadLetterTopic: TOPIC }), /is fixed/);
  await create(1, false, 'graves');
  await ask({ ...change, deadLetterTopic: 'graves' });
  await rejects(plan(moveTo('broker-c', { topic: 'graves', makesFixed: true })), /dead letters/);
});

for (const isForThisGroup of [false, true]) {
  test(`a new fixed topic cannot take the name that ${isForThisGroup ? 'one broker group' : 'the cluster'} has chosen for dead letters`, async (t) => {
    const { ask, create, run } = await aCluster(t);
    const change = { kind: 'groupChange', group: GROUP, mayCreate: true } as const;
    await ask(change);
    await run();
    await ask({ ...change, isForThisGroup, deadLetterTopic: TOPIC });
    await rejects(create(1), /receives the dead letters/);
    await ask({ ...change, deadLetterTopic: '' });
    await create(1);
  });
}

test('a consumer group can be paused although its dead-letter topic would now be refused', async (t) => {
  const { a, ask, consume, create, send } = await aCluster(t);
  const change = { kind: 'groupChange', group: GROUP, mayCreate: true } as const;
  await ask({ ...change, deadLetterTopic: TOPIC });
  await create(1, false);
  await send(a);
  await consume(a);
  await ask({ ...change, isPaused: true });
  equal(a.replica.state.group(GROUP)?.isPaused, true);
});

for (const stage of ['retiring', 'retired']) {
  test(`a ${stage} broker group passes the copy of a failed message to its successor`, async (t) => {
    const { ask, c, carryOut, create, groups, run, send } = await aCluster(t);
    await create(1, false);
    if (stage === 'retiring') await send(c, { messageId: 'backlog' });
    equal((await carryOut(retire(c.groupId))) === null, stage === 'retired');
    const request = {
      kind: 'sendBack',
      group: GROUP,
      physicalOffset: PhysicalOffset(0),
      copy: outgoing({}),
      reconsumeTimes: 1,
      delayLevel: 0,
      isGivenUp: false,
    } as const;
    equal((await ask(request, c)).isDead, false);
    await run(31_000);
    const counts = groups.all.map(
      ({ replica }) => replica.state.queueRange(`%RETRY%${GROUP}`, 0).next,
    );
    deepEqual(counts, [1, 0, 0]);
  });
}

/** A pop consumer gives up the one message of the broker group. */
async function bury(at: BrokerGroup): Promise<void> {
  const [dying] = await at.receive();
  ok(dying);
  const { handle, messageId } = dying;
  await at.call({ kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId });
}

test('a replay says so if the original was left behind when its topic became fixed', async (t) => {
  const { a, b, carryOut, consume, create, placement, send } = await aCluster(t);
  await create(1, false);
  for (const at of [a, b]) {
    await send(at);
    await bury(at);
  }
  const replays = async () => Promise.all([a, b].map((at) => new PullingMember(at).replay(0)));
  equal(await carryOut(moveTo('broker-b', { makesFixed: true })), null);
  equal(placement()?.home, 'broker-a');
  deepEqual(await replays(), [['replayed'], ['originalGone']]);
  deepEqual([await consume(a), await consume(b)], [1, 0]);
});

test('a dead letter that a member has sent to a group without its original is replayed there', async (t) => {
  const { a, b, create, send } = await aCluster(t);
  await create(1, false);
  await send(a);
  const message = await new PullingMember(a).takeOne(TOPIC);
  const member = new PullingMember(b);
  await b.serve({ kind: 'topicPut', topic: member.retryTopic, queueCount: 1 }, 'topicPut');
  deepEqual(await member.take(member.retryTopic), []);
  equal(await member.fail(message, { copy: outgoing({}), reconsumeTimes: 1 }), true);
  deepEqual(await member.replay(0), ['replayed']);
  equal((await member.take(member.retryTopic)).length, 1);
});

test('a leaving group replays a dead letter once, since its retirement waits only for that', async (t) => {
  const { b, carryOut, consume, create, send } = await aCluster(t);
  await create(1, false);
  await send(b);
  await bury(b);
  ok(await carryOut(retire(b.groupId)));
  deepEqual(await new PullingMember(b).replay(0), ['replayed']);
  equal(await consume(b), 1);
  const again = { offsets: [QueueOffset(0)], runId: 'again', isRepeated: true, copyTo: null };
  await rejects(b.call({ kind: 'deadLetterReplay', group: GROUP, ...again }), /is leaving/);
});

test('a retirement calls the messages of a chosen dead-letter topic dead letters', async (t) => {
  const { ask, b, carryOut, create, send } = await aCluster(t);
  await create(1, false);
  await ask({ kind: 'groupChange', group: GROUP, mayCreate: true, deadLetterTopic: 'graves' });
  await send(b);
  await bury(b);
  match((await carryOut(retire(b.groupId))) ?? '', /1 dead letter in topic graves in broker-b/);
});

test('during a conversion a copy goes to the home, once, and its mark hides no message from `site reconcile`', async (t) => {
  const { a, b, c, carryOut, create, groups, send } = await aCluster(t);
  await create(1, false);
  await send(a, { messageId: 'first', messageGroup: 'key' });
  await send(b, { messageId: 'dead' });
  await bury(b);
  await send(c);
  ok(await carryOut(moveTo('broker-a', { makesFixed: true })));
  const order = { group: GROUP, offsets: [QueueOffset(0)], copyTo: TOPIC, isRepeated: false };
  const copy = (runId: string) =>
    b.serve({ kind: 'deadLetterReplay', ...order, runId }, 'deadLettersReplayed');
  const { intercept } = groups;
  groups.intercept = async (_, pass) => {
    await pass();
    throw new BrokerError('timeout', 'The answer is lost.');
  };
  await rejects(copy('interrupted'), /answer is lost/);
  groups.intercept = intercept;
  deepEqual((await copy('next')).outcomes, ['replayed']);
  deepEqual(
    (await storedAt(a)).map(({ id }) => id),
    ['first', 'dead'],
  );

  const mark = b.replica.applied.at(-1)!.payload;
  await b.send({ topic: 'other' });
  const [sent] = foundRecordsOf(Buffer.concat([b.replica.applied.at(-1)!.payload, mark]));
  equal(sent?.kind === 'message' && sent.role, 'sent');
});
