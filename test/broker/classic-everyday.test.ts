/** Traces, allocation by the broker, names with a machine room, lists of clients and deletions in lists. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { clientIdVia, senderOf } from '../../src/broker/common/message-identity.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { TRACE_TOPIC } from '../../src/protocol/reserved-topics.ts';
import { setUp } from '../grpc/set-up.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { type ClassicClient, openClassic, openClassicAt, openPort } from './classic-client.ts';
import { ClassicMember } from './classic-member.ts';
import { Groups, openGroups } from './groups-fixture.ts';

const jsonOf = async (answer: ReturnType<ClassicClient['ask']>) =>
  JSON.parse(Buffer.from((await answer).body).toString());
const idsOf = (rows: readonly { readonly clientId: string }[]) =>
  rows.map(({ clientId }) => clientId);

test('the first trace creates its topic, which expires, where no other send creates one', async (t) => {
  const { connect, serve } = await openClassic(t, {
    autoCreateTopics: false,
    keepsUnconsumed: true,
  });
  const client = await connect();
  const sendTo = async (b: string) => {
    const fields = { a: 'tracer', b, c: 'TBW102', d: 4, e: 0, f: 0, g: 1, i: 'UNIQ_KEY\x01A\x02' };
    return (await client.ask(REQUEST.sendMessageV2, fields, 'trace')).code === CODE.success;
  };
  deepEqual([await sendTo(TRACE_TOPIC), await sendTo(TOPIC)], [true, false]);
  ok(!(await serve({ kind: 'topicDescribe', topic: TRACE_TOPIC }, 'topic')).topic.keepsUnconsumed);
});

test('the broker divides queues as the strategy of the client would', async (t) => {
  const { connect, serve } = await openClassic(t);
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 5 }, 'topicPut');
  const client = await connect();
  await new ClassicMember(client, { clientId: 'a' }).heartbeat();
  await new ClassicMember(await connect(), { clientId: 'b' }).heartbeat();
  for (const [strategyName, want] of [
    ['AVG', [0, 1, 2]],
    ['AVG_BY_CIRCLE', [0, 2, 4]],
  ] as const) {
    const body = JSON.stringify({
      consumerGroup: GROUP,
      topic: TOPIC,
      clientId: 'a',
      strategyName,
    });
    const { messageQueueAssignments: own } = await jsonOf(
      client.ask(REQUEST.queryAssignment, {}, body),
    );
    deepEqual(
      own.map((each: { messageQueue: { queueId: number } }) => each.messageQueue.queueId),
      want,
    );
  }
});

test('a name with a machine room joins', async (t) => {
  const groups = new Groups();
  const names = ['broker-a', 'east@b', 'west@c'];
  for (const name of names) {
    await groups.add(t, name, { joinsCatalogue: true });
    await groups.clock.advanceSettling(6_000);
  }
  const listed = names.filter((name) => groups.all[0]!.replica.state.listedGroup(name) !== null);
  deepEqual(listed, names);
});

test('a producer is the same sender through a broker group with a machine room', () => {
  equal(senderOf(clientIdVia('shop', 'east@b')), `${senderOf('shop')}@east@b`);
});

test('tools see gRPC clients beside classic ones, and find a consumer through any broker group', async (t) => {
  const { a, b } = await openGroups(t);
  const { connect, gateway } = await openPort(t, a, {});
  const grpc = await setUp(t, { gateway, ...a.sessions });
  const topics = ['t1', 't2', 't3', TOPIC].map((name) => ({ name }));
  const subscriptions = [
    { topic: topics[0], expression: { type: 1, expression: 'b||a' } },
    { topic: topics[1], expression: { type: 2, expression: 'amount > 5' } },
  ];
  for (const [clientId, settings] of Object.entries({
    till: { clientType: 1, publishing: { topics } },
    clerk: { clientType: 3, subscription: { group: { name: GROUP }, subscriptions } },
  })) {
    const telemetry = grpc.connect(clientId).telemetry();
    telemetry.say({ settings });
    await telemetry.commands(1);
  }
  const [atA, atB] = [await connect(), await (await openClassicAt(t, b))()];
  const consumersAt = (tool: ClassicClient, consumerGroup = GROUP) =>
    tool.ask(REQUEST.getConsumerConnections, { consumerGroup });
  const { connectionSet, subscriptionTable } = await jsonOf(consumersAt(atB));
  deepEqual(idsOf(connectionSet), ['clerk']);
  deepEqual(subscriptionTable, {
    t1: { topic: 't1', subString: 'a || b', expressionType: 'TAG', tagsSet: ['a', 'b'] },
    t2: { topic: 't2', subString: 'amount > 5', expressionType: 'SQL92', tagsSet: [] },
  });
  const header = { a: 'producers', b: TOPIC, e: 0, f: 0, g: 0 };
  const msgId = (await atA.ask(REQUEST.sendMessageV2, header, 'hello')).fields.get('msgId') ?? '';
  const resend = async (clientId: string) =>
    (await atA.ask(REQUEST.consumeDirectly, { consumerGroup: GROUP, clientId, msgId })).remark;
  match((await resend('clerk')) ?? '', /is connected through gRPC/);
  match((await resend('till')) ?? '', /is not connected/);
  for (const other of ['', 'other'])
    equal((await consumersAt(atA, other)).code, CODE.consumerNotOnline);
  await new ClassicMember(atA).heartbeat();
  deepEqual(idsOf((await jsonOf(consumersAt(atA))).connectionSet), ['member', 'clerk']);
  const producers = await jsonOf(atA.ask(REQUEST.getProducerConnections, { producerGroup: 't1' }));
  deepEqual(idsOf(producers.connectionSet), ['till']);
  deepEqual(idsOf((await jsonOf(atA.ask(REQUEST.getAllProducers))).data[TOPIC]), ['till']);
});

test('topics and groups are deleted in lists, and none if a name is not valid', async (t) => {
  const { ack, connect, receive, replica, send } = await openClassic(t);
  const tool = await connect();
  const isDone = async (code: number, body: object) =>
    (await tool.ask(code, {}, JSON.stringify(body))).code === CODE.success;
  for (const topic of [TOPIC, 'second', 'kept']) await send({ topic });
  await ack(...(await receive()).map(({ handle }) => handle));
  for (const wrong of ['no name', 7]) {
    ok(!(await isDone(REQUEST.deleteTopics, { topicList: ['kept', wrong] })));
    ok(!(await isDone(REQUEST.deleteGroups, { groupNameList: [GROUP, wrong] })));
  }
  ok(replica.state.group(GROUP) !== null);
  for (const cleanOffset of [false, true]) {
    ok(await isDone(REQUEST.deleteGroups, { groupNameList: ['absent', GROUP], cleanOffset }));
    deepEqual(
      [replica.state.group(GROUP), replica.state.topicsOf(GROUP).length],
      [null, cleanOffset ? 0 : 1],
    );
  }
  ok(await isDone(REQUEST.deleteTopics, { topicList: [TOPIC, 'absent', 'second', TOPIC] }));
  deepEqual(
    replica.state.topics().map(({ topic }) => topic),
    ['kept'],
  );
});
