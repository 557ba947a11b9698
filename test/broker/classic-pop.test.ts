/** POP as clients of RocketMQ 4 and 5 ask for it at the classic port, request by request. */

import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { viewOf } from '../../src/base/bytes.ts';
import { QueueOffset } from '../../src/base/units.ts';
import { handleOfAttempt } from '../../src/broker/common/receipt-handle.ts';
import {
  decodeMessageRecord,
  type StoredMessage,
} from '../../src/protocol/message/message-record.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../src/protocol/remoting/frame.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { type ClassicClient, numberIn, openClassic, openClassicAt } from './classic-client.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { deliverOld } from './old-records.ts';
import { PullingMember } from './pulling-member.ts';

const INVISIBLE_MS = 30_000;
const names = { consumerGroup: GROUP, topic: TOPIC };

async function start(t: TestContext, options: Parameters<typeof openClassic>[1] = {}) {
  const fixture = await openClassic(t, options);
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  return { ...fixture, client: await fixture.connect() };
}

function pop(client: ClassicClient, more = {}): Promise<Frame> {
  const limits = { queueId: -1, maxMsgNums: 32, invisibleTime: INVISIBLE_MS, pollTime: 0 };
  const asked = { bornTime: 0, initMode: 1, exp: '*', expType: 'TAG', order: false };
  return client.ask(REQUEST.popMessage, { ...names, ...limits, ...asked, ...more });
}

function messagesIn({ body }: Frame): readonly StoredMessage[] {
  const messages: StoredMessage[] = [];
  for (let at = 0; at < body.length; at += viewOf(body).getUint32(at)) {
    messages.push(decodeMessageRecord(body, at));
  }
  return messages;
}

/** As the client makes it from a message. */
function named({ properties, queueId, queueOffset }: StoredMessage) {
  const extraInfo = properties.get('POP_CK') ?? '';
  const [, , , , , broker, queue, offset] = extraInfo.split(' ');
  deepEqual([broker, queue, offset], ['broker-a', String(queueId), String(queueOffset)]);
  return { ...names, queueId, offset: queueOffset, extraInfo };
}

const timesIn = (frame: Frame) => messagesIn(frame).map(({ reconsumeTimes }) => reconsumeTimes);

test('a popped message is hidden until it is acknowledged, or its time is over', async (t) => {
  const { client, clock, receive, send } = await start(t);
  equal((await pop(client)).code, CODE.popNotFound);
  await send({ messageId: 'a', body: gzipSync('zipped'), bodyEncoding: 'gzip', tag: 'x' });
  const first = await pop(client);
  const [message] = messagesIn(first);
  equal(Buffer.from(message!.body).toString(), 'zipped');
  deepEqual([message!.properties.get('UNIQ_KEY'), message!.properties.get('TAGS')], ['a', 'x']);
  equal(first.fields.get('startOffsetInfo'), `0 ${message!.queueId} 0`);
  equal(first.fields.get('msgOffsetInfo'), `0 ${message!.queueId} 0`);
  // Members of both ports share the messages.
  deepEqual([(await pop(client)).code, await receive()], [CODE.popNotFound, []]);
  await clock.advanceSettling(INVISIBLE_MS);
  const again = await pop(client);
  deepEqual(timesIn(again), [1]);
  equal((await client.ask(REQUEST.ackMessage, named(message!))).code, CODE.noMessage);
  const [latest] = messagesIn(again);
  equal((await client.ask(REQUEST.ackMessage, named(latest!))).code, CODE.success);
  await clock.advanceSettling(INVISIBLE_MS);
  equal((await pop(client)).code, CODE.popNotFound);
});

test('the messages of a client whose connection has closed use no attempt', async (t) => {
  const { client, clock, connect, send } = await start(t);
  await send({ messageId: 'a' }, { messageId: 'b' });
  const short = { invisibleTime: 5_000 };
  deepEqual(timesIn(await pop(client, short)), [0, 0]);
  await client.hangUp();
  await clock.advanceSettling(short.invisibleTime);
  deepEqual(timesIn(await pop(await connect(), short)), [0, 0]);
});

