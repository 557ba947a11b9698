/** What RocketMQ's broker stores for a classic producer is stored here, and survives every way that a message can take. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { viewOf } from '../../src/base/bytes.ts';
import { MIB } from '../../src/base/sizes.ts';
import { QueueOffset } from '../../src/base/units.ts';
import { MESSAGE_LIMITS } from '../../src/broker/common/limits/messages.ts';
import {
  answerSettings,
  DEFAULT_GROUP_TRAITS,
} from '../../src/broker/front/grpc/clients/settings.ts';
import type { Settings } from '../../src/protocol/grpc-v2/types.ts';
import { MESSAGE_PROPERTY } from '../../src/protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  type StoredMessage,
} from '../../src/protocol/message/message-record.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../src/protocol/remoting/frame.ts';
import { aPoll, receiveMessages } from '../grpc/requests.ts';
import { classicPull, openBothPorts } from './both-ports.ts';
import { GROUP, openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { type ClassicClient, numberIn } from './classic-client.ts';

type Properties = Readonly<Record<string, string>>;

const HEADER = { a: 'producers', b: TOPIC, c: 'TBW102', d: 4, e: 0, f: 0, g: 1 };
const textOf = (properties: Properties) =>
  Object.entries(properties)
    .map(([name, value]) => `${name}\x01${value}\x02`)
    .join('');
const many = (count: number): Properties =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`p${i}`, 'v']));

function send(
  client: ClassicClient,
  properties: Properties,
  more = {},
  body: string | Uint8Array = 'hello',
) {
  const i = textOf({ UNIQ_KEY: 'A1', WAIT: 'true', ...properties });
  return client.ask(REQUEST.sendMessageV2, { ...HEADER, i, ...more }, body);
}

function pop(client: ClassicClient, consumerGroup: string): Promise<Frame> {
  const limits = { queueId: -1, maxMsgNums: 32, invisibleTime: 30_000, pollTime: 0 };
  const asked = { bornTime: 0, initMode: 1, exp: '*', expType: 'TAG', order: false };
  return client.ask(REQUEST.popMessage, { consumerGroup, topic: TOPIC, ...limits, ...asked });
}

function only({ body, remark }: Frame): StoredMessage {
  ok(body.length > 0, remark ?? 'no message');
  equal(viewOf(body).getUint32(0), body.length);
  return decodeMessageRecord(body);
}

function holds(message: StoredMessage, wanted: Properties): void {
  for (const [name, value] of Object.entries(wanted)) equal(message.properties.get(name), value);
}

async function start(t: TestContext, options: Parameters<typeof openBothPorts>[1] = {}) {
  const fixture = await openBothPorts(t, options);
  return { ...fixture, client: await fixture.connect() };
}

const LARGEST = MESSAGE_LIMITS.separatedSizeBytesMax;
const STORED: readonly (readonly [string, Properties])[] = [
  ['a line break and a tab in a property', { 'a\tb': 'one\r\ntwo\t\x1b[0m\x00' }],
  ['a blank property name', { ' ': 'v' }],
  ['a line break and a tab in keys', { KEYS: 'a\nb \t' }],
  ['a key that is longer than a database key', { KEYS: `${'k'.repeat(20_000)} other` }],
  ['1,000 keys', { KEYS: Object.keys(many(1_000)).join(' ').replaceAll('p', '') }],
  ['the tag a||b', { TAGS: 'a||b' }],
  ['a blank tag', { TAGS: ' ' }],
  ['a line break in the tag', { TAGS: 'a\n' }],
  ['200 properties', many(200)],
  ['3,000 properties', many(3_000)],
  ['20 KB of properties', { large: 'x'.repeat(20_000) }],
  ['the most that fits', { UNIQ_KEY: '語'.repeat(128), a: 'x'.repeat(LARGEST - 3) }],
  ['a long trace context', { TRACE_CONTEXT: 't\n'.repeat(4_000) }],
  ['a buyer id and an instance id', { BUYER_ID: 'b-1', INSTANCE_ID: 'i-1' }],
  ['a correlation id without a request', { CORRELATION_ID: 'c-1', TTL: 'long' }],
  ['a reply address', { CORRELATION_ID: 'c-1', REPLY_TO_CLIENT: 'c@1', TTL: '3000' }],
];

for (const [what, properties] of STORED) {
  test(`a message with ${what} is delivered, found, retried, buried and replayed`, async (t) => {
    const { client, clock, grpc, replica, serve } = await start(t);
    const sent = await send(client, properties);
    equal(sent.code, CODE.success, sent.remark ?? '');
    const first = only(await classicPull(client));
    holds(first, properties);
    holds(only(await pop(client, 'popping')), properties);

    const { KEYS, TAGS = null } = properties;
    const keys = KEYS?.split(' ') ?? [];
    const [topic, group] = [TOPIC, 'other'].map((name) => ({ resourceNamespace: '', name }));
    const poll = aPoll({ group, messageQueue: { topic } });
    const [received] = await receiveMessages(grpc.connect('c'), poll);
    deepEqual([received?.systemProperties?.tag, received?.systemProperties?.keys], [TAGS, keys]);
    for (const [name, value] of Object.entries(properties)) {
      equal(received?.userProperties[name], /^[A-Z_]+$/.test(name) ? undefined : value);
    }
    for (const key of [keys[0], keys.at(-1)]) {
      if (key !== undefined)
        deepEqual(replica.state.findByKey(TOPIC, key, 2), [first.physicalOffset]);
    }

    const sendBack = async ({ physicalOffset: offset }: StoredMessage, delayLevel: number) => {
      const answer = await client.ask(REQUEST.consumerSendMessageBack, {
        group: GROUP,
        offset,
        delayLevel,
      });
      equal(answer.code, CODE.success, answer.remark ?? '');
    };
    await sendBack(first, 1);
    await clock.advanceSettling(1_000);
    const retried = only(await classicPull(client, `%RETRY%${GROUP}`));
    holds(retried, properties);
    await sendBack(retried, -1);
    const letter = only(await classicPull(client, `%DLQ%${GROUP}`, 'reader'));
    holds(letter, properties);

    // A consumer that hears no answer sends a copy with all that it has received.
    const copy = { b: '%RETRY%copying', j: 1, l: 16 };
    const copied = await send(client, Object.fromEntries(letter.properties), copy);
    equal(copied.code, CODE.success, copied.remark ?? '');
    const order = { group: GROUP, offsets: [QueueOffset(0)], runId: 'r', isRepeated: false };
    await serve({ kind: 'deadLetterReplay', ...order, copyTo: 'again' }, 'deadLettersReplayed');
    holds(only(await classicPull(client, 'again')), properties);
  });
}

test('a negative level or time means no delay, and the flag reaches a member that pops', async (t) => {
  const { client } = await start(t);
  const names = ['DELAY', 'TIMER_DELAY_SEC', 'TIMER_DELAY_MS', 'TIMER_DELIVER_MS'];
  for (const name of names) {
    equal((await send(client, { [name]: '-1', UNIQ_KEY: name }, { h: -7 })).code, CODE.success);
    const popped = only(await pop(client, GROUP));
    deepEqual([popped.properties.get('UNIQ_KEY'), popped.flag | 0], [name, -7]);
  }
});

test('a message that is sent on does not keep the mark of a retry', async (t) => {
  const { client } = await start(t);
  await send(client, { [MESSAGE_PROPERTY.descent]: '1' });
  equal(only(await classicPull(client)).properties.has(MESSAGE_PROPERTY.descent), false);
});

test('an empty id, a first check of -1 and the topic BenchmarkTest are accepted', async (t) => {
  const { client } = await start(t);
  equal((await send(client, { UNIQ_KEY: '' }, { b: 'BenchmarkTest' })).code, CODE.success);
  ok(only(await classicPull(client, 'BenchmarkTest')).properties.get('UNIQ_KEY'));
  const half = { PGROUP: 'producers', TRAN_MSG: 'true', CHECK_IMMUNITY_TIME_IN_SECONDS: '-1' };
  equal((await send(client, half, { f: 4 })).code, CODE.success);
});

test('what no record can hold, or no consumer would get, is refused', async (t) => {
  const { client, replica } = await start(t);
  for (const [properties, cause] of [
    [{ a: 'x'.repeat(LARGEST - 2) }, /28801 bytes with their separators/],
    [{ a: 'b\x01c' }, /separate properties/],
    [{ TAGS: 'b\x01c' }, /separate properties/],
    [{ KEYS: 'b\x01c' }, /separate properties/],
    [{ BUYER_ID: 'b\x01c' }, /separate properties/],
    [{ TRACE_CONTEXT: 'b\x01c' }, /separate properties/],
    [{ INNER_MULTI_DISPATCH: '%LMQ%a,%LMQ%b' }, /no light message queues/],
  ] as const) {
    match((await send(client, properties)).remark ?? '', cause);
  }
  equal(replica.state.queueRange(TOPIC, 0).next, 0);
});

test('a batch of more than 1,024 messages is stored in order', async (t) => {
  const { client, replica } = await start(t);
  const parts = Array.from({ length: 2_000 }, (_, i) => {
    const [body, properties] = [`Hello ${i}`, textOf({ UNIQ_KEY: `B${i}`, KEYS: `Order${i}` })];
    const part = Buffer.alloc(22 + body.length + properties.length);
    part.writeUInt32BE(part.length, 0);
    part.writeUInt32BE(body.length, 16);
    part.write(body, 20);
    part.writeUInt16BE(properties.length, 20 + body.length);
    part.write(properties, 22 + body.length);
    return part;
  });
  const fields = { ...HEADER, i: '', m: true };
  const answer = await client.ask(REQUEST.sendBatchMessage, fields, Buffer.concat(parts));
  deepEqual([answer.code, numberIn(answer, 'queueOffset')], [CODE.success, 0]);
  equal(answer.fields.get('msgId')?.split(',').length, parts.length);
  const last = replica.state.queueUnit(TOPIC, 0, QueueOffset(parts.length - 1));
  deepEqual(replica.state.findByKey(TOPIC, 'Order1999', 2), [last?.physicalOffset]);
});

test('small messages with large properties share no entry that is too large', async (t) => {
  const { gateway, replica } = await start(t);
  const propose = t.mock.method(replica, 'propose');
  const context = { deadlineAtMonotonicMs: 60_000, signal: new AbortController().signal };
  const userProperties = { large: 'x'.repeat(28_000) };
  const sends = Array.from({ length: 100 }, () =>
    gateway.call({ kind: 'send', messages: [outgoing({ userProperties })] }, context),
  );
  await Promise.all(sends);
  for (const call of propose.mock.calls) ok(call.arguments[0].records.length < 2 * MIB);
});

test('a body of 4 MiB passes where the setting allows it', async (t) => {
  const body = Buffer.alloc(4 * MIB, 'x');
  await rejects((await openBroker()).send({ body }), /setting body-size-bytes-max/);
  const { client } = await start(t, { bodySizeBytesMax: body.length });
  equal((await send(client, {}, {}, Buffer.alloc(body.length + 1))).code, CODE.messageIllegal);
  equal((await send(client, {}, {}, body)).code, CODE.success);
  const pulled = only(await classicPull(client));
  equal(only(await pop(client, 'popping')).body.length, body.length);
  const back = { group: GROUP, offset: pulled.physicalOffset, delayLevel: -1 };
  equal((await client.ask(REQUEST.consumerSendMessageBack, back)).code, CODE.success);
  equal(only(await classicPull(client, `%DLQ%${GROUP}`, 'reader')).body.length, body.length);
  const producer = { publishing: {}, subscription: null } as Settings;
  const told = answerSettings(producer, DEFAULT_GROUP_TRAITS, body.length);
  equal(told?.publishing?.maxBodySize, body.length);
});
