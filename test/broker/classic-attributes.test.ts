/** What tools set on topics and groups is applied or refused, never dropped. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { EVERY_TYPE, MESSAGE_TYPES } from '../../src/protocol/message/message-types.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { classicSend } from './both-ports.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';

const QUEUES = { readQueueNums: 1, writeQueueNums: 1, perm: 6 };
const { delay, fifo } = MESSAGE_TYPES;

async function start(t: TestContext, options: Parameters<typeof openClassic>[1] = {}) {
  const fixture = await openClassic(t, options);
  const client = await fixture.connect();
  return {
    ...fixture,
    client,
    putTopic: (attributes: string, more = {}) =>
      client.ask(REQUEST.putTopic, { topic: TOPIC, ...QUEUES, attributes, ...more }),
    putGroup: (config: object) =>
      client.ask(REQUEST.putGroup, {}, JSON.stringify({ groupName: GROUP, ...config })),
    described: async () =>
      (await fixture.serve({ kind: 'topicDescribe', topic: TOPIC }, 'topic')).topic,
  };
}

test('a type binds all but classic producers, whoever has set it', async (t) => {
  const { client, described, putTopic, send, serve } = await start(t);
  const classicCodes = async () => [
    (await classicSend(client, { UNIQ_KEY: crypto.randomUUID() })).code,
    (await classicSend(client, { UNIQ_KEY: crypto.randomUUID(), DELAY: '1' })).code,
  ];
  equal((await putTopic('+message.type=FIFO')).code, CODE.success);
  await putTopic('');
  deepEqual((await described()).messageTypes, [fifo]);
  await rejects(send({}), { code: 'typeNotAccepted' });
  await send({ messageGroup: 'g' });
  deepEqual(await classicCodes(), [CODE.success, CODE.success]);

  const set = {
    kind: 'topicChange',
    topic: TOPIC,
    mayCreate: false,
    messageTypes: [fifo],
  } as const;
  await putTopic('-message.type');
  await serve(set, 'topicChanged');
  await rejects(send({}), { code: 'typeNotAccepted' });
  deepEqual(await classicCodes(), [CODE.success, CODE.success]);

  for (const every of ['+message.type=MIXED', '+message.type=UNSPECIFIED', '-message.type']) {
    await putTopic('+message.type=DELAY');
    await putTopic(every);
    deepEqual((await described()).messageTypes, EVERY_TYPE);
  }
});

test('a list of topics has attributes too', async (t) => {
  const { client, described } = await start(t);
  const attributes = {
    '+message.type': 'DELAY',
    '+lite.topic.expiration': '60',
    '-queue.type': '',
  };
  const topicConfigList = [{ topicName: TOPIC, ...QUEUES, attributes }];
  const answer = await client.ask(REQUEST.putTopics, {}, JSON.stringify({ topicConfigList }));
  equal(answer.code, CODE.success);
  const { messageTypes, liteExpiryMs } = await described();
  deepEqual([messageTypes, liteExpiryMs], [[delay], 3_600_000]);
});

test('what no topic can be here is refused, and makes no topic', async (t) => {
  const { putTopic, replica } = await start(t);
  for (const [attributes, more, cause] of [
    ['+message.type=NORMAL,+cleanup.policy=COMPACTION', {}, /not compacted/],
    ['+queue.type=BatchCQ', {}, /one type of queue/],
    ['+reserve.time=24', {}, /no tiered storage/],
    ['+message.type=ODD', {}, /no such type/],
    ['+lite.topic.expiration=soon', {}, /minutes/],
    ['+constructor=1', {}, /Known are message\.type/],
    ['', { topic: '%LMQ%light' }, /no light message queues/],
    ['', { topicSysFlag: 1 }, /no unit topics/],
  ] as const) {
    match((await putTopic(attributes, more)).remark ?? '', cause);
  }
  deepEqual(replica.state.topics(), []);
  const usual = '+cleanup.policy=DELETE,+queue.type=SimpleCQ,+reserve.time=-1';
  equal((await putTopic(usual)).code, CODE.success);
});

test('attributes of a group are applied or refused', async (t) => {
  const { putGroup, replica, serve } = await start(t);
  match((await putGroup({ retryQueueNums: 0 })).remark ?? '', /cannot drop/);
  match((await putGroup({ attributes: { '+priority.factor': '50' } })).remark ?? '', /highest/);
  match((await putGroup({ attributes: { '+odd': '1' } })).remark ?? '', /Known are/);
  equal(replica.state.group(GROUP), null);
  const attributes = { '+lite.bind.topic': TOPIC, '+lite.sub.model': 'Exclusive' };
  equal((await putGroup({ retryQueueNums: 1, attributes })).code, CODE.success);
  const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  equal(group.isExclusive, true);
});
