/** What clients of RocketMQ 4 say and hear, request by request, and what members of the other port see of it. */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { deflateSync, gzipSync } from 'node:zlib';
import { viewOf } from '../../src/base/bytes.ts';
import { QueueOffset } from '../../src/base/units.ts';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { freePorts } from '../../src/io/node/ports.ts';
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
import {
  type ClassicClient,
  type ClassicFixture,
  numberIn,
  openClassic,
} from './classic-client.ts';

const SUSPEND = 2;
const SUBSCRIPTION = 4;
const COMPRESSED = 1;

const sendFields = {
  a: 'producers',
  b: TOPIC,
  c: 'TBW102',
  d: 4,
  e: 0,
  f: 0,
  g: 1_600_000_000_000,
};
const queue = { consumerGroup: GROUP, topic: TOPIC, queueId: 0 };

function propertiesText(properties: Readonly<Record<string, string>>): string {
  return Object.entries(properties)
    .map(([name, value]) => `${name}\x01${value}\x02`)
    .join('');
}

async function sent(client: ClassicClient, body: string, properties = {}): Promise<Frame> {
  const i = propertiesText({ UNIQ_KEY: body, ...properties });
  const answer = await client.ask(REQUEST.sendMessageV2, { ...sendFields, i }, body);
  equal(answer.code, CODE.success, answer.remark ?? '');
  return answer;
}

function pull(client: ClassicClient, queueOffset: number, more = {}): Promise<Frame> {
  const limits = { maxMsgNums: 32, sysFlag: SUBSCRIPTION, commitOffset: 0, subVersion: 0 };
  const asked = { suspendTimeoutMillis: 0, subscription: '*', queueOffset };
  return client.ask(REQUEST.pullMessage, { ...queue, ...limits, ...asked, ...more });
}

function messagesIn({ body }: Frame): readonly StoredMessage[] {
  const messages: StoredMessage[] = [];
  for (let at = 0; at < body.length; at += viewOf(body).getUint32(at)) {
    messages.push(decodeMessageRecord(body, at));
  }
  return messages;
}

const bodiesIn = (frame: Frame) =>
  messagesIn(frame).map(({ body }) => Buffer.from(body).toString());

function heartbeat(clientID: string, subString = '*') {
  const subscription = { topic: TOPIC, subString, subVersion: 1, expressionType: 'TAG' };
  const group = { groupName: GROUP, messageModel: 'CLUSTERING' };
  return JSON.stringify({
    clientID,
    consumerDataSet: [{ ...group, subscriptionDataSet: [subscription] }],
    producerDataSet: [{ groupName: 'producers' }],
  });
}

/** Who looks again at once does so with the clock. */
async function inTime<T>(clock: ClassicFixture['clock'], answer: Promise<T>): Promise<T> {
  let isHere = false;
  const noted = answer.finally(() => {
    isHere = true;
  });
  while (!isHere) await clock.advanceSettling(0);
  return noted;
}

async function start(t: TestContext): Promise<ClassicFixture & { client: ClassicClient }> {
  const fixture = await openClassic(t);
  return { ...fixture, client: await fixture.connect() };
}

test('what one port takes the other gives', async (t) => {
  const { client, receive, send } = await start(t);
  await sent(client, 'hello', { TAGS: 'greeting', KEYS: 'k1 k2', WAIT: 'true', colour: 'red' });
  const [message] = await receive({ group: 'others' });
  deepEqual(
    [message?.tag, message?.keys, message?.userProperties, message?.messageId],
    ['greeting', ['k1', 'k2'], { colour: 'red' }, 'hello'],
  );
  await send({ messageId: 'back', tag: 'answer' });
  const queues = await Promise.all(
    Array.from({ length: 8 }, (_, queueId) => pull(client, 0, { queueId })),
  );
  const found = queues.filter(({ code }) => code === CODE.success).flatMap(messagesIn);
  deepEqual(found.map(({ properties }) => properties.get('UNIQ_KEY')).sort(), ['back', 'hello']);
});

test('a second port is the same, and is done without where somebody else has it', async (t) => {
  const [secondPort = 0] = await freePorts('127.0.0.1', 1);
  const first = await openClassic(t, { secondPort });
  await sent(await first.connect(secondPort), 'a');
  const other = await openClassic(t, { secondPort });
  await sent(await other.connect(), 'b');
});