test('a closed connection also spares the messages of another broker group', async (t) => {
  const { a, carryOut, create, run, send } = await aCluster(t);
  await create(1);
  equal(await carryOut(moveTo('broker-b')), null);
  for (const messageId of ['a', 'b']) await send(a, { messageId });
  const connect = await openClassicAt(t, a);
  const short = { invisibleTime: 5_000 };
  for (const client of [await connect(), await connect()]) {
    deepEqual(timesIn(await pop(client, short)), [0, 0]);
    await client.hangUp();
    await run(short.invisibleTime);
  }
});

test('the handle of a deleted topic does nothing to the next topic of that name', async (t) => {
  const { client, clock, send, serve } = await start(t);
  const popOnly = async (messageId: string) => {
    await serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
    await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
    await send({ messageId });
    return named(messagesIn(await pop(client))[0]!);
  };
  const [old, current] = [await popOnly('old'), await popOnly('new')];
  equal(old.offset, current.offset);
  equal((await client.ask(REQUEST.ackMessage, old)).code, CODE.noMessage);
  await client.ask(REQUEST.changeInvisibleTime, { ...old, invisibleTime: 2 * INVISIBLE_MS });
  await clock.advanceSettling(INVISIBLE_MS);
  deepEqual(timesIn(await pop(client)), [1]);
});

type Scene = Awaited<ReturnType<typeof start>>;

/** Each gives the message to the group anew, as a first attempt. */
const REOPENINGS: Readonly<Record<string, (scene: Scene) => Promise<unknown>>> = {
  'a reset': ({ serve }) => {
    const where = { group: GROUP, topic: TOPIC, queueId: null, dryRun: false };
    return serve({ kind: 'resetOffset', ...where, to: { kind: 'earliest' } }, 'offsetReset');
  },
  'a replay': async (scene) => {
    const { client, clock, serve } = scene;
    await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 1 }, 'groupPut');
    await clock.advanceSettling(INVISIBLE_MS);
    equal((await pop(client)).code, CODE.popNotFound);
    await clock.advanceSettling(100);
    await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 2 }, 'groupPut');
    deepEqual(await new PullingMember(scene).replay(0), ['replayed']);
  },
  'the deletion of its group': async ({ clock, serve }) => {
    await clock.advanceSettling(INVISIBLE_MS - 1);
    const deletion = { group: GROUP, withOffsets: true, withTopics: false };
    await serve({ kind: 'groupDelete', ...deletion }, 'groupDeleted');
  },
};

for (const [name, reopen] of Object.entries(REOPENINGS)) {
  for (const port of ['classic', 'grpc']) {
    test(`a handle from before ${name} does nothing to the ${port} delivery after it`, async (t) => {
      const scene = await start(t);
      const { client, clock, receive, replica, send } = scene;
      await send({ messageId: 'a' });
      const old = named(messagesIn(await pop(client))[0]!);
      await reopen(scene);
      const attempts =
        port === 'classic'
          ? timesIn(await pop(client)).map((times) => times + 1)
          : (await receive({ invisibleMs: INVISIBLE_MS })).map(({ attempt }) => attempt);
      deepEqual(attempts, [1]);
      replica.loseLeadership(null);
      replica.lead();
      equal((await client.ask(REQUEST.ackMessage, old)).code, CODE.noMessage);
      await client.ask(REQUEST.changeInvisibleTime, { ...old, invisibleTime: 2 * INVISIBLE_MS });
      await clock.advanceSettling(INVISIBLE_MS);
      await scene.serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
      deepEqual(timesIn(await pop(client)), [1]);
    });
  }
}

test('the classic handle of a delivery from before the migration is refused, and the message comes again', async (t) => {
  const { ack, client, clock, replica, send } = await start(t, { featureLevel: 3 });
  await send({ messageId: 'a' });
  await deliverOld({ clock, replica }, 1, INVISIBLE_MS);
  await replica.raiseLevel();
  const place = { group: GROUP, topic: TOPIC, queueId: 0, queueOffset: QueueOffset(0) };
  deepEqual(await ack(handleOfAttempt(place, 1)), ['staleHandle']);
  await clock.advanceSettling(INVISIBLE_MS);
  const again = named(messagesIn(await pop(client))[0]!);
  equal((await client.ask(REQUEST.ackMessage, again)).code, CODE.success);
});

