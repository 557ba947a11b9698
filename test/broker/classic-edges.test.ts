/** Edge cases of the classic protocol that real clients and tools cannot provoke on demand. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { PhysicalOffset } from '../../src/base/units.ts';
import { decodeMessageRecord } from '../../src/protocol/message/message-record.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { GROUP, outgoing, TOPIC } from './broker-fixture.ts';
import { numberIn, openClassic } from './classic-client.ts';

const CONSUMER = { consumerGroup: GROUP, clientId: 'one' };
const SEND = { a: 'producers', b: TOPIC, e: 0, f: 0, g: 1_600_000_000_000 };
const PULL = {
  consumerGroup: GROUP,
  topic: TOPIC,
  queueId: 0,
  queueOffset: 0,
  maxMsgNums: 32,
  sysFlag: 4,
};

async function start(t: TestContext) {
  const fixture = await openClassic(t);
  const [tool, consumer] = [await fixture.connect(), await fixture.connect()];
  const heartbeat = { clientID: 'one', consumerDataSet: [{ groupName: GROUP }] };
  await consumer.ask(REQUEST.heartbeat, {}, JSON.stringify(heartbeat));
  return { ...fixture, tool, consumer };
}

test('a request is relayed to a consumer, which may answer, stay silent or disconnect', async (t) => {
  const { clock, consumer, tool } = await start(t);
  const code = REQUEST.getConsumerRunningInfo;
  const silent = tool.ask(code, CONSUMER);
  const late = await consumer.askedFor(code);
  await clock.advanceSettling(10_000);
  equal((await silent).code, CODE.consumerTimeout);

  const answered = tool.ask(code, CONSUMER);
  const request = await consumer.askedFor(code);
  consumer.respond(late, CODE.success, 'too late');
  consumer.respond(request, CODE.success, '{{"queueId":0}:1}');
  equal(Buffer.from((await answered).body).toString(), '{{"queueId":0}:1}');

  match(
    (await tool.ask(code, { ...CONSUMER, consumerGroup: 'other' })).remark ?? '',
    /not connected/,
  );
  const cut = tool.ask(code, CONSUMER);
  await consumer.askedFor(code);
  consumer.close();
  match((await cut).remark ?? '', /has disconnected/);
});

test('a stored message is handed to one consumer directly', async (t) => {
  const { consumer, tool } = await start(t);
  const msgId = (await tool.ask(REQUEST.sendMessageV2, SEND, 'hello')).fields.get('msgId') ?? '';
  const answered = tool.ask(REQUEST.consumeDirectly, { ...CONSUMER, msgId });
  const request = await consumer.askedFor(REQUEST.consumeDirectly);
  equal(Buffer.from(decodeMessageRecord(request.body).body).toString(), 'hello');
  consumer.respond(request, CODE.success, '{}');
  equal((await answered).code, CODE.success);
  for (const wrong of ['', 'order-1', 'F'.repeat(32)]) {
    equal(
      (await tool.ask(REQUEST.consumeDirectly, { ...CONSUMER, msgId: wrong })).code,
      CODE.invalidParameter,
    );
  }
});

test('browsing a queue leaves no consumer group behind', async (t) => {
  const { serve, tool } = await start(t);
  await tool.ask(REQUEST.sendMessageV2, SEND, 'hello');
  const pull = { ...PULL, consumerGroup: 'TOOLS_CONSUMER' };
  equal((await tool.ask(REQUEST.pullMessage, pull)).code, CODE.success);
  deepEqual((await serve({ kind: 'groupsOfTopic', topic: TOPIC }, 'groupsOfTopic')).groups, []);
});

test('a delayed message is recalled by the handle of its send', async (t) => {
  const { clock, receive, tool } = await start(t);
  const delayed = (id: string) =>
    tool.ask(
      REQUEST.sendMessageV2,
      { ...SEND, i: `UNIQ_KEY\x01${id}\x02TIMER_DELAY_SEC\x015` },
      id,
    );
  const recallHandle = (await delayed('recalled')).fields.get('recallHandle') ?? '';
  await delayed('kept');
  const recall = (handle: string) =>
    tool.ask(REQUEST.recallMessage, { topic: TOPIC, recallHandle: handle });
  equal((await recall('nonsense')).code, CODE.invalidParameter);
  equal((await recall(recallHandle)).fields.get('msgId'), 'recalled');
  await clock.advanceSettling(6_000);
  deepEqual(
    (await receive()).map(({ messageId }) => messageId),
    ['kept'],
  );
});

test('a retry policy that a group cannot have is refused', async (t) => {
  const { tool } = await start(t);
  for (const groupRetryPolicy of [
    { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [1_000, 'soon'] } },
    { type: 'EXPONENTIAL', exponentialRetryPolicy: { initial: 1_000, max: 9_000, multiplier: 3 } },
    { type: 'EXPONENTIAL', exponentialRetryPolicy: { initial: -1, max: 9_000, multiplier: 2 } },
  ]) {
    const body = JSON.stringify({ groupName: GROUP, groupRetryPolicy });
    match((await tool.ask(REQUEST.putGroup, {}, body)).remark ?? '', /must be EXPONENTIAL/);
  }
});

test('each response has the header form of its request', async (t) => {
  const { tool } = await start(t);
  for (const form of ['binary', 'json', 'binary'] as const) {
    tool.form = form;
    const response = await tool.ask(REQUEST.sendMessageV2, SEND, 'hello');
    deepEqual([response.code, response.form, response.version], [CODE.success, form, 479]);
  }
});

test('a held pull ends when its own tag comes, and the next passes over the others', async (t) => {
  const { clock, consumer, serve, tool } = await start(t);
  const send = (tag: string) =>
    tool.ask(REQUEST.sendMessageV2, { ...SEND, i: `TAGS\x01${tag}` }, tag);
  await send('other');
  const hold = { sysFlag: 6, suspendTimeoutMillis: 15_000, subscription: 'wanted' };
  const first = await consumer.ask(REQUEST.pullMessage, { ...PULL, ...hold });
  equal(numberIn(first, 'nextBeginOffset'), 0);
  let isAnswered = false;
  const held = consumer.ask(REQUEST.pullMessage, { ...PULL, ...hold }).finally(() => {
    isAnswered = true;
  });
  // In one entry: the port would admit so many sends in several steps.
  const messages = Array.from({ length: 1_000 }, () => outgoing({ tag: 'other' }));
  await serve({ kind: 'send', messages, queueId: 0 }, 'sent');
  await send('wanted');
  while (!isAnswered) await clock.advanceSettling(0);
  const queueOffset = numberIn(await held, 'nextBeginOffset');
  const next = await consumer.ask(REQUEST.pullMessage, { ...PULL, ...hold, queueOffset });
  equal(decodeMessageRecord(next.body).queueOffset, 1_001);
});

test('after the head of a queue is deleted, pulls move on and new groups have no default offset', async (t) => {
  const { consumer, serve, tool } = await start(t);
  await tool.ask(REQUEST.sendMessageV2, SEND, 'old');
  const msgId = (await tool.ask(REQUEST.sendMessageV2, SEND, 'new')).fields.get('msgId') ?? '';
  const beforeOffset = PhysicalOffset(Number.parseInt(msgId.slice(16), 16));
  await serve(
    { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false },
    'topicPurged',
  );
  equal((await consumer.ask(REQUEST.queryConsumerOffset, PULL)).code, CODE.queryNotFound);
  const moved = await consumer.ask(REQUEST.pullMessage, PULL);
  deepEqual([moved.code, numberIn(moved, 'nextBeginOffset')], [CODE.pullOffsetMoved, 1]);
});

test('broadcasting consumers are not told about each other', async (t) => {
  const { clock, connect } = await start(t);
  const [one, two] = [await connect(), await connect()];
  const consumerDataSet = [{ groupName: 'everyone', messageModel: 0 }];
  for (const [clientID, client] of Object.entries({ one, two })) {
    await client.ask(REQUEST.heartbeat, {}, JSON.stringify({ clientID, consumerDataSet }));
  }
  await clock.advanceSettling(20_000);
  await one.ask(REQUEST.checkClientConfig);
  deepEqual(one.asked, []);
});

test('the check before the start of a consumer refuses a filter that no pull could use', async (t) => {
  const { consumer } = await start(t);
  const check = (expressionType: string, subString: string) => {
    const asked = { group: GROUP, subscriptionData: { topic: TOPIC, expressionType, subString } };
    return consumer.ask(REQUEST.checkClientConfig, {}, JSON.stringify(asked));
  };
  equal((await check('SQL92', 'amount > 5')).code, CODE.success);
  equal((await check('TAG', 'amount > > 5')).code, CODE.success);
  equal((await check('SQL92', 'amount > > 5')).code, CODE.subscriptionParseFailed);
  const unknown = await check('XPATH', '/a');
  equal(unknown.code, CODE.subscriptionParseFailed);
  match(unknown.remark ?? '', /TAG and SQL92/);
});
