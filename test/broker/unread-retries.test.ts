/** Retries and replies reach their consumers and producers in whichever broker group those are. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { GROUP, ids, openBroker, outgoing, receiveRequest, TOPIC } from './broker-fixture.ts';
import { openClassicAt } from './classic-client.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { PullingMember } from './pulling-member.ts';

const STEP_MS = 5_000;
/** Three minutes. */
const STEP_COUNT = 36;

async function openScene(t: TestContext) {
  const scene = await aCluster(t);
  await scene.create(1, false);
  return {
    ...scene,
    /** A gRPC consumer at broker-a, until it gets something. @returns the ids and attempts */
    awaitRetries: async () => {
      for (let step = 0; step < STEP_COUNT; step++) {
        const { messages } = await scene.ask(receiveRequest({}), scene.a);
        const handles = messages.map(({ handle }) => handle);
        if (handles.length > 0) {
          await scene.ask({ kind: 'ack', group: GROUP, topic: TOPIC, handles }, scene.a);
          return messages.map(({ messageId, attempt }) => `${messageId} ${attempt}`);
        }
        await scene.clock.advanceSettling(STEP_MS);
      }
      return [];
    },
  };
}

test('a conversion waits for a retry whose original it would leave behind, and gRPC consumers get it', async (t) => {
  const { a, awaitRetries, b, carryOut, placement, run } = await openScene(t);
  await a.send({ messageId: 'a1' }, { messageId: 'a2' });
  await b.send({ messageId: 'failing' });
  await new PullingMember(a).take(TOPIC);
  const member = new PullingMember(b);
  await member.fail(await member.takeOne(TOPIC));
  const waits = await carryOut(moveTo('broker-a', { makesFixed: true }));
  match(waits ?? '', /^consumer group billing to finish 1 message of payments in broker-b/);
  deepEqual(await awaitRetries(), ['failing 2']);
  await run(6_000);
  equal(placement()?.fixedCount, 1);
  deepEqual(await member.letters(), []);
});

test('a copy that was sent to a broker group which nobody polls comes back', async (t) => {
  const { a, awaitRetries, c, carryOut } = await openScene(t);
  equal(await carryOut(moveTo('broker-a')), null);
  await a.send({ messageId: 'failing' });
  const message = await new PullingMember(a).takeOne(TOPIC);
  const member = new PullingMember(c);
  await c.serve({ kind: 'topicPut', topic: member.retryTopic, queueCount: 1 }, 'topicPut');
  await member.take(member.retryTopic);
  await member.fail(message, { copy: outgoing({ messageId: 'failing' }), retriesMax: 5 });
  deepEqual(await awaitRetries(), ['failing 2']);
  const { group } = await c.serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  deepEqual([group.queues.filter(({ lag }) => lag > 0), await member.letters()], [[], []]);
});

/** One retry waits. Then `act` runs every few seconds for three minutes. @returns the member */
async function withRetry(act: (member: PullingMember) => Promise<unknown>) {
  const fixture = await openBroker();
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await fixture.send({ messageId: 'failing' });
  const member = new PullingMember(fixture);
  await member.fail(await member.takeOne(TOPIC));
  await member.take(member.retryTopic);
  for (let step = 0; step < STEP_COUNT; step++) {
    await fixture.clock.advanceSettling(STEP_MS);
    await act(member);
  }
  return member;
}

test('a retry becomes a dead letter if the members pull only its topic', async () => {
  const letters = await (await withRetry((member) => member.take(TOPIC))).letters();
  deepEqual([ids(letters), letters[0]?.death?.reason], [['failing'], 'unwanted']);
});

test('a retry waits for a group without consumers', async () => {
  const member = await withRetry(async () => undefined);
  deepEqual(await member.letters(), []);
  equal((await member.take(member.retryTopic)).length, 1);
});

test('a retry waits for a member that is too busy to pull it, and still saves its offset', async () => {
  const member = await withRetry(async (busy) => {
    await busy.take(TOPIC);
    await busy.save(busy.retryTopic, 0);
  });
  deepEqual(await member.letters(), []);
});

test('a reply finds its requester in another broker group, also while a third is silent', async (t) => {
  const { a, b, c } = await aCluster(t);
  const [requester, replier] = [
    await (await openClassicAt(t, a))(),
    await (await openClassicAt(t, b))(),
  ];
  await requester.ask(REQUEST.heartbeat, {}, JSON.stringify({ clientID: 'requester' }));
  const reply = async (clientId: string) => {
    const i = `REPLY_TO_CLIENT\x01${clientId}\x02`;
    const fields = { a: 'g', b: 'test_REPLY_TOPIC', e: 0, f: 0, g: 1, i };
    return (await replier.ask(REQUEST.sendReplyV2, fields, 'answer')).code;
  };
  equal(await reply('nobody'), CODE.systemError);
  c.isSilent = true;
  equal(await reply('requester'), CODE.success);
  equal(Buffer.from((await requester.askedFor(REQUEST.pushReply)).body).toString(), 'answer');
  equal(await reply('nobody'), CODE.serviceNotAvailable);
});