test('a member moves the end of its time, and the name that it makes then is good', async (t) => {
  const { client, clock, replica, send } = await start(t);
  await send({ messageId: 'a' });
  const [message] = messagesIn(await pop(client));
  const change = { ...named(message!), invisibleTime: 60_000 };
  const changed = await client.ask(REQUEST.changeInvisibleTime, change);
  equal(numberIn(changed, 'invisibleTime'), 60_000);
  replica.loseLeadership(null);
  replica.lead();
  await clock.advanceSettling(59_000);
  equal((await pop(client)).code, CODE.popNotFound);
  const { extraInfo, ...place } = named(message!);
  const words = ['popTime', 'invisibleTime', 'reviveQid'].map((name) => numberIn(changed, name));
  const made = [place.offset, ...words, 0, 'broker-a', place.queueId, place.offset].join(' ');
  equal((await client.ask(REQUEST.ackMessage, { ...place, extraInfo: made })).code, CODE.success);
  await clock.advanceSettling(2_000);
  equal((await pop(client)).code, CODE.popNotFound);
});

test('several are acknowledged as a set of offsets', async (t) => {
  const { client, clock, send } = await start(t);
  for (let i = 0; i < 24; i++) await send({ messageId: `m${i}` });
  const popped = messagesIn(await pop(client)).filter(({ queueId }) => queueId === 0);
  const last = popped.at(-1)!.queueOffset;
  // All but the first.
  const bits = Buffer.alloc(Math.floor(last / 8) + 1);
  for (let at = 1; at <= last; at++) bits[at >> 3]! |= 1 << (at & 7);
  const rq = Number(named(popped[0]!).extraInfo.split(' ')[3]);
  const row = { c: GROUP, t: TOPIC, r: '0', so: 0, q: 0, rq, pt: 0, it: INVISIBLE_MS };
  const body = JSON.stringify({
    brokerName: 'broker-a',
    acks: [{ ...row, b: bits.toString('base64') }],
  });
  equal((await client.ask(REQUEST.batchAckMessage, {}, body)).code, CODE.success);
  await clock.advanceSettling(INVISIBLE_MS);
  const left = messagesIn(await pop(client)).filter(({ queueId }) => queueId === 0);
  deepEqual(
    left.map(({ queueOffset }) => queueOffset),
    [0],
  );
});

test('a group gets a topic by POP when it is set so, and its retry topic never', async (t) => {
  const { client, send } = await start(t);
  await send({ messageId: 'a' });
  const set = (mode: string, topic = TOPIC) => {
    const body = { consumerGroup: GROUP, topic, mode, popShareQueueNum: 0 };
    return client.ask(REQUEST.setRequestMode, {}, JSON.stringify(body));
  };
  const assigned = async () => {
    const asked = { clientId: 'one', strategyName: 'AVG', messageModel: 'CLUSTERING' };
    const body = JSON.stringify({ ...asked, consumerGroup: GROUP, topic: TOPIC });
    const answer = await client.ask(REQUEST.queryAssignment, {}, body);
    const { messageQueueAssignments: rows } = JSON.parse(Buffer.from(answer.body).toString());
    return rows.map((row: { mode: string; messageQueue: { queueId: number } }) => [
      row.mode,
      row.messageQueue.queueId,
    ]);
  };
  const group = { groupName: GROUP, messageModel: 'CLUSTERING', subscriptionDataSet: [] };
  const heartbeat = { clientID: 'one', consumerDataSet: [group], producerDataSet: [] };
  await client.ask(REQUEST.heartbeat, {}, JSON.stringify(heartbeat));
  const pulled = [
    ['PULL', 0],
    ['PULL', 1],
  ];
  deepEqual(await assigned(), pulled);
  equal((await set('POP')).code, CODE.success);
  deepEqual(await assigned(), [['POP', -1]]);
  equal((await set('PULL')).code, CODE.success);
  deepEqual(await assigned(), pulled);
  equal((await set('PUSH')).code, CODE.invalidParameter);
  equal((await set('POP', 'nowhere')).code, CODE.topicNotExist);
  equal((await set('POP', `%RETRY%${GROUP}`)).code, CODE.noPermission);
});