test('the answer to a send names queue, offset and place; a one-way send has none', async (t) => {
  const { client } = await start(t);
  const first = await sent(client, 'a');
  client.tell(REQUEST.sendMessageV2, { ...sendFields, i: '' }, 'b');
  const third = await sent(client, 'c');
  deepEqual([numberIn(first, 'queueOffset'), numberIn(third, 'queueOffset')], [0, 2]);
  equal(first.fields.get('msgId')?.length, 32);
  const answer = await pull(client, 0);
  deepEqual(bodiesIn(answer), ['a', 'b', 'c']);
  const place = `0000${messagesIn(answer)[0]?.physicalOffset.toString(16).toUpperCase()}`;
  equal(first.fields.get('msgId')?.endsWith(place), true);
});

test('a message that is sent again after an OK on a connection that broke is stored again', async (t) => {
  const { client, connect } = await start(t);
  const first = await sent(client, 'a');
  await client.hangUp();
  const other = await connect();
  const again = await sent(other, 'a');
  notEqual(again.fields.get('msgId'), first.fields.get('msgId'));
  deepEqual(bodiesIn(await pull(other, 0)), ['a', 'a']);
});

test('the ends of a queue: nothing new, moved back, passed over', async (t) => {
  const { client } = await start(t);
  for (const body of ['a', 'b', 'c']) await sent(client, body, { TAGS: body });
  const end = await pull(client, 3);
  deepEqual([end.code, numberIn(end, 'nextBeginOffset')], [CODE.pullNotFound, 3]);
  const beyond = await pull(client, 9);
  deepEqual([beyond.code, numberIn(beyond, 'nextBeginOffset')], [CODE.pullOffsetMoved, 3]);
  const filtered = await pull(client, 0, { subscription: 'x || y' });
  deepEqual([filtered.code, numberIn(filtered, 'nextBeginOffset')], [CODE.pullRetryImmediately, 3]);
  for (const name of ['suggestWhichBrokerId', 'minOffset', 'maxOffset']) {
    notEqual(end.fields.get(name), undefined);
  }
  deepEqual(bodiesIn(await pull(client, 0, { subscription: 'a || c' })), ['a', 'c']);
  const sql = { subscription: "TAGS = 'b'", expressionType: 'SQL92' };
  deepEqual(bodiesIn(await pull(client, 0, sql)), ['b']);
});

test('a held pull ends with a message, and other requests pass it by', async (t) => {
  const { client, clock } = await start(t);
  await sent(client, 'a');
  const held = pull(client, 1, { sysFlag: SUSPEND | SUBSCRIPTION, suspendTimeoutMillis: 15_000 });
  equal(numberIn(await client.ask(REQUEST.getMaxOffset, queue), 'offset'), 1);
  await sent(client, 'b');
  deepEqual(bodiesIn(await inTime(clock, held)), ['b']);
});

test('a group has one offset at both ports, and a message goes to one of its members', async (t) => {
  const { ack, client, receive, serve } = await start(t);
  for (const body of ['a', 'b', 'c']) await sent(client, body);
  const [first] = await receive({ batchSize: 1 });
  equal(first?.messageId, 'a');
  await ack(first!.handle);
  equal(numberIn(await client.ask(REQUEST.queryConsumerOffset, queue), 'offset'), 1);
  deepEqual(bodiesIn(await pull(client, 1)), ['b', 'c']);
  deepEqual(await receive(), []);
  await client.ask(REQUEST.updateConsumerOffset, { ...queue, commitOffset: 3 });
  const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  deepEqual(
    group.queues.map(({ lag }) => lag).filter((lag) => lag > 0),
    [],
  );
});

test('members hear of each other, and who is gone is missed at once', async (t) => {
  const { clock, connect, client: one } = await start(t);
  const two = await connect();
  await one.ask(REQUEST.heartbeat, {}, heartbeat('one'));
  await two.ask(REQUEST.heartbeat, {}, heartbeat('two'));
  const members = async () => {
    const answer = await one.ask(REQUEST.getConsumerList, { consumerGroup: GROUP });
    return JSON.parse(Buffer.from(answer.body).toString()).consumerIdList;
  };
  await one.askedFor(REQUEST.notifyConsumerIdsChanged);
  deepEqual(await members(), ['one', 'two']);
  one.asked.length = 0;
  two.close();
  await one.askedFor(REQUEST.notifyConsumerIdsChanged);
  deepEqual(await members(), ['one']);
  await clock.advanceSettling(20_000);
  deepEqual(await members(), ['one']);
});

