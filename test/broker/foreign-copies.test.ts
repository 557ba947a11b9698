/** A copy for one consumer group is no lag of another one, and retention does not keep it for that. */
import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { FOREIGN_COPIES } from '../../src/broker/group/messaging/pull/retry-limits.ts';
import { addressedTo } from '../../src/protocol/message/addressee.ts';
import { MESSAGE_PROPERTY } from '../../src/protocol/message/message-properties.ts';
import { encodeMessageRecord } from '../../src/protocol/message/message-record.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';
import { isAnyKept } from './is-kept.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { PullingMember } from './pulling-member.ts';

const OTHER = 'audit';

const CONSUMERS = {
  pop: async ({ receive, serve }: Fixture, group: string) => {
    const messages = await receive({ group });
    const handles = messages.map(({ handle }) => handle);
    await serve({ kind: 'ack', group, topic: TOPIC, handles }, 'acked');
    return ids(messages).length;
  },
  pull: async (at: Fixture, group: string) =>
    (await new PullingMember(at, group).take(TOPIC)).length,
};

/** Both consumer groups have finished one message. `storeCopy` stores it again for one of them. */
async function finishOne(at: Fixture, kind: keyof typeof CONSUMERS) {
  const message = await new PullingMember(at).takeOne(TOPIC);
  equal(await CONSUMERS[kind](at, OTHER), 1);
  const { clock, replica, serve } = at;
  let count = 0;
  return {
    storeCopy: async (group: string, into = at) => {
      const properties = new Map(message.properties).set(MESSAGE_PROPERTY.sender, `${++count}`);
      const records = [encodeMessageRecord(addressedTo(group, { ...message, properties }))];
      const how = { isOwnTopic: true, mayBeStored: false, passedBy: [], isDryRun: false };
      await into.serve({ kind: 'putBack', topic: TOPIC, records, ...how }, 'putBack');
    },
    awaitCheck: () => clock.advanceSettling(FOREIGN_COPIES.checkPeriodMs),
    isKept: () => isAnyKept(replica.state, TOPIC),
    accountOf: async (group: string) => {
      const asked = { kind: 'topicAccount', topic: TOPIC, group, day: null } as const;
      const { balanced, counts } = (await serve(asked, 'topicAccount')).groups[0]!;
      equal(balanced, true);
      return counts;
    },
  };
}

async function open(t: TestContext, kind: keyof typeof CONSUMERS) {
  const fixture = await openBroker();
  t.after(() => fixture.broker.close());
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await fixture.send({});
  return { ...fixture, ...(await finishOne(fixture, kind)) };
}

function lagOf({ replica: { state } }: Fixture, group: string): number {
  return state.queueRange(TOPIC, 0).next - state.progress(group, TOPIC, 0).consumerOffset;
}

for (const kind of ['pop', 'pull'] as const) {
  test(`a stopped ${kind} consumer has no lag from copies for another group, and retention keeps none for it`, async (t) => {
    const scene = await open(t, kind);
    const { accountOf, awaitCheck, isKept, storeCopy } = scene;
    for (let count = 0; count < 3; count++) await storeCopy(GROUP);
    await awaitCheck();
    deepEqual([lagOf(scene, GROUP), lagOf(scene, OTHER), isKept()], [3, 0, true]);
    equal(await CONSUMERS.pull(scene, GROUP), 3);
    equal(isKept(), false);
    const { byOffset, filteredOut, skipped, waiting } = await accountOf(OTHER);
    deepEqual(
      [byOffset, filteredOut, skipped, waiting],
      kind === 'pop' ? [0, 3, 0, 0] : [4, 0, 0, 0],
    );
  });

  for (const owed of ['a message of a producer', 'its own copy']) {
    test(`a stopped ${kind} consumer is not moved past ${owed}`, async (t) => {
      const scene = await open(t, kind);
      const { awaitCheck, send, storeCopy } = scene;
      await storeCopy(GROUP);
      await (owed === 'its own copy' ? storeCopy(OTHER) : send({}));
      await storeCopy(GROUP);
      await awaitCheck();
      equal(lagOf(scene, OTHER), 2);
      equal(await CONSUMERS[kind](scene, OTHER), 1);
    });
  }
}

test('a member that goes on saving the offset after its last message brings no lag back, but may seek back', async (t) => {
  const scene = await open(t, 'pull');
  const member = new PullingMember(scene, OTHER);
  for (let count = 0; count < 2; count++) {
    await scene.storeCopy(GROUP);
    await scene.awaitCheck();
    await member.save(TOPIC, 1);
    equal(lagOf(scene, OTHER), 0);
  }
  equal((await scene.accountOf(OTHER)).rewound, 0);
  await member.save(TOPIC, 0);
  equal((await member.take(TOPIC)).length, 1);
});

test('a pending reset moves past the copies with the offset, so that a member can take it up', async (t) => {
  const scene = await open(t, 'pull');
  const { awaitCheck, replica, send, serve, storeCopy } = scene;
  await serve(
    {
      kind: 'resetOffset',
      group: OTHER,
      topic: TOPIC,
      queueId: 0,
      to: { kind: 'offset', offset: 1 },
      dryRun: false,
    },
    'offsetReset',
  );
  await storeCopy(GROUP);
  await send({});
  await awaitCheck();
  equal(replica.state.pulling.reset({ group: OTHER, topic: TOPIC, queueId: 0 }), 2);
  equal(await CONSUMERS.pull(scene, OTHER), 1);
});

test('a pull consumer passes copies in the span that it reads, and does not thereby begin a later one', async (t) => {
  const { a, b, carryOut, create, run, send } = await aCluster(t);
  await create(1);
  equal(await carryOut(moveTo('broker-a')), null);
  await send(a, {});
  const { awaitCheck, storeCopy } = await finishOne(a, 'pull');
  await storeCopy(GROUP);
  await awaitCheck();
  equal(lagOf(a, OTHER), 0);
  await send(a, {});
  equal(await carryOut(moveTo('broker-b')), null);
  await storeCopy(GROUP, b);
  await run();
  await awaitCheck();
  equal(b.replica.state.pulling.isPulled({ group: OTHER, topic: TOPIC, queueId: 0 }), true);
  deepEqual([lagOf(a, OTHER), lagOf(b, OTHER)], [1, 1]);
});
