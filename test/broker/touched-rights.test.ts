/** The side doors one by one, as clients and the command line come to them. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import type { BrokerReply, BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { authorizedGateway } from '../../src/broker/front/access/authorized-gateway.ts';
import { brokerService } from '../../src/broker/front/native/broker-service.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { signedHeaders } from '../../src/protocol/security/signature.ts';
import { setUp } from '../grpc/set-up.ts';
import { type ClassicClient, openClassic } from './classic-client.ts';
import { ALICE, asAlice, grant, openTenants, type Right, USER } from './tenant-scene.ts';

const READER: readonly Right[] = [
  ['topic', 'orders', 'sub'],
  ['group', 'billing', 'sub'],
];
const FORBIDDEN = (what: RegExp) => ({ code: 'forbidden', message: what });

function askAs(
  user: string,
  client: ClassicClient,
  code: number,
  fields: Readonly<Record<string, string | number>>,
  body = '',
) {
  const all: Record<string, string | number> = { ...fields, AccessKey: user };
  const text = Object.keys(all)
    .sort()
    .map((name) => all[name]);
  const Signature = createHmac('sha1', USER.secret)
    .update(text.join('') + body)
    .digest('base64');
  return client.ask(code, { ...all, Signature }, body);
}

function sendBack(physicalOffset: number): BrokerRequest {
  return {
    kind: 'sendBack',
    group: 'billing',
    physicalOffset: PhysicalOffset(physicalOffset),
    copy: null,
    reconsumeTimes: 0,
    delayLevel: 0,
    isGivenUp: true,
  };
}

test('a classic consumer gives back only messages of topics that it may read', async (t) => {
  const fixture = await openClassic(t, { accessMode: 'enforce' });
  await grant(fixture, READER);
  const client = await fixture.connect();
  const giveBack = async (topic: string) => {
    const offset = (await fixture.send({ topic }))[0]!.physicalOffset;
    const fields = { group: 'billing', offset, delayLevel: -1, originTopic: 'orders' };
    return askAs('alice', client, REQUEST.consumerSendMessageBack, fields);
  };
  const refused = await giveBack('payroll');
  equal(refused.code, CODE.noPermission);
  match(refused.remark ?? '', /may not sub on topic "payroll"/);
  equal(fixture.replica.state.topic('%DLQ%billing'), null);
  equal((await giveBack('orders')).code, CODE.success);
  equal(fixture.replica.state.queueRange('%DLQ%billing', 0).next, 1);
});

test('the port for nodes judges an offset too, also of a call that says it was forwarded', async () => {
  const scene = await openTenants(READER);
  const { implementation } = brokerService(scene.gateway, scene.access);
  const headers = signedHeaders(USER, 0);
  const outcomeOf = async (topic: string, hops: number) => {
    const request = sendBack((await scene.send({ topic }))[0]!.physicalOffset);
    const call = {
      on: () => undefined,
      off: () => undefined,
      getPeer: () => '10.0.0.1:1',
      metadata: { get: (name: string) => (name in headers ? [headers[name]] : []) },
      request: { request, remainingMs: 1_000, hops, retried: false },
    };
    const reply = await new Promise<BrokerReply>((resolve) => {
      const answer = (_error: null, value: BrokerReply) => resolve(value);
      Reflect.apply(implementation['call'] as () => void, null, [call, answer]);
    });
    return reply.kind === 'failure' ? reply.code : reply.kind;
  };
  for (const hops of [0, 1]) {
    equal(await outcomeOf('payroll', hops), 'forbidden');
    equal(await outcomeOf('orders', hops), 'answer');
  }
});

test('an offset that the log reaches only after the lookup is refused', async () => {
  const scene = await openTenants(READER);
  const { access, context, gateway } = scene;
  const asked: string[] = [];
  const acceptor = authorizedGateway(access, ALICE, {
    ...asAlice(scene),
    call: (request) => {
      asked.push(request.kind);
      return gateway.call(request, context);
    },
  });
  await rejects(acceptor.call(sendBack(2 ** 40), context), { code: 'badRequest' });
  deepEqual(asked, ['findByPlace']);
});

test('a message that waits for its time or its producer cannot be given back', async () => {
  const { context, gateway, send } = await openTenants([], { accessMode: 'off' });
  for (const held of [{ delayMs: 60_000 }, { isTransactional: true }]) {
    const [receipt] = await send({ topic: 'orders', ...held });
    await rejects(gateway.call(sendBack(receipt!.physicalOffset), context), { code: 'badRequest' });
  }
});

test('who only observes lists the topic of an offset, and refuses nothing', async () => {
  const scene = await openTenants(READER, { accessMode: 'observe' });
  const [receipt] = await scene.send({ topic: 'payroll' });
  await asAlice(scene).call(sendBack(receipt!.physicalOffset), scene.context);
  deepEqual(
    scene.accessEvents.map(({ kind, request }) => [kind, request]),
    [['tolerated', 'sendBack']],
  );
  match(scene.accessEvents[0]?.sentence ?? '', /topic "payroll"/);
});

test('dead letters go elsewhere only for a user who may read them and write there', async () => {
  const scene = await openTenants([['group', 'billing', 'update']]);
  const call = (request: BrokerRequest) => asAlice(scene).call(request, scene.context);
  const group = 'billing';
  const set = (deadLetterTopic: string) =>
    call({ kind: 'groupChange', group, mayCreate: false, deadLetterTopic });
  const letters = { offsets: [QueueOffset(0)], isRepeated: true, runId: 'r' };
  const replay = (copyTo: string | null) =>
    call({ kind: 'deadLetterReplay', group, ...letters, copyTo });
  for (const own of ['', '%DLQ%billing']) await set(own);
  await replay(null);
  await rejects(set('payroll'), FORBIDDEN(/may not pub on topic "payroll"/));
  equal(
    scene.accessEvents.find(({ kind }) => kind === 'refused')?.about,
    'group=billing deadLetterTopic=payroll',
  );
  await grant(scene, [['topic', 'payroll', 'pub']]);
  await rejects(set('payroll'), FORBIDDEN(/may not sub on consumer group "billing"/));
  await rejects(replay('payroll'), FORBIDDEN(/may not sub on consumer group "billing"/));
  await grant(scene, [['group', 'billing', 'sub']]);
  await rejects(set('%DLQ%hr'), FORBIDDEN(/topic "%DLQ%hr"/));
  await replay('payroll');
  await set('payroll');
});

test('a right on a group moves its offsets only in topics that it consumes', async () => {
  const scene = await openTenants([['group', 'billing', 'update']]);
  const move = { group: 'billing', queueId: null, to: { kind: 'latest' }, dryRun: false } as const;
  const reset = (topic: string) =>
    asAlice(scene).call({ kind: 'resetOffset', topic, ...move }, scene.context);
  await reset('orders');
  await rejects(reset('payroll'), FORBIDDEN(/topic "payroll"/));
  await grant(scene, [['topic', 'payroll', 'sub']]);
  await reset('payroll');
});

/** Both say that they are the client `c` of the producer group `p`; the guest first. */
async function guestAndProducer(t: TestContext, topic: string) {
  const fixture = await openClassic(t, { accessMode: 'enforce' });
  const heartbeat = JSON.stringify({ clientID: 'c', producerDataSet: [{ groupName: 'p' }] });
  const join = async (user: string, rights: readonly Right[]) => {
    await grant(fixture, rights, user);
    const client = await fixture.connect();
    const beat = () => askAs(user, client, REQUEST.heartbeat, {}, heartbeat);
    equal((await beat()).code, CODE.success);
    return { client, beat };
  };
  const guest = await join('guest', [['topic', 'orders', 'pub']]);
  return { ...fixture, guest, producer: await join('producer', [['topic', topic, 'pub']]) };
}