test('a Go client, which takes a refusal for an empty group, waits until the members are known', async (t) => {
  const { clock, client } = await start(t);
  const list = () => client.ask(REQUEST.getConsumerList, { consumerGroup: GROUP });
  equal((await list()).code, CODE.systemError);
  client.language = 'GO';
  const waiting = list();
  await client.ask(REQUEST.getMaxOffset, queue);
  await clock.advanceSettling(3_000);
  await client.ask(REQUEST.heartbeat, {}, heartbeat('one'));
  await clock.advanceSettling(500);
  equal(Buffer.from((await waiting).body).toString(), '{"consumerIdList":["one"]}');
});

test('a new pull consumer is told to rebalance at once, a push consumer is not', async (t) => {
  const { connect } = await start(t);
  const toldCounts = [];
  for (const consumeType of ['CONSUME_ACTIVELY', 'CONSUME_PASSIVELY']) {
    const client = await connect();
    const consumerDataSet = [{ groupName: consumeType, consumeType }];
    await client.ask(REQUEST.heartbeat, {}, JSON.stringify({ clientID: 'c', consumerDataSet }));
    toldCounts.push(client.asked.length);
  }
  deepEqual(toldCounts, [1, 0]);
});

test('a pull without a filter has that of the last heartbeat', async (t) => {
  const { client } = await start(t);
  await sent(client, 'a', { TAGS: 'a' });
  await sent(client, 'b', { TAGS: 'b' });
  const plain = { sysFlag: 0, subscription: '' };
  equal((await pull(client, 0, plain)).code, CODE.subscriptionNotExist);
  await client.ask(REQUEST.heartbeat, {}, heartbeat('one', 'b'));
  deepEqual(bodiesIn(await pull(client, 0, plain)), ['b']);
  equal((await pull(client, 0, { ...plain, subVersion: 2 })).code, CODE.subscriptionNotLatest);
});

test("a member that reconnects keeps its own filter, and gets no other member's", async (t) => {
  const { client, connect } = await start(t);
  await sent(client, 'a', { TAGS: 'a' });
  await sent(client, 'b', { TAGS: 'b' });
  const plain = { sysFlag: 0, subscription: '', subVersion: 1 };
  const pullAfterReconnect = async (more = {}) => pull(await connect(), 0, { ...plain, ...more });
  const comeAndGo = async (clientId: string, tag: string) => {
    const member = await connect();
    await member.ask(REQUEST.heartbeat, {}, heartbeat(clientId, tag));
    await member.hangUp();
  };
  await client.ask(REQUEST.heartbeat, {}, heartbeat('stays', 'a'));
  equal((await pullAfterReconnect()).code, CODE.subscriptionNotExist);
  await comeAndGo('one', 'a');
  deepEqual(bodiesIn(await pullAfterReconnect()), ['a']);
  equal((await pullAfterReconnect({ subVersion: 2 })).code, CODE.subscriptionNotExist);
  await comeAndGo('two', 'b');
  equal((await pullAfterReconnect()).code, CODE.subscriptionNotExist);
});

test('who asks for an offset while there is no leader is cut off, and told nothing wrong', async (t) => {
  const { client, clock, replica } = await start(t);
  await sent(client, 'a');
  replica.loseLeadership(null);
  let answer: Frame | null | undefined;
  void client.request(REQUEST.queryConsumerOffset, queue).then((given) => {
    answer = given;
  });
  while (answer === undefined) await clock.advanceSettling(1_000);
  equal(answer, null);
});

test('a pull that no leader serves is not answered at once', async (t) => {
  let onRefusal = () => {};
  const refused = new Promise<void>((resolve) => {
    onRefusal = resolve;
  });
  const call = async () => {
    onRefusal();
    throw new BrokerError('timeout', 'This broker group was restored.');
  };
  const { clock, connect } = await openClassic(t, { around: (own) => ({ ...own, call }) });
  const client = await connect();
  const waiting = pull(client, 0, { sysFlag: SUBSCRIPTION | SUSPEND, suspendTimeoutMillis: 9_000 });
  await refused;
  equal(await Promise.race([waiting, pull(client, 0).then(() => 'later')]), 'later');
  await clock.advanceSettling(500);
  equal((await waiting).code, CODE.pullNotFound);
});