test('the queues of all broker groups are divided, or popped', async (t) => {
  const described = { topic: TOPIC, queueCount: 3, permission: 6, messageTypes: [1] };
  const more = { createdAtMs: 0, minRetentionMs: 0, queues: [] };
  const other = { group: 'broker-b', topic: { ...described, ...more }, nodes: [], hasLeader: true };
  const without = { ...other, group: 'broker-c', topic: null };
  const fixture = await openClassic(t, { elsewhere: [without, other] });
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  const client = await fixture.connect();
  const assigned = async (messageModel: string) => {
    const asked = { clientId: 'one', messageModel, consumerGroup: GROUP, topic: TOPIC };
    const answer = await client.ask(REQUEST.queryAssignment, {}, JSON.stringify(asked));
    const { messageQueueAssignments: rows } = JSON.parse(Buffer.from(answer.body).toString());
    return rows.map(
      ({ messageQueue }: { messageQueue: { brokerName: string; queueId: number } }) =>
        `${messageQueue.brokerName}/${messageQueue.queueId}`,
    );
  };
  const all = ['broker-a/0', 'broker-a/1', 'broker-b/0', 'broker-b/1', 'broker-b/2'];
  deepEqual(await assigned('BROADCASTING'), all);
  const group = { groupName: GROUP, messageModel: 'CLUSTERING', subscriptionDataSet: [] };
  const heartbeat = { clientID: 'one', consumerDataSet: [group], producerDataSet: [] };
  await client.ask(REQUEST.heartbeat, {}, JSON.stringify(heartbeat));
  deepEqual(await assigned('CLUSTERING'), all);
  const popping = { consumerGroup: GROUP, topic: TOPIC, mode: 'POP', popShareQueueNum: 0 };
  await client.ask(REQUEST.setRequestMode, {}, JSON.stringify(popping));
  deepEqual(await assigned('CLUSTERING'), ['broker-a/-1', 'broker-b/-1']);
});

test('who waits for messages of others hears of them; what cannot be is refused', async (t) => {
  const { client, clock, send } = await start(t);
  const ask = (pollTime: number) => {
    return client.ask(REQUEST.notification, { ...names, queueId: -1, pollTime, bornTime: 0 });
  };
  equal((await ask(0)).fields.get('hasMsg'), 'false');
  let answer: Frame | null = null;
  void ask(10_000).then((frame) => {
    answer = frame;
  });
  await send({ messageId: 'a' });
  while (answer === null) await clock.advanceSettling(500);
  equal((answer as Frame).fields.get('hasMsg'), 'true');
  const popped = await pop(client, { invisibleTime: 10_000 });
  equal(popped.code, CODE.success);
  equal((await ask(0)).fields.get('hasMsg'), 'false', 'somebody has it');
  await clock.advanceSettling(11_000);
  equal((await ask(0)).fields.get('hasMsg'), 'true', 'he has not acknowledged it');
  equal((await pop(client, { maxMsgNums: 33 })).code, CODE.invalidParameter);
  const none = { ...names, queueId: 0, offset: 0, extraInfo: 'x' };
  equal((await client.ask(REQUEST.ackMessage, none)).code, CODE.invalidParameter);
});

test('ordered POP gives the next message of a queue only after the acknowledgement, under any leader', async (t) => {
  const { client, clock, replica, send } = await start(t);
  for (let i = 0; i < 6; i++) await send({ messageId: `m${i}` });
  const popped = async (pollTime = 0) => messagesIn(await pop(client, { order: true, pollTime }));
  const places = (messages: readonly StoredMessage[]) =>
    messages.map(({ queueId, queueOffset }) => `${queueId}@${queueOffset}`).sort();
  const racing = (await Promise.all([popped(), popped()])).flat();
  deepEqual(places(racing), ['0@0', '1@0']);
  replica.loseLeadership(null);
  replica.lead();
  deepEqual(await popped(), []);
  const waiting = popped(10_000);
  deepEqual(await popped(), []);
  await client.ask(REQUEST.ackMessage, named(racing.find(({ queueId }) => queueId === 0)!));
  deepEqual(places(await waiting), ['0@1']);
  await clock.advanceSettling(INVISIBLE_MS);
  deepEqual(places(await popped()), ['0@1', '1@0'], 'expired deliveries come before new messages');
});
