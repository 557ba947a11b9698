/** A body of 4 MiB is accepted, although some gRPC clients cannot read it. The client of these tests has their limit. */

import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { deflateSync, gzipSync } from 'node:zlib';
import { MIB } from '../../src/base/sizes.ts';
import { CODE } from '../../src/broker/front/grpc/status-codes.ts';
import { ENCODING } from '../../src/protocol/grpc-v2/enums.ts';
import {
  aMessage,
  aPoll,
  codeOfAnswer,
  type ReceivedElement,
  receiveMessages,
  send,
} from '../grpc/requests.ts';
import { setUp } from '../grpc/set-up.ts';
import { openBothPorts } from './both-ports.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { PullingMember } from './pulling-member.ts';

const LETTERS = `%DLQ%${GROUP}`;
const topic = { name: TOPIC };
const POLL = aPoll({ messageQueue: { topic } });
const body = Buffer.alloc(4 * MIB, 'x');

async function start(
  t: TestContext,
  language: string,
  options: Parameters<typeof openBothPorts>[1] = {},
) {
  const fixture = await openBothPorts(t, { isFounder: true, ...options });
  const client = fixture.grpc.connect('c');
  client.metadata.set('x-mq-language', language);
  await client.call('heartbeat', { group: { name: GROUP }, clientType: 3 });
  return {
    ...fixture,
    client,
    statusOf: async (poll = POLL) =>
      (await client.collect<ReceivedElement>('receiveMessage', poll))[0]?.status,
    reasons: async () => {
      await fixture.grpc.until(() => fixture.broker.counters.deadLettered > 0, 'a dead letter');
      return (await new PullingMember(fixture).letters()).map(({ death }) => death?.reason);
    },
  };
}

test('a new cluster takes a body of 4 MiB, and not a byte more', async (t) => {
  const { client, receive } = await start(t, 'JAVA');
  equal(codeOfAnswer(await send(client, aMessage({}, { topic, body }))), CODE.ok);
  const larger = aMessage({ messageId: 'm2' }, { body: Buffer.alloc(body.length + 1) });
  equal(codeOfAnswer(await send(client, larger)), CODE.messageBodyTooLarge);
  equal((await receive())[0]?.body.length, body.length);
});

for (const language of ['HTTP', 'DOT_NET', 'RUST']) {
  test(`a consumer that calls itself ${language} is told of a message that it cannot read, and gets the next one of its key`, async (t) => {
    const scene = await start(t, language);
    const fitting = body.subarray(2_000);
    await scene.send({ messageId: 'large', messageGroup: 'k', body });
    await scene.send({ messageId: 'next', messageGroup: 'k', body: fitting });
    match(
      (await scene.statusOf())?.message ?? '',
      /Message large .* dead letter in topic "%DLQ%billing"/,
    );
    deepEqual(await scene.reasons(), ['tooLarge']);
    equal((await receiveMessages(scene.client, POLL))[0]?.body.length, fitting.length);
    match(JSON.stringify(scene.grpc.logged), /grpc.message_too_large/);
  });
}

test('the Rust client, which does not expand gzip, gets no body that is too large without it', async (t) => {
  const scene = await start(t, 'RUST');
  await scene.send({ body: gzipSync(body), bodyEncoding: 'gzip' });
  equal((await scene.statusOf())?.code, CODE.messageBodyTooLarge);
});

const LARGE = body.subarray(6 * 1_024);
const HUGE = deflateSync(Buffer.alloc(9 * MIB));

