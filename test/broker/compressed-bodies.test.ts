/** Bodies that are far larger once they are expanded, or cannot be expanded, on every way out of a broker. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { deflateSync, gunzipSync, gzipSync } from 'node:zlib';
import { totalSizeBytes } from '../../src/base/bytes.ts';
import { MIB } from '../../src/base/sizes.ts';
import { QueueOffset } from '../../src/base/units.ts';
import type { DeliveredMessage, OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { CONSUME_LIMITS } from '../../src/broker/common/limits/consume.ts';
import { toWireMessage } from '../../src/broker/front/grpc/delivery.ts';
import { CODE } from '../../src/broker/front/grpc/status-codes.ts';
import { expandedBody } from '../../src/cli/message/body.ts';
import { contentOf } from '../../src/client/messaging/messages.ts';
import { threadExpander } from '../../src/node/broker/expander.ts';
import { expandBodies } from '../../src/protocol/compression/compressed-body.ts';
import type { WireMessage } from '../../src/protocol/grpc-v2/types.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE as REQUEST } from '../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../src/protocol/remoting/requests.ts';
import type { Answer } from '../grpc/raw-client.ts';
import { classicPull, openBothPorts } from './both-ports.ts';
import { type Fixture, GROUP, openBroker, TOPIC, timeOut } from './broker-fixture.ts';
import { numberIn } from './classic-client.ts';
import { repetitiveZstd } from './compressed-samples.ts';

const PLAIN = Buffer.alloc(MIB, 'x');
const [ZLIB, GZIP] = [deflateSync(PLAIN), gzipSync(PLAIN)];
const SMALL = deflateSync('small');
const TOO_LARGE = Buffer.alloc(9 * MIB);
const ANSWER_BYTES_MAX = CONSUME_LIMITS.batchSizeBytesMax;
const INVISIBLE_MS = 30_000;
const names = { consumerGroup: GROUP, topic: TOPIC };

const times = (count: number, body: Uint8Array) => new Array<Uint8Array>(count).fill(body);
const numbered = (count: number) => Array.from({ length: count }, (_, at) => `m${at}`);
const idsOf = (messages: readonly DeliveredMessage[]) => messages.map((each) => each.messageId);
const bodyBytesOf = (messages: readonly { readonly body: Uint8Array }[]) =>
  totalSizeBytes(messages.map(({ body }) => body));

/** Into one queue, as m0, m1 and so on. */
async function store(
  { send, serve }: Fixture,
  bodies: readonly Uint8Array[],
  more: Partial<OutgoingMessage> = {},
): Promise<void> {
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (const [at, body] of bodies.entries()) {
    await send({ messageId: `m${at}`, keys: ['k'], body, bodyEncoding: 'gzip', ...more });
  }
}

/** The answers up to the first empty one. */
async function answersOf<T>(next: () => Promise<readonly T[]>): Promise<readonly (readonly T[])[]> {
  const answers: (readonly T[])[] = [];
  for (let answer = await next(); answer.length > 0; answer = await next()) answers.push(answer);
  return answers;
}

async function start(t: TestContext, bodies: readonly Uint8Array[]) {
  const fixture = await openBothPorts(t);
  await store(fixture, bodies);
  const client = await fixture.connect();
  const pop = async () => {
    const limits = { queueId: -1, maxMsgNums: 32, invisibleTime: INVISIBLE_MS, pollTime: 0 };
    const asked = { bornTime: 0, initMode: 0, exp: '*', expType: 'TAG', order: false };
    const answer = await client.ask(REQUEST.popMessage, { ...names, ...limits, ...asked });
    return decodeMessageRecords(answer.body);
  };
  let queueOffset = 0;
  const pull = async () => {
    const answer = await client.ask(REQUEST.pullMessage, {
      ...names,
      queueId: 0,
      queueOffset,
      maxMsgNums: 32,
      commitOffset: 0,
      subVersion: 0,
      sysFlag: PULL_FLAG.subscription,
      subscription: '*',
      suspendTimeoutMillis: 0,
    });
    queueOffset = numberIn(answer, 'nextBeginOffset');
    return decodeMessageRecords(answer.body);
  };
  const letters = async () => {
    const list = {
      kind: 'deadLetterList',
      group: GROUP,
      from: QueueOffset(0),
      countMax: 9,
    } as const;
    return (await fixture.serve(list, 'deadLetters')).letters.map(({ body }) => Buffer.from(body));
  };
  return { ...fixture, client, letters, pop, pull };
}

test('a POP consumer gets 32 bodies of 1 MiB as the Java client compressed them', async (t) => {
  const { pop } = await start(t, times(32, ZLIB));
  const messages = await pop();
  deepEqual(messages.map(messageIdOf), numbered(32));
  ok(messages.every(({ body, sysFlag }) => sysFlag === 1 && ZLIB.equals(body)));
});

