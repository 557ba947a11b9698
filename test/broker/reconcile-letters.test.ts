/** `site reconcile --resend` restores each retry and dead letter once, wherever its other records are. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { PhysicalOffset } from '../../src/base/units.ts';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { messageIdOf } from '../../src/protocol/message/message-record.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { diskOf, failOver, keptCountOf, openMainSite, reconcile } from './lost-site.ts';
import { aCluster } from './move-scene.ts';
import { storedAt } from './moved-scene.ts';
import { PullingMember, RETRY_MS } from './pulling-member.ts';
import { backUp, finishAll, restore } from './restore-scene.ts';

for (const lost of ['sender', 'receiver']) {
  test(`a dead letter that was passed on without an answer is stored once after a failover of its ${lost}`, async (t) => {
    const scene = await aCluster(t);
    const { a, ask, b, create, groups, run, send } = scene;
    await create(1, false);
    await ask({ kind: 'groupChange', group: GROUP, mayCreate: true, deadLetterTopic: 'graves' });
    await groups.createFixed([b], 'graves');
    await send(a, { messageId: 'dead' });
    const doomed = lost === 'sender' ? a : b;
    const kept = backUp(doomed);
    const { intercept } = groups;
    groups.intercept = async ({ request }, pass) => {
      const answer = await pass();
      if (request.kind === 'outboundPass') throw new BrokerError('timeout', 'The answer is lost.');
      return answer;
    };
    const { handle, messageId } = (await a.receive())[0]!;
    await a.call({ kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId });
    await run();
    await new PullingMember(a).take(TOPIC);
    const disk = diskOf(doomed);
    const survivor = await restore(t, groups, doomed.groupId, kept, 1);
    groups.intercept = intercept;
    await finishAll(scene, [survivor]);
    deepEqual((await reconcile(survivor, [disk], '--resend')).states, ['dead present']);
    await run();
    deepEqual((await storedAt(groups.named('broker-b'), 0, 'graves')).length, 1);
  });
}

/** A retry and a dead letter are lost, restored, and lost again. */
async function loseTwice() {
  const first = await openMainSite();
  await first.send({ messageId: 'retried' }, { messageId: 'dead' });
  await first.serve({ kind: 'groupChange', group: GROUP, mayCreate: true }, 'groupChanged');
  const firstCount = keptCountOf(first);
  const member = new PullingMember(first);
  const [retried, dead] = [...(await member.take(TOPIC, 0)), ...(await member.take(TOPIC, 1))];
  await member.fail(retried!);
  await member.fail(dead!, { isGivenUp: true });
  const second = await failOver(first, firstCount);
  const secondCount = keptCountOf(second);
  await reconcile(second, [diskOf(first)], '--resend');
  const third = await failOver(second, secondCount);
  const { states } = await reconcile(third, [diskOf(second)], '--resend');
  deepEqual(states, ['retried resent', 'dead resent']);
  const resendFirst = async () => (await reconcile(third, [diskOf(first)], '--resend')).states;
  return { third, resendFirst };
}

test('what was restored and lost again comes back from the second site alone, and once', async () => {
  const { resendFirst } = await loseTwice();
  deepEqual(await resendFirst(), ['retried present', 'dead present']);
});

test('a dead letter that was replayed stands for no other: its message may have died alike again', async () => {
  const { resendFirst, third } = await loseTwice();
  const member = new PullingMember(third);
  await member.take(TOPIC);
  deepEqual(await member.replay(...(await member.letters()).map((each) => each.letterOffset)), [
    'replayed',
  ]);
  deepEqual(await resendFirst(), ['retried present', 'dead resent']);
});

test('a retry that another broker group had handed over in 0.5.0 to POP consumers is restored, once', async () => {
  const main = await openMainSite();
  await main.send({ messageId: 'retried' });
  const handles = (await main.receive()).map(({ handle }) => handle);
  await main.serve({ kind: 'ack', group: GROUP, topic: TOPIC, handles }, 'acked');
  const original = await new PullingMember(main, 'audit').takeOne(TOPIC);
  const keptCount = keptCountOf(main);
  const { physicalOffset, queueId, queueOffset } = original;
  const place = { group: GROUP, topic: TOPIC, physicalOffset, queueId, queueOffset };
  const note = {
    deadLetterTopic: '',
    letterQueueId: 0,
    letterOffset: queueOffset,
    atMs: 0,
    runId: 'retry',
  };
  const records = encodeCommandRecord({ kind: 'redeliver', ...note, ...place, attempts: 2 });
  await main.replica.propose({ records, messageRecordAt: [] });
  await main.send({ topic: 'other', messageId: 'later' });
  const survivor = await failOver(main, keptCount);
  await survivor.serve({ kind: 'topicPut', topic: 'other', queueCount: 1 }, 'topicPut');
  deepEqual(await survivor.receive(), []);
  for (const state of ['resent', 'resentBefore']) {
    const { states } = await reconcile(survivor, [diskOf(main)], '--resend', '--into-new-topics');
    deepEqual(states, [`retried ${state}`, `later ${state}`]);
  }
  await survivor.clock.advanceSettling(1_000);
  const again = await survivor.receive();
  deepEqual(
    again.map(({ messageId }) => messageId),
    ['retried'],
  );
});

/** A consumer group begins in the lost part and fails the first message. Going back to it cannot replace its retry. */
async function loseFirstRetry() {
  const main = await openMainSite();
  await main.serve({ kind: 'groupChange', group: GROUP, mayCreate: true }, 'groupChanged');
  await main.send({ messageId: 'retried' });
  const keptCount = keptCountOf(main);
  const member = new PullingMember(main);
  await member.fail(await member.takeOne(TOPIC));
  const survivor = await failOver(main, keptCount);
  const takeRetries = async () => {
    deepEqual((await reconcile(survivor, [diskOf(main)], '--resend')).states, ['retried resent']);
    await survivor.clock.advanceSettling(RETRY_MS);
    return (await new PullingMember(survivor).take(member.retryTopic)).map(messageIdOf);
  };
  return { survivor, takeRetries };
}

test('a retry is restored after the survivors, who did not know its consumer, have removed the original', async () => {
  const { survivor, takeRetries } = await loseFirstRetry();
  const purge = { topic: TOPIC, beforeOffset: PhysicalOffset(2 ** 50), withDelayed: false };
  await survivor.serve({ kind: 'topicPurge', ...purge }, 'topicPurged');
  deepEqual(await new PullingMember(survivor).take(TOPIC), []);
  deepEqual(await takeRetries(), ['retried']);
});

test('a late reconciliation repeats the failed message, and none that its consumer has finished since', async () => {
  const { survivor, takeRetries } = await loseFirstRetry();
  const member = new PullingMember(survivor);
  await member.save(TOPIC, 1);
  await survivor.send({ messageId: 'since' });
  deepEqual((await member.take(TOPIC)).map(messageIdOf), ['since']);
  deepEqual(await takeRetries(), ['retried']);
  deepEqual(await member.take(TOPIC), []);
});