test('bodies go out compressed as they came, if their consumer can expand them', async (t) => {
  const { client, receive, send } = await start(t);
  const zlib = deflateSync('from RocketMQ 4');
  const i = propertiesText({ UNIQ_KEY: 'z' });
  await client.ask(REQUEST.sendMessageV2, { ...sendFields, f: COMPRESSED, i }, zlib);
  const [message] = messagesIn(await pull(client, 0));
  deepEqual([message?.sysFlag, Buffer.from(message!.body)], [COMPRESSED, zlib]);
  const [delivered] = await receive({ group: 'others' });
  deepEqual(
    [delivered?.bodyEncoding, Buffer.from(delivered!.body).toString()],
    ['identity', 'from RocketMQ 4'],
  );
  const topic = 'other';
  await send({ topic, body: gzipSync('from RocketMQ 5'), bodyEncoding: 'gzip' });
  const [plain] = messagesIn(await pull(client, 0, { topic }));
  deepEqual([plain?.sysFlag, Buffer.from(plain!.body).toString()], [0, 'from RocketMQ 5']);
  notEqual(plain?.physicalOffset, 0);
});

test('bodies in LZ4 and ZSTD go out expanded', async (t) => {
  const { client, receive } = await start(t);
  // `gave: money` by the tools lz4 and zstd.
  const bodies = [
    [0x101, 'BCJNGGRApwsAAIBnYXZlOiBtb25leQAAAAAedOo/'],
    [0x201, 'KLUv/QRYWQAAZ2F2ZTogbW9uZXmD8Y3V'],
  ] as const;
  for (const [f, text] of bodies) {
    const body = Buffer.from(text, 'base64');
    await client.ask(REQUEST.sendMessageV2, { ...sendFields, f }, body);
    const wrong = { ...sendFields, f: f ^ 0x300 };
    equal((await client.ask(REQUEST.sendMessageV2, wrong, body)).code, CODE.messageIllegal);
  }
  const given = messagesIn(await pull(client, 0)).map(({ body, sysFlag }) => [
    sysFlag,
    Buffer.from(body).toString(),
  ]);
  deepEqual(given, [
    [0, 'gave: money'],
    [0, 'gave: money'],
  ]);
  const delivered = await receive({ group: 'others' });
  deepEqual(
    delivered.map(({ body, bodyEncoding }) => [bodyEncoding, Buffer.from(body).toString()]),
    [
      ['identity', 'gave: money'],
      ['identity', 'gave: money'],
    ],
  );
});

test('a client beyond the limit hears of it, and another one can come when one has gone', async (t) => {
  const { connect } = await openClassic(t, { connectionCountMax: 1 });
  const first = await connect();
  equal((await first.ask(9_999)).code, CODE.notSupported);
  const second = await connect();
  const refused = await second.ask(REQUEST.heartbeat, {}, heartbeat('two'));
  equal(refused.code, CODE.systemBusy);
  match(refused.remark ?? '', /^The clients of address 127.0.0.1 are at their limit of 1 conn/);
  equal(await second.request(REQUEST.queryConsumerOffset), null, 'a refusal would mean no offset');
  first.close();
  for (let code: number = CODE.systemBusy; code === CODE.systemBusy;) {
    code = (await (await connect()).ask(9_999)).code;
  }
});

test('what is not served is refused at once, with a sentence', async (t) => {
  const { client } = await start(t);
  const unknown = await client.ask(9_999);
  deepEqual([unknown.code, unknown.remark], [CODE.notSupported, 'request type 9999 not supported']);
  const replication = await client.ask(907);
  equal(replication.code, CODE.notSupported);
  match(replication.remark ?? '', /mq-raft status/);
  const missing = await client.ask(REQUEST.getMaxOffset, { topic: TOPIC });
  deepEqual(
    [missing.code, missing.remark],
    [CODE.invalidParameter, 'The field "queueId" is missing.'],
  );
  equal((await client.ask(REQUEST.heartbeat, {}, 'no JSON')).code, CODE.messageIllegal);
});

const retryTopic = `%RETRY%${GROUP}`;

function sendBack(client: ClassicClient, message: StoredMessage, more = {}): Promise<Frame> {
  const named = { group: GROUP, offset: message.physicalOffset, originTopic: TOPIC };
  return client.ask(REQUEST.consumerSendMessageBack, { ...named, delayLevel: 0, ...more });
}