for (const way of ['pop', 'pull'] as const) {
  test(`a classic ${way} is limited by the size of gzip bodies after expansion`, async (t) => {
    const answers = await answersOf((await start(t, times(20, GZIP)))[way]);
    deepEqual(answers.flat().map(messageIdOf), numbered(20));
    ok(answers.every((answer) => bodyBytesOf(answer) <= ANSWER_BYTES_MAX));
    for (const { body, reconsumeTimes, sysFlag } of answers.flat()) {
      deepEqual([PLAIN.equals(body), reconsumeTimes, sysFlag], [true, 0, 0]);
    }
  });

  test(`a classic ${way} gives a damaged body alone, and not as compressed`, async (t) => {
    const bad = [GZIP.subarray(0, 100), Buffer.from('not compressed')];
    const bodies = bad.flatMap((body) => [gzipSync('good'), body]);
    const answers = await answersOf((await start(t, bodies))[way]);
    deepEqual(
      answers.map((answer) => answer.map(({ body, sysFlag }) => [sysFlag, Buffer.from(body)])),
      bad.flatMap((body) => [[[0, Buffer.from('good')]], [[0, body]]]),
    );
  });

  test(`a classic ${way} makes a dead letter of a body that is too large to expand, unless it is zlib`, async (t) => {
    const foreign = [gzipSync(TOO_LARGE), repetitiveZstd(129)];
    const scene = await start(t, [...foreign, deflateSync(TOO_LARGE)]);
    const answers = [await scene[way](), await scene[way](), await scene[way]()];
    deepEqual(
      answers.flat().map((message) => [messageIdOf(message), message.sysFlag]),
      [['m2', 1]],
    );
    deepEqual(await scene.letters(), foreign);
  });
}

test('a classic pull verifies each body, and one that is too large to expand comes last', async (t) => {
  const bodies = [SMALL, ZLIB.subarray(0, 100), SMALL, deflateSync(TOO_LARGE), SMALL, SMALL];
  const answers = await answersOf((await start(t, bodies)).pull);
  deepEqual(
    answers.map((answer) => answer.map(messageIdOf).join()),
    ['m0,m1', 'm2', 'm3', 'm4,m5'],
  );
  deepEqual(
    answers.flat().map(({ body, sysFlag }) => [Buffer.from(body), sysFlag]),
    bodies.map((body, at) => [body, at === 1 ? 0 : 1]),
  );
});

test('the only body of a classic pull reaches the listener if it is damaged', async (t) => {
  const { pull } = await start(t, [SMALL.subarray(0, -1)]);
  deepEqual(
    (await pull()).map(({ sysFlag }) => sysFlag),
    [0],
  );
});

test('a classic pull finds damage behind the limit of expansion', async (t) => {
  const { pull } = await start(t, [deflateSync(TOO_LARGE).subarray(0, -1)]);
  deepEqual(
    (await pull()).map(({ sysFlag }) => sysFlag),
    [0],
  );
});

test('a pull of its own dead letters gets such a body as it is stored, and copies nothing', async (t) => {
  const large = gzipSync(TOO_LARGE);
  const { client, letters, pull } = await start(t, [large]);
  await pull();
  const [letter] = decodeMessageRecords((await classicPull(client, `%DLQ%${GROUP}`)).body);
  deepEqual([letter?.sysFlag, await letters()], [0, [large]]);
});

test('classic consumers, of which Go and C++ read only zlib, get Zstandard expanded', async (t) => {
  const [message] = await (await start(t, [repetitiveZstd(1)])).pull();
  deepEqual([message?.body.length, message?.sysFlag], [64 * 1_024, 0]);
});

test('a classic search is limited by the size after expansion', async (t) => {
  const { client } = await start(t, times(20, GZIP));
  const asked = { topic: TOPIC, key: 'k', maxNum: 32, beginTimestamp: 0, endTimestamp: 2 ** 50 };
  const found = decodeMessageRecords((await client.ask(REQUEST.queryMessage, asked)).body);
  deepEqual(found.map(messageIdOf), ['m19', 'm18', 'm17', 'm16', 'm15']);
  ok(found.every(({ body }) => PLAIN.equals(body)));
});

test('a gRPC pull is limited by the size after expansion, and goes on behind its last message', async (t) => {
  const { grpc } = await start(t, times(8, ZLIB));
  const client = grpc.connect('puller');
  let offset = 0;
  const answers = await answersOf(async () => {
    const queue = { group: { name: GROUP }, messageQueue: { topic: { name: TOPIC }, id: 0 } };
    const elements = await client.collect<Answer & { message?: WireMessage; nextOffset?: number }>(
      'pullMessage',
      { ...queue, offset, batchSize: 32 },
    );
    offset = elements.at(-1)?.nextOffset ?? 0;
    return elements.flatMap(({ message }) => message ?? []);
  });
  deepEqual(answers.map(bodyBytesOf), [3 * MIB, 3 * MIB, 2 * MIB]);
  deepEqual(
    answers.flat().map(({ systemProperties }) => systemProperties?.messageId),
    numbered(8),
  );
});