test('the name of a producer group gives no right to its half messages', async (t) => {
  const { clock, guest, producer, send } = await guestAndProducer(t, 'payroll');
  const half = {
    topic: 'payroll',
    isTransactional: true,
    producerGroup: 'p',
    firstCheckAfterMs: 1_000,
  };
  await send(half);
  await send(half);
  await clock.advanceSettling(10_000);
  // An answer comes behind all that was pushed before it.
  await guest.beat();
  deepEqual(guest.client.asked, []);
  await producer.beat();
  deepEqual(
    producer.client.asked.map(({ code }) => code),
    [REQUEST.checkTransactionState, REQUEST.checkTransactionState],
  );
});

test('a client id gives no right to a reply, and another topic none to send one', async (t) => {
  const { guest, producer } = await guestAndProducer(t, 'test_REPLY_TOPIC');
  const reply = (user: string, client: ClassicClient, b: string) => {
    const i = 'REPLY_TO_CLIENT\x01c\x02';
    const fields = { a: 'p', b, c: 'TBW102', d: 4, e: 0, f: 0, g: 1, i };
    return askAs(user, client, REQUEST.sendReplyV2, fields, user);
  };
  await reply('guest', guest.client, 'orders');
  await reply('producer', producer.client, 'test_REPLY_TOPIC');
  for (const [user, { beat, client }] of Object.entries({ guest, producer })) {
    await beat();
    deepEqual(
      client.asked.map(({ body }) => Buffer.from(body).toString()),
      [user],
    );
  }
});

test('a gRPC producer is asked about transactions only as long as it may send', async (t) => {
  const scene = await openTenants([['topic', 'orders', 'pub']]);
  const { access, gateway, sessions } = scene;
  const { connect } = await setUp(t, { access, gateway, producers: sessions.producers });
  const client = connect('c');
  for (const [name, value] of Object.entries(signedHeaders(USER, 0)))
    client.metadata.set(name, value);
  const conversation = client.telemetry();
  conversation.say({ settings: { clientType: 1, publishing: { topics: [{ name: 'orders' }] } } });
  await conversation.commands(1);
  const all = { topic: 'orders', id: '', onlyParked: false, countMax: 1 };
  const [half] = (await scene.serve({ kind: 'transactionList', ...all }, 'transactions'))
    .transactions;
  ok(half !== undefined);
  const check = () =>
    sessions.producers.check({ kind: 'transactionCheck', ...half, onlyProven: false });
  equal(check(), true);
  await scene.serve(
    { kind: 'accessTake', user: 'alice', resource: null, pattern: '', actions: [] },
    'user',
  );
  equal(check(), false);
});