test('a message that is given back comes again later, counted, and in the end as a dead letter', async (t) => {
  const { client, clock, receive } = await start(t);
  await client.ask(REQUEST.heartbeat, {}, heartbeat('one'));
  await sent(client, 'a', { TAGS: 'x' });
  const [first] = messagesIn(await pull(client, 0));
  equal((await sendBack(client, first!, { maxReconsumeTimes: 1 })).code, CODE.success);
  // An answer was lost.
  equal((await sendBack(client, first!, { maxReconsumeTimes: 1 })).code, CODE.success);
  await clock.advanceSettling(9_000);
  equal((await pull(client, 0, { topic: retryTopic })).code, CODE.pullNotFound);
  await clock.advanceSettling(2_000);
  const again = messagesIn(await pull(client, 0, { topic: retryTopic }));
  deepEqual(
    again.map(({ reconsumeTimes, properties }) => [reconsumeTimes, properties.get('RETRY_TOPIC')]),
    [[1, TOPIC]],
  );
  equal((await sendBack(client, again[0]!, { maxReconsumeTimes: 1 })).code, CODE.success);
  const dead = await receive({ group: 'undertaker', topic: `%DLQ%${GROUP}` });
  deepEqual(
    dead.map(({ deadLetterOf, tag }) => [deadLetterOf?.topic, tag]),
    [[TOPIC, 'x']],
  );
});

test('what is given back without a place in the log is refused, and a copy of it is taken', async (t) => {
  const { client, clock } = await start(t);
  await sent(client, 'a');
  const [message] = messagesIn(await pull(client, 0));
  for (const offset of [0, message!.physicalOffset + 8, 10 ** 12]) {
    equal((await sendBack(client, message!, { offset })).code, CODE.invalidParameter);
  }
  const i = propertiesText({ UNIQ_KEY: 'a', RETRY_TOPIC: TOPIC, DELAY: '1' });
  const copy = { ...sendFields, b: retryTopic, i, j: 1, l: 16 };
  equal((await client.ask(REQUEST.sendMessageV2, copy, 'a')).code, CODE.success);
  await clock.advanceSettling(1_500);
  const [again] = messagesIn(await pull(client, 0, { topic: retryTopic }));
  deepEqual([again?.reconsumeTimes, again?.properties.get('RETRY_TOPIC')], [1, TOPIC]);
});

test('messages wait for a delay level, a delay or a time', async (t) => {
  const { client, clock } = await start(t);
  await sent(client, 'level', { DELAY: '2' });
  await sent(client, 'seconds', { TIMER_DELAY_SEC: '3' });
  await sent(client, 'time', { TIMER_DELIVER_MS: String(clock.wallMs() + 1_000) });
  const bodies = async () => {
    const queues = Array.from({ length: 8 }, (_, queueId) => pull(client, 0, { queueId }));
    return (await Promise.all(queues)).flatMap(bodiesIn).sort();
  };
  deepEqual(await bodies(), []);
  await clock.advanceSettling(1_500);
  deepEqual(await bodies(), ['time']);
  await clock.advanceSettling(2_000);
  deepEqual(await bodies(), ['seconds', 'time']);
  await clock.advanceSettling(2_000);
  deepEqual(await bodies(), ['level', 'seconds', 'time']);
});

test('a queue is locked by one member, and the lock outlives the leader', async (t) => {
  const { client, clock, replica } = await start(t);
  await sent(client, 'a');
  const queues = [0, 1].map((queueId) => ({ brokerName: 'broker-a', queueId, topic: TOPIC }));
  const change = async (code: number, clientId: string, mqSet: object = queues) => {
    const { body } = await client.ask(
      code,
      {},
      JSON.stringify({ consumerGroup: GROUP, clientId, mqSet }),
    );
    return body.length === 0 ? null : JSON.parse(Buffer.from(body).toString()).lockOKMQSet;
  };
  deepEqual(await change(REQUEST.lockQueues, 'one'), queues);
  replica.loseLeadership(null);
  replica.lead();
  deepEqual(await change(REQUEST.lockQueues, 'two'), []);
  await clock.advanceSettling(30_000);
  deepEqual(await change(REQUEST.lockQueues, 'one', [queues[1]]), [queues[1]]);
  await clock.advanceSettling(31_000);
  deepEqual(await change(REQUEST.lockQueues, 'two'), [queues[0]]);
  await change(REQUEST.unlockQueues, 'one');
  deepEqual(await change(REQUEST.lockQueues, 'two'), queues);
});