test('a gRPC pull gets a body in a form that its client reads, or stops before it', async (t) => {
  const large = Buffer.alloc(4 * MIB - 1_024);
  const { grpc } = await start(t, [
    deflateSync(large),
    deflateSync(TOO_LARGE),
    ZLIB.subarray(0, 99),
  ]);
  const client = grpc.connect('puller');
  client.metadata.set('x-mq-language', 'RUST');
  const pullAt = (offset: number) =>
    client.collect<Answer & { message?: WireMessage; nextOffset?: number }>('pullMessage', {
      group: { name: GROUP },
      messageQueue: { topic: { name: TOPIC }, id: 0 },
      offset,
      batchSize: 32,
    });
  const [, first, end] = await pullAt(0);
  deepEqual([first?.message?.body.length, end?.nextOffset], [large.length, 1]);
  deepEqual(
    [await pullAt(1), await pullAt(2)].map((all) => all.map(({ status }) => status?.code)),
    [[CODE.messageBodyTooLarge], [CODE.messageCorrupted]],
  );
});

test('polls that wait together share large bodies, each once and at its first attempt', async () => {
  let expandedCount = 0;
  const broker = await openBroker({
    expander: async (expansion) => {
      const expanded = expandBodies(expansion);
      expandedCount += expanded.length;
      return expanded;
    },
  });
  await store(broker, times(12, ZLIB));
  const polls = ['a', 'b', 'c', 'd'].map((clientId) => broker.receive({ clientId, batchSize: 32 }));
  const answers = await Promise.all(polls);
  // A poll that may not wait ends when those before it are planned to take everything.
  answers.push(...(await answersOf(() => broker.receive({ batchSize: 32 }))));
  deepEqual(idsOf(answers.flat()), numbered(12));
  ok(answers.every((answer) => bodyBytesOf(answer) <= ANSWER_BYTES_MAX));
  ok(answers.flat().every(({ attempt, body }) => attempt === 1 && PLAIN.equals(body)));
  equal(expandedCount, 12);
});

test('a cut answer keeps the order of a message group', async () => {
  const broker = await openBroker();
  await store(broker, times(8, ZLIB), { messageGroup: 'account' });
  const answers = await answersOf(async () => {
    const messages = await broker.receive({ batchSize: 32 });
    for (const { handle } of messages) await broker.ack(handle);
    return messages;
  });
  deepEqual(idsOf(answers.flat()), numbered(8));
});

test('messages that come back, and an answer that is asked for again, are limited too', async () => {
  const broker = await openBroker();
  await store(broker, times(5, ZLIB));
  equal((await broker.receive({ isClassic: true, invisibleMs: INVISIBLE_MS })).length, 5);
  await broker.clock.advanceSettling(INVISIBLE_MS);
  const first = await broker.receive({ attemptId: 'lost' });
  const again = await broker.receive({ attemptId: 'lost' });
  deepEqual([idsOf(first), idsOf(again), bodyBytesOf(again)], [numbered(3), numbered(3), 3 * MIB]);
  deepEqual(
    (await broker.receive()).map(({ attempt, messageId }) => [messageId, attempt]),
    [
      ['m3', 2],
      ['m4', 2],
    ],
  );
});

test('of 32 zstd bodies of 518 bytes a poll gets one, as gzip that a client of 4 MiB can take', async () => {
  const broker = await openBroker({ expander: threadExpander({ error: () => {} }) });
  const body = repetitiveZstd(128);
  equal(body.length, 518);
  await store(broker, times(32, body));
  const [message, ...others] = await broker.receive({ batchSize: 32 });
  deepEqual([message?.bodyEncoding, others], ['gzip', []]);
  equal(gunzipSync(message!.body).length, 8 * MIB);
  equal(contentOf(toWireMessage(message!, null, '')).body.length, 8 * MIB);
});

test('while a body is being expanded the broker takes sends and serves other groups', async () => {
  const held: (() => void)[] = [];
  const broker = await openBroker({
    expander: (expansion) =>
      new Promise((resolve) => held.push(() => resolve(expandBodies(expansion)))),
  });
  await store(broker, [SMALL]);
  const waiting = broker.receive();
  await broker.send({ messageId: 'next' });
  deepEqual(idsOf(await broker.receive({ group: 'classic', isClassic: true })), ['m0', 'next']);
  equal(held.length, 1);
  held[0]?.();
  equal(Buffer.from((await waiting)[0]!.body).toString(), 'small');
});