for (const [language, version, what, stored, delivered] of [
  ['JAVA', '5.0.5', 'a large classic body', deflateSync(LARGE), LARGE],
  ['JAVA', '5.0.7', 'a gzip body', gzipSync('small'), Buffer.from('small')],
  ['CPP', '5.0.0', 'a large classic body', deflateSync(LARGE), LARGE],
  ['RUST', '5.0.0', 'a large classic body', deflateSync(LARGE), LARGE],
  ['RUST', '5.0.0', 'a gzip body', gzipSync('small'), Buffer.from('small')],
  ['JAVA', '5.0.8', 'a large classic body', deflateSync(LARGE), gzipSync(LARGE)],
  ['JAVA', '5.0.5', 'zlib that is too large for the broker', HUGE, HUGE],
  ['DOT_NET', '5.1.0', 'zlib that is too large for the broker', HUGE, 'tooLarge'],
  ['JAVA', '5.2.2', 'damaged zlib', deflateSync('small').subarray(0, -1), 'givenUp'],
  ['CPP', '5.0.0', 'damaged gzip', gzipSync('small').subarray(0, -1), 'givenUp'],
] as const) {
  const outcome = typeof delivered === 'string' ? 'a dead letter' : 'delivered in a form it reads';
  test(`for ${language} ${version}, ${what} is ${outcome}`, async (t) => {
    const scene = await start(t, language);
    scene.client.metadata.set('x-mq-client-version', version);
    await scene.send({ body: stored, bodyEncoding: 'gzip' });
    if (typeof delivered === 'string') {
      match((await scene.statusOf())?.message ?? '', /dead letter/);
      deepEqual(await scene.reasons(), [delivered]);
      return;
    }
    const [message] = await receiveMessages(scene.client, POLL);
    const isPlain = delivered === LARGE || delivered.toString() === 'small';
    deepEqual(
      [delivered.equals(message!.body), message?.systemProperties?.bodyEncoding],
      [true, isPlain ? ENCODING.identity : ENCODING.gzip],
    );
  });
}

test('such a dead letter is not copied again', async (t) => {
  const scene = await start(t, 'HTTP');
  await scene.send({ body });
  await scene.statusOf();
  await scene.reasons();
  const status = await scene.statusOf(aPoll({ messageQueue: { topic: { name: LETTERS } } }));
  equal(status?.code, CODE.messageBodyTooLarge);
  await scene.clock.advanceSettling(100);
  deepEqual(await scene.reasons(), ['tooLarge']);
});

test('a transaction that its producer cannot be asked about does not break the check of the next', async (t) => {
  const { clock, gateway, send, sessions } = await openBothPorts(t, { isFounder: true });
  const { connect, logged } = await setUp(t, { gateway, ...sessions });
  const producer = connect('p');
  producer.metadata.set('x-mq-language', 'HTTP');
  const telemetry = producer.telemetry();
  telemetry.say({ settings: { clientType: 1, publishing: { topics: [topic] } } });
  await telemetry.commands(1);
  await send({ messageId: 'large', isTransactional: true, body });
  await send({ messageId: 'small', isTransactional: true });
  await clock.advanceSettling(10_000);
  match(JSON.stringify(logged), /grpc.check_too_large/);
  match(JSON.stringify((await telemetry.commands(2))[1]), /"messageId":"small"/);
});

test('a producer is not asked about a compressed body that it would misread', async (t) => {
  const { clock, gateway, send, sessions } = await openBothPorts(t, { isFounder: true });
  const { connect } = await setUp(t, { gateway, ...sessions });
  const [cpp, go] = ['CPP', 'GO'].map((language) => {
    const producer = connect(language);
    producer.metadata.set('x-mq-language', language);
    const telemetry = producer.telemetry();
    telemetry.say({ settings: { clientType: 1, publishing: { topics: [topic] } } });
    return telemetry;
  });
  await Promise.all([cpp!.commands(1), go!.commands(1)]);
  for (const body of [gzipSync('a'), gzipSync('b'), deflateSync('c')]) {
    const messageId = body[0] === 0x1f ? 'gzip' : 'zlib';
    await send({ messageId, isTransactional: true, body, bodyEncoding: 'gzip' });
  }
  await clock.advanceSettling(10_000);
  match(JSON.stringify((await cpp!.commands(2))[1]), /"messageId":"zlib"/);
  match(JSON.stringify((await go!.commands(3))[2]), /"messageId":"gzip"/);
});