test('a message in a transaction waits for its producer, who is asked when it says nothing', async (t) => {
  const { client, clock, connect, receive } = await start(t);
  await client.ask(REQUEST.heartbeat, {}, heartbeat('one'));
  const prepared = { ...sendFields, f: 4 };
  const half = async (body: string): Promise<Frame> => {
    const i = propertiesText({ UNIQ_KEY: body, PGROUP: 'producers', TRAN_MSG: 'true' });
    return client.ask(REQUEST.sendMessageV2, { ...prepared, i }, body);
  };
  const [paid, lost, open] = [await half('paid'), await half('lost'), await half('open')];
  deepEqual(await receive(), []);
  const decide = (answer: Frame, commitOrRollback: number, by = client) => {
    const transactionId = answer.fields.get('transactionId') ?? '';
    const named = { producerGroup: 'producers', transactionId };
    return by.ask(REQUEST.endTransaction, { ...named, commitOrRollback });
  };
  equal((await decide(paid, 8)).code, CODE.success);
  equal((await decide(lost, 12)).code, CODE.success);
  equal((await decide(open, 0)).code, CODE.success);
  deepEqual(
    (await receive()).map(({ messageId }) => messageId),
    ['paid'],
  );
  // The producer is gone; another one of its group knows.
  client.close();
  const successor = await connect();
  await clock.advanceSettling(60_000);
  await successor.ask(REQUEST.heartbeat, {}, heartbeat('two'));
  const asking = successor.askedFor(REQUEST.checkTransactionState);
  let question: Frame | null = null;
  void asking.then((frame) => {
    question = frame;
  });
  while (question === null) await clock.advanceSettling(1_000);
  const [message] = messagesIn(question);
  equal(message?.properties.get('UNIQ_KEY'), 'open');
  equal(message?.properties.get('TRANSACTION_CHECK_TIMES'), '1');
  equal((await decide(question, 8, successor)).code, CODE.success);
  deepEqual(
    (await receive({ group: 'others' })).map(({ messageId }) => messageId),
    ['paid', 'open'],
  );
});

test('messages are found by id, by key and by place; those that wait are not', async (t) => {
  const fixture = await openClassic(t);
  const client = await fixture.connect();
  const answer = await sent(client, 'a', { KEYS: 'k1 k2' });
  await sent(client, 'b', { KEYS: 'k1', DELAY: '5' });
  const asked = {
    topic: TOPIC,
    maxNum: 32,
    beginTimestamp: 0,
    endTimestamp: '9223372036854775807',
  };
  const byKey = await client.ask(REQUEST.queryMessage, { ...asked, key: 'k1' });
  deepEqual(bodiesIn(byKey), ['a']);
  const byId = { ...asked, key: 'a', _UNIQUE_KEY_QUERY: true };
  deepEqual(bodiesIn(await client.ask(REQUEST.queryMessage, byId)), ['a']);
  // A tool asks another node too, under the name for sends.
  const elsewhere = { kind: 'findByKey', topic: TOPIC, key: 'a', countMax: 32 } as const;
  const sameQuestion = { fromMs: 0, toMs: Number.MAX_SAFE_INTEGER, client: '127.0.0.1' };
  const askElsewhere = () =>
    fixture.serve({ ...elsewhere, ...sameQuestion, askedNode: '10.0.0.8:10911' }, 'found');
  equal((await askElsewhere()).records.length, 0);
  deepEqual(bodiesIn(await client.ask(REQUEST.queryMessage, byId)), ['a'], 'the first one again');
  await fixture.clock.advanceSettling(5_000);
  ok((await askElsewhere()).records.length > 0);
  equal((await client.ask(REQUEST.queryMessage, byId)).code, CODE.queryNotFound);
  const none = await client.ask(REQUEST.queryMessage, { ...asked, key: 'k9' });
  equal(none.code, CODE.queryNotFound);
  const offset = Number(`0x${answer.fields.get('msgId')?.slice(16)}`);
  deepEqual(bodiesIn(await client.ask(REQUEST.viewMessageById, { offset })), ['a']);
  equal((await client.ask(REQUEST.viewMessageById, { offset: offset + 1 })).code, CODE.systemError);
});