test('a body that cannot be expanded comes alone, holds up nobody, and ends as a dead letter', async () => {
  const broker = await openBroker();
  const bad = [ZLIB.subarray(0, 100), deflateSync(TOO_LARGE)];
  await store(broker, [SMALL, ...bad, SMALL, SMALL]);
  const limit = { kind: 'groupChange', group: GROUP, mayCreate: true, maxAttempts: 1 } as const;
  await broker.serve(limit, 'groupChanged');
  const answers = await answersOf(() => broker.receive({ invisibleMs: INVISIBLE_MS }));
  deepEqual(answers.map(idsOf), [['m0'], ['m1'], ['m2'], ['m3', 'm4']]);
  const good = answers.flat().filter(({ bodyEncoding }) => bodyEncoding === 'identity');
  await broker.ack(...good.map(({ handle }) => handle));
  await timeOut(broker, INVISIBLE_MS);
  const list = { kind: 'deadLetterList', group: GROUP, from: QueueOffset(0), countMax: 9 } as const;
  const { letters } = await broker.serve(list, 'deadLetters');
  deepEqual(
    letters.map(({ body }) => Buffer.from(body)),
    bad,
  );
});

test('lists for operators have every message within the size of one answer, and the command line reads them', async () => {
  const broker = await openBroker();
  const { receive, serve } = broker;
  await store(broker, times(20, ZLIB));
  const limit = { kind: 'groupChange', group: GROUP, mayCreate: true, maxAttempts: 1 } as const;
  await serve(limit, 'groupChanged');
  await receive({ isClassic: true, batchSize: 32, invisibleMs: INVISIBLE_MS });
  await timeOut(broker, INVISIBLE_MS);
  const [from, asked] = [QueueOffset(0), { topic: TOPIC, countMax: 32 }];
  const found = await serve({ kind: 'messageFind', ...asked, id: 'k' }, 'messagesFound');
  const browse = { kind: 'messageBrowse', ...asked, queueId: 0, queueOffset: from } as const;
  const list = { kind: 'deadLetterList', group: GROUP, from, countMax: 32 } as const;
  const lists = [
    found.messages.map(({ message }) => message),
    (await serve(browse, 'messagesBrowsed')).messages,
    (await serve(list, 'deadLetters')).letters,
  ];
  for (const messages of lists) {
    equal(messages.length, 20);
    ok(bodyBytesOf(messages) <= ANSWER_BYTES_MAX);
    ok(messages.every((message) => PLAIN.equals(expandedBody(message))));
  }
});

test('open transactions with one key fit in an answer', async () => {
  const broker = await openBroker();
  await store(broker, times(8, PLAIN), { isTransactional: true, bodyEncoding: 'identity' });
  const asked = { topic: TOPIC, id: 'k', onlyParked: false, countMax: 0 };
  const { transactions } = await broker.serve(
    { kind: 'transactionList', ...asked },
    'transactions',
  );
  deepEqual(
    transactions.map(({ message }) => message.body.length / MIB),
    [1, 1, 1, 1, 1, 0, 0, 0],
  );
});

test('a producer is asked about its half message with the body that it sent', async () => {
  const broker = await openBroker();
  const checked: Buffer[] = [];
  broker.sessions.producers.add({
    producersOf: (topic) => ({ topic, isProven: true }),
    check: ({ message }) => checked.push(Buffer.from(message.body)) > 0,
  });
  await store(broker, [ZLIB], { isTransactional: true });
  await broker.clock.advanceSettling(10_000);
  deepEqual(checked, [ZLIB]);
});

test('every message that a classic client gets names the cluster', async (t) => {
  const { client, pop, send } = await start(t, [SMALL, GZIP]);
  const replyTo = { clientId: 'c', correlationId: '1', ttlMs: 1, clusterName: 'its own' };
  await send({ replyTo }, { keys: ['k'], userProperties: { MY_CLUSTER: 'a', b: 'CLUSTER' } });
  await send({ messageId: 'last' });
  const clustersOf = (messages: ReturnType<typeof decodeMessageRecords>) =>
    messages.map(({ properties }) => properties.get('CLUSTER'));
  deepEqual(clustersOf(await pop()), new Array(5).fill('test'));
  const asked = { topic: TOPIC, key: 'k', maxNum: 32, beginTimestamp: 0, endTimestamp: 2 ** 50 };
  const found = decodeMessageRecords((await client.ask(REQUEST.queryMessage, asked)).body);
  deepEqual(clustersOf(found), new Array(3).fill('test'));
  const pulled = decodeMessageRecords((await classicPull(client, TOPIC, 'pullers')).body);
  deepEqual(clustersOf(pulled), ['test', 'test', 'its own', 'test', 'test']);
  equal(pulled[3]?.properties.get('MY_CLUSTER'), 'a');
});
