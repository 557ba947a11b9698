/** `mq-raft import --verify` between real broker groups and a RocketMQ in memory. */
import { deepEqual, doesNotMatch, equal, match, notEqual } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { GROUP, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { MigrationScene, THERE } from '../../../test/cli/migration-scene.ts';
import { extent } from '../../../test/extent.ts';
import { PhysicalOffset, QueueOffset } from '../../base/units.ts';
import { encodePlacedRecord } from '../../protocol/message/message-record.ts';

const VERIFY = ['import', THERE, '--verify'];

async function aShop(t: TestContext, count = 5, brokers = ['old-a']) {
  const scene = await MigrationScene.open(t, { brokers });
  const ids = Array.from({ length: count }, () => scene.old.send(TOPIC, 0));
  const messages = scene.old.queues.get(`${TOPIC}/0`) ?? [];
  const verified = async (exit: number) => (await scene.ends(exit, ...VERIFY, '-o', 'json')).json;
  return { scene, ids, messages, verified };
}

test('equal sides give a report with the same counts and digests, and nothing is written', async (t) => {
  const { scene, verified } = await aShop(t);
  scene.old.commit(TOPIC, GROUP, 0, 2);
  await scene.imported('--from', 'earliest');
  await scene.here.send({ messageId: 'first stored here' });
  const { appliedIndex } = scene.here.replica.state;
  const { flat } = await scene.ends(0, ...VERIFY);
  match(flat, /payments\/0 of old-a 0 5 5 (\w{12}) \1 .*billing payments same position/);
  match(flat, /UTC RocketMQ namesrv:9876 mq-raft broker-a of cluster \S+ queue/);
  match(flat, /verdict equal: 5 messages in 2 queues $/);
  const { kind, verdict, queues } = await verified(0);
  deepEqual([kind, verdict, queues[0].here], ['importVerification', 'equal', queues[0].there]);
  equal(scene.here.replica.state.appliedIndex, appliedIndex);
});

test('any messages that an import leaves out are listed, although its progress has passed them', (t) =>
  fc.assert(
    fc.asyncProperty(fc.uniqueArray(fc.nat(7), { minLength: 1 }), async (left) => {
      const { scene, ids, messages, verified } = await aShop(t, 8);
      await scene.here.call({ kind: 'topicPut', topic: TOPIC, queueCount: 2 });
      const records = Buffer.concat(
        messages.filter((_, at) => !left.includes(at)).map(encodePlacedRecord),
      );
      const place = { topic: TOPIC, queueId: 0, source: 'old-a', sourceQueueId: 0 };
      await scene.here.call({
        kind: 'importMessages',
        ...place,
        expected: 0,
        sourceNext: 8,
        records,
      });
      await scene.imported();
      const { verdict, findings, queues } = await verified(8);
      const listed = findings.map(({ fault, messageId }: Record<string, string>) => [
        fault,
        messageId,
      ]);
      deepEqual(
        [verdict, listed],
        ['different', left.toSorted().map((at) => ['missing', ids[at]])],
      );
      notEqual(queues[0].here.digest, queues[0].there.digest);
    }),
    { numRuns: extent(8, 60) },
  ));

test('another body, and a message that was imported twice, are differences', async (t) => {
  const { scene, messages } = await aShop(t);
  await scene.imported();
  const records = encodePlacedRecord(messages[1]!); // there are five
  const place = { topic: TOPIC, queueId: 0, source: 'old-a', sourceQueueId: 0 };
  await scene.here.call({ kind: 'importMessages', ...place, expected: 5, sourceNext: 5, records });
  messages[3] = { ...messages[3]!, body: Buffer.from('pay 500') }; // there are five
  const { flat } = await scene.ends(8, ...VERIFY);
  match(
    flat,
    /changed payments\/0 of old-a at 3, id payments-0-3: body surplus payments\/0 of old-a at 1/,
  );
  match(flat, /DIFFERENT: 1 with other contents, 1 twice/);
});

test('a new topic and the end of a queue are still to come, and a running import gets a moment', async (t) => {
  const { scene, verified } = await aShop(t);
  await scene.imported();
  scene.old.send(TOPIC, 0);
  scene.old.addTopic('clicks', 1);
  scene.old.send('clicks', 0);
  match((await scene.ends(8, ...VERIFY)).flat, /verdict INCOMPLETE: 2 still to come/);
  const running = scene.start(['import', THERE]);
  equal((await verified(0)).verdict, 'equal');
  running.terminal.interruptNow();
});

test('what either side has removed, and topics that are left out, are named and never called equal', async (t) => {
  const { scene } = await aShop(t);
  scene.old.addTopic('clicks', 1);
  await scene.imported();
  match((await scene.ends(0, ...VERIFY, '--topic', TOPIC)).flat, /not read the topics clicks/);
  await scene.ends(3, ...VERIFY, '--topic', 'nothing');
  scene.old.mins.set(`${TOPIC}/0`, 1);
  await scene.here.ack(...(await scene.here.receive()).map(({ handle }) => handle));
  const { physicalOffset = 0 } = scene.here.replica.state.queueUnit(TOPIC, 0, QueueOffset(3)) ?? {};
  const beforeOffset = PhysicalOffset(physicalOffset);
  await scene.here.call({ kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false });
  const { flat } = await scene.ends(0, ...VERIFY);
  match(flat, /1 message that RocketMQ has removed not read 2 messages that retention/);
  match(flat, /has consumed 4 messages more here.*no difference in the 2 messages that both/);
  doesNotMatch(flat, /equal/);
});

test('a group that has passed messages here without consuming them fails the proof', async (t) => {
  const { scene, verified } = await aShop(t);
  scene.old.commit(TOPIC, GROUP, 0, 2);
  await scene.imported('--from', 'earliest');
  const resetTo = (offset: number) => {
    const to = { kind: 'offset', offset: QueueOffset(offset) } as const;
    const reset = { group: GROUP, topic: TOPIC, queueId: 0, to, dryRun: false };
    return scene.here.call({ kind: 'resetOffset', ...reset });
  };
  const position = { group: GROUP, topic: TOPIC };
  await resetTo(1);
  deepEqual((await verified(0)).positions, [{ ...position, standing: 'behind', count: '1' }]);
  await resetTo(4);
  deepEqual((await verified(8)).positions, [{ ...position, standing: 'skips', count: '2' }]);
  await resetTo(2);
  scene.old.commit(TOPIC, 'audit', 0, 2);
  match((await scene.ends(8, ...VERIFY)).flat, /audit payments has no position here/);
});

test('a broker that the name servers have dropped makes the result incomplete', async (t) => {
  const { scene } = await aShop(t, 1, ['old-a', 'old-b']);
  scene.broker('old-b').send(TOPIC, 0);
  await scene.imported();
  scene.broker('old-b').isDown = true;
  match((await scene.ends(8, ...VERIFY)).flat, /payments\/0 of old-b, on a broker .*INCOMPLETE/);
  await scene.ends(2, ...VERIFY, '--once');
});