test('tools see topics, groups and clients, and RocketMQ keys maps by queues', async (t) => {
  const { client, serve } = await start(t);
  const topic = { topic: 'made', readQueueNums: 2, writeQueueNums: 2, perm: 6 };
  equal((await client.ask(REQUEST.putTopic, topic)).code, CODE.success);
  equal((await client.ask(REQUEST.putTopic, { ...topic, perm: 14 })).code, CODE.invalidParameter);
  const fifo = { kind: 'topicChange', topic: 'made', mayCreate: false, messageTypes: [2] } as const;
  await serve(fifo, 'topicChanged');
  const config = await client.ask(REQUEST.getTopicConfig, { topic: 'made' });
  match(Buffer.from(config.body).toString(), /"attributes":\{"message\.type":"FIFO"\}/);
  const stats = await client.ask(REQUEST.getTopicStats, { topic: 'made' });
  const row = '{"lastUpdateTimestamp":0,"maxOffset":0,"minOffset":0}';
  const key = (queueId: number) => `{"brokerName":"broker-a","queueId":${queueId},"topic":"made"}`;
  equal(Buffer.from(stats.body).toString(), `{"offsetTable":{${key(0)}:${row},${key(1)}:${row}}}`);
  await client.ask(REQUEST.heartbeat, {}, heartbeat('one'));
  const online = await client.ask(REQUEST.getConsumerConnections, { consumerGroup: GROUP });
  const { connectionSet } = JSON.parse(Buffer.from(online.body).toString());
  deepEqual([connectionSet[0].clientId, connectionSet[0].language], ['one', 'JAVA']);
  const offline = await client.ask(REQUEST.getConsumerConnections, { consumerGroup: 'nobody' });
  equal(offline.code, CODE.consumerNotOnline);
  const runtime = await client.ask(REQUEST.getBrokerRuntimeInfo);
  equal(JSON.parse(Buffer.from(runtime.body).toString()).table.brokerVersionDesc, '1.2.3');
  equal((await client.ask(REQUEST.deleteTopicInBroker, { topic: 'made' })).code, CODE.success);
  equal((await client.ask(REQUEST.getTopicConfig, { topic: 'made' })).code, CODE.topicNotExist);
});

test('an offset that an operator sets reaches members that pull, and what they save before is no more', async (t) => {
  const { client, clock, replica } = await start(t);
  for (const body of ['a', 'b', 'c']) await sent(client, body);
  await pull(client, 0);
  await client.ask(REQUEST.updateConsumerOffset, { ...queue, commitOffset: 3 });
  const held = pull(client, 3, { sysFlag: SUSPEND | SUBSCRIPTION, suspendTimeoutMillis: 15_000 });
  const reset = { group: GROUP, topic: TOPIC, timestamp: 0, isForce: true };
  equal((await client.ask(REQUEST.resetOffset, reset)).code, CODE.success);
  const moved = await inTime(clock, held);
  deepEqual([moved.code, numberIn(moved, 'nextBeginOffset')], [CODE.pullOffsetMoved, 0]);
  await client.ask(REQUEST.updateConsumerOffset, { ...queue, commitOffset: 3 });
  replica.loseLeadership(null);
  replica.lead();
  equal(numberIn(await client.ask(REQUEST.queryConsumerOffset, queue), 'offset'), 0);
  equal((await pull(client, 3)).code, CODE.pullOffsetMoved);
  deepEqual(bodiesIn(await pull(client, 0)), ['a', 'b', 'c']);
  await client.ask(REQUEST.updateConsumerOffset, { ...queue, commitOffset: 3 });
  equal(numberIn(await client.ask(REQUEST.queryConsumerOffset, queue), 'offset'), 3);
});

test('a reply reaches the client that asked, and is refused when that is gone', async (t) => {
  const { client, connect } = await start(t);
  const requester = await connect();
  await requester.ask(REQUEST.heartbeat, {}, heartbeat('asker'));
  const asked = { REPLY_TO_CLIENT: 'asker', CORRELATION_ID: 'q1', TTL: '3000' };
  await sent(requester, 'question', asked);
  const [question] = messagesIn(await pull(client, 0));
  deepEqual(
    ['REPLY_TO_CLIENT', 'CORRELATION_ID', 'CLUSTER'].map((name) => question?.properties.get(name)),
    ['asker', 'q1', 'test'],
  );
  const i = propertiesText({ ...asked, MSG_TYPE: 'reply' });
  const answering = { ...sendFields, b: 'test_REPLY_TOPIC', i };
  equal((await client.ask(REQUEST.sendReplyV2, answering, 'answer')).code, CODE.success);
  const pushed = await requester.askedFor(REQUEST.pushReply);
  equal(Buffer.from(pushed.body).toString(), 'answer');
  equal(pushed.fields.get('properties')?.includes('CORRELATION_ID\x01q1'), true);
  const nobody = propertiesText({ ...asked, REPLY_TO_CLIENT: 'nobody' });
  const refused = await client.ask(REQUEST.sendReplyV2, { ...answering, i: nobody }, 'answer');
  equal(refused.code, CODE.systemError);
});

