/** A member sends its own copy of a failed message to any broker group. A restore of one of them must not lose the message. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { GROUP, ids, outgoing, TOPIC } from './broker-fixture.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { aCluster, moveTo, retire } from './move-scene.ts';
import { finished } from './moved-scene.ts';
import { PullingMember, RETRY_MS } from './pulling-member.ts';
import { backUp, rejoin, restore } from './restore-scene.ts';

/** A member holds the message `failing` of `broker-b`. */
async function open(t: TestContext, settings: Parameters<typeof aCluster>[1] = {}) {
  const scene = await aCluster(t, settings);
  const { b, groups } = scene;
  await scene.create(1, false);
  await b.send({ messageId: 'failing' });
  const member = new PullingMember(b);
  const message = await member.takeOne(TOPIC);
  await member.save(TOPIC, 0);
  return {
    ...scene,
    member,
    sendCopy: (to: BrokerGroup, { isGivenUp = false, userProperties = {} } = {}) => {
      const copy = outgoing({ messageId: 'failing', bornTimestampMs: 1, userProperties });
      return finished(groups, new PullingMember(to).fail(message, { copy, isGivenUp }));
    },
    /** The broker groups that have a retry topic. */
    storing: () =>
      groups.all.flatMap(({ groupId, replica }) =>
        replica.state.topic(member.retryTopic) === null ? [] : groupId,
      ),
  };
}

for (const isGivenUp of [false, true]) {
  test(`a ${isGivenUp ? 'dead letter' : 'retry'} outlives a restore of the broker group that was asked`, async (t) => {
    const { c, groups, member, run, sendCopy } = await open(t);
    const backup = backUp(c);
    equal(await sendCopy(c, { isGivenUp }), isGivenUp);
    await member.save(TOPIC, 1);
    await rejoin(groups, await restore(t, groups, 'broker-c', backup));
    await run(RETRY_MS);
    equal((await (isGivenUp ? member.letters() : member.take(member.retryTopic))).length, 1);
  });
}

test('a retry that was handed to gRPC consumers comes again after a restore of its broker group', async (t) => {
  const { b, c, clock, groups, member, sendCopy } = await open(t);
  const awaitRetry = async (at: BrokerGroup) => {
    for (let step = 0; step < 36; step++) {
      await clock.advanceSettling(5_000);
      await c.receive();
      const messages = await at.receive();
      if (messages.length > 0) return ids(messages);
    }
    return [];
  };
  await sendCopy(c);
  await member.save(TOPIC, 1);
  const backup = backUp(b);
  deepEqual(await awaitRetry(b), ['failing']);
  const restored = await restore(t, groups, 'broker-b', backup);
  await rejoin(groups, restored);
  deepEqual(await awaitRetry(restored), ['failing']);
});

for (const [other, userProperties] of [
  ['an equal message', {}],
  ['the message as its listener has changed it', { lap: '2' }],
] as const) {
  test(`a retry outlives a restore of a broker group that has ${other}`, async (t) => {
    const { c, groups, member, run, sendCopy, storing } = await open(t);
    await c.send({ messageId: 'failing', userProperties });
    const backup = backUp(c);
    await sendCopy(c, { userProperties });
    deepEqual(storing(), ['broker-b', 'broker-c']);
    await member.save(TOPIC, 1);
    await rejoin(groups, await restore(t, groups, 'broker-c', backup));
    await run(RETRY_MS);
    equal((await member.take(member.retryTopic)).length, 1);
  });
}

test('no copy is stored while a broker group is silent, even if another has an equal message', async (t) => {
  const { b, c, sendCopy, storing } = await open(t);
  await c.send({ messageId: 'failing' });
  b.isSilent = true;
  await rejects(sendCopy(c), { code: 'busy', message: /broker-b/ });
  deepEqual(storing(), []);
});

test('an orderly member gets past a failed message while another broker group is silent', async (t) => {
  const { a, b, c, groups, member, storing } = await open(t);
  const lock = { group: GROUP, topic: TOPIC, queueIds: [0], clientId: 'orderly', isLocked: true };
  await b.serve({ kind: 'queueLock', ...lock }, 'queuesLocked');
  const message = await member.takeOne(TOPIC);
  await member.save(TOPIC, 0);
  c.isSilent = true;
  const sendCopy = (body: Uint8Array) => {
    const copy = outgoing({ messageId: 'failing', bornTimestampMs: 1, body });
    return finished(groups, new PullingMember(a).fail(message, { copy, isGivenUp: true }));
  };
  await rejects(sendCopy(Buffer.from('another message')), { code: 'busy', message: /broker-c/ });
  deepEqual(storing(), []);
  equal(await sendCopy(message.body), true);
  equal((await member.letters()).length, 1);
});

test('a broker group without a part of the fixed topic may be silent', async (t) => {
  const { a, c, carryOut, create, groups, send } = await aCluster(t);
  await create(1);
  equal(await carryOut(moveTo('broker-a')), null);
  await send(a, { messageId: 'failing' });
  const member = new PullingMember(a);
  const message = await member.takeOne(TOPIC);
  await member.save(TOPIC, 0);
  c.isSilent = true;
  const copy = outgoing({ messageId: 'failing', bornTimestampMs: 1 });
  equal(await finished(groups, member.fail(message, { copy, isGivenUp: true })), true);
  equal((await member.letters()).length, 1);
});

test('a send-back without an id does not name the message that has got its offset after a restore', async (t) => {
  const { b, groups, run } = await open(t);
  const restored = await restore(t, groups, 'broker-b', backUp(b));
  await rejoin(groups, restored);
  await restored.send({ messageId: 'new' });
  const reused = (await new PullingMember(restored, 'audit').take(TOPIC))[1]!;
  const member = new PullingMember(restored);
  await rejects(member.fail(reused), { code: 'badRequest', message: /before a restore/ });
  // A member that has gone back and pulled the new message may fail it.
  for (let pull = 0; pull < 2; pull++) await member.take(TOPIC);
  await member.save(TOPIC, 1);
  equal(await member.fail(reused), false);
  await run(RETRY_MS);
  equal((await member.take(member.retryTopic)).length, 1);
});

test('the copy of a retry, and one that the listener has changed, find their broker group too', async (t) => {
  const { c, member, run, sendCopy, storing } = await open(t);
  await sendCopy(c, { userProperties: { changed: 'yes' } });
  await member.save(TOPIC, 1);
  await run(RETRY_MS);
  await sendCopy(c);
  deepEqual(storing(), ['broker-b']);
});

test('a finished message with the same id does not attract the copy', async (t) => {
  const { c, sendCopy, storing } = await open(t);
  await c.send({ messageId: 'failing' });
  const other = new PullingMember(c);
  await other.takeOne(TOPIC);
  await other.save(TOPIC, 1);
  await sendCopy(c);
  deepEqual(storing(), ['broker-b']);
});

test('a leaving broker group takes the copies of its own messages', async (t) => {
  const { c, carryOut, sendCopy, storing } = await open(t);
  await carryOut(retire('broker-b'));
  await sendCopy(c);
  deepEqual(storing(), ['broker-b']);
});