test('a group that somebody has set gets messages again by its own delays', async (t) => {
  const { client, clock, serve } = await start(t);
  const delays = { firstDelayMs: 1_000, lastDelayMs: 2_000, maxAttempts: 3 };
  await serve({ kind: 'groupChange', group: GROUP, mayCreate: true, ...delays }, 'groupChanged');
  await sent(client, 'a');
  let message = messagesIn(await pull(client, 0))[0]!;
  for (const [at, delayMs] of [1_000, 2_000].entries()) {
    await sendBack(client, message, { maxReconsumeTimes: 16 });
    await clock.advanceSettling(delayMs - 100);
    equal((await pull(client, at, { topic: retryTopic })).code, CODE.pullNotFound);
    await clock.advanceSettling(1_100);
    message = messagesIn(await pull(client, at, { topic: retryTopic }))[0]!;
    equal(message.reconsumeTimes, at + 1);
  }
  await sendBack(client, message, { maxReconsumeTimes: 16 });
  const letters = {
    kind: 'deadLetterList',
    group: GROUP,
    from: QueueOffset(0),
    countMax: 9,
  } as const;
  const [letter] = (await serve(letters, 'deadLetters')).letters;
  deepEqual([letter?.topic, letter?.death?.attempts], [TOPIC, 3]);
});

test('many calls of one client at the same time are nothing to warn of', async (t) => {
  const { client, clock } = await start(t);
  await sent(client, 'a');
  const warnings: Error[] = [];
  const note = (warning: Error) => void warnings.push(warning);
  process.on('warning', note);
  t.after(() => process.off('warning', note));
  const hold = { sysFlag: SUSPEND | SUBSCRIPTION, suspendTimeoutMillis: 15_000 };
  const pulls = Array.from({ length: 20 }, () => pull(client, 1, hold));
  await sent(client, 'b');
  deepEqual(new Set((await inTime(clock, Promise.all(pulls))).flatMap(bodiesIn)), new Set(['b']));
  deepEqual(warnings, []);
});

test('bytes that are no frames end their connection, and no other one', async (t) => {
  const { client, connect } = await start(t);
  const frameOf = (header: string) => {
    const head = Buffer.alloc(8);
    head.writeUInt32BE(4 + header.length, 0);
    head.writeUInt32BE(header.length, 4);
    return Buffer.concat([head, Buffer.from(header)]);
  };
  const hostile = [
    Buffer.alloc(1_000_000),
    Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    Buffer.from('01ffffff', 'hex'),
    Buffer.from('0000000800ffffff00000000', 'hex'),
    frameOf('{"code":"10"}'),
    frameOf('[]'),
    frameOf('{"code":310,"extFields":{"a":{"b":1}}}'),
  ];
  for (const bytes of hostile) await (await connect()).sendsBytes(bytes);
  await sent(client, 'a');
  deepEqual(bodiesIn(await pull(client, 0)), ['a']);
});

test('tools set and list groups, whose retries are the attempts after the first', async (t) => {
  const { client, serve } = await start(t);
  const wanted = { groupName: GROUP, retryMaxTimes: 4, consumeEnable: true };
  equal((await client.ask(REQUEST.putGroup, {}, JSON.stringify(wanted))).code, CODE.success);
  const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  equal(group.maxAttempts, 5);
  const all = await client.ask(REQUEST.getAllGroupConfig);
  const { subscriptionGroupTable } = JSON.parse(Buffer.from(all.body).toString());
  equal(subscriptionGroupTable[GROUP].retryMaxTimes, 4);
  await sent(client, 'a');
  for (const consumeEnable of [false, true]) {
    await client.ask(REQUEST.putGroup, {}, JSON.stringify({ ...wanted, consumeEnable }));
    const { body } = await client.ask(REQUEST.getGroupConfig, { group: GROUP });
    equal(JSON.parse(Buffer.from(body).toString()).consumeEnable, consumeEnable);
    equal((await pull(client, 0)).code, consumeEnable ? CODE.success : CODE.noPermission);
  }
  equal((await client.ask(REQUEST.getGroupConfig, { group: 'none' })).code, CODE.groupNotExist);
});

test('tools delete a group that has no members, with or without its offsets', async (t) => {
  const { client, connect, serve } = await start(t);
  const member = await connect();
  await member.ask(REQUEST.heartbeat, {}, heartbeat('one'));
  const asked = { groupName: GROUP, cleanOffset: true };
  const refused = await client.ask(REQUEST.deleteGroup, asked);
  equal(refused.code, CODE.noPermission);
  match(refused.remark ?? '', /has consumers: one\./);
  await member.ask(REQUEST.unregisterClient, { clientID: 'one', consumerGroup: GROUP });
  equal((await client.ask(REQUEST.deleteGroup, asked)).code, CODE.success);
  const { groups } = await serve({ kind: 'groupList' }, 'groupList');
  deepEqual(groups, []);
  // As a broker of RocketMQ says it of one that is not there.
  equal((await client.ask(REQUEST.deleteGroup, asked)).code, CODE.success);
});
