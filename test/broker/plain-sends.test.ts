/** A classic send is stored and answered in the same way, whether it reaches the leader as a draft or decoded. */

import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import * as api from '@opentelemetry/api';
import fc from 'fast-check';
import { ByteBuilder } from '../../src/base/byte-builder.ts';
import { concatBytes, viewOf } from '../../src/base/bytes.ts';
import { BrokerError, type BrokerGateway } from '../../src/broker/common/broker-api.ts';
import { placeOfId } from '../../src/broker/front/classic/place-id.ts';
import { MessageSpans } from '../../src/broker/front/opentelemetry/message-spans.ts';
import { SentReceipts } from '../../src/broker/front/sessions/sent-receipts.ts';
import { RecordBatch } from '../../src/broker/group/core/leader/record-batch.ts';
import { readMessageAt } from '../../src/broker/group/core/messages/message-reader.ts';
import {
  decodeMessageRecord,
  decodeMessageRecords,
  encodeMessageRecord,
  hostOf,
  messageIdOf,
} from '../../src/protocol/message/message-record.ts';
import {
  DECLINED,
  DRAFT_RECEIPT,
  draftHeadOf,
  draftSizeOf,
  writeDraft,
} from '../../src/protocol/message-draft.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../src/protocol/remoting/frame.ts';
import { ManualClock, settled } from '../memory/manual-clock.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { type Fixture, openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';

interface Sent {
  readonly topic?: string;
  readonly queueId?: number;
  readonly properties: string;
  readonly body?: string;
}

/** @returns the forms of the sends that reach the leader from now on */
function watchLeader(t: TestContext, { broker }: Fixture): string[] {
  const served: string[] = [];
  const serve = broker.serve.bind(broker);
  t.mock.method(broker, 'serve', (...[request, scope]: Parameters<typeof serve>) => {
    const isShort = request.kind === 'sendDrafts' && request.sends.length === 0;
    served.push(isShort ? 'short' : request.kind);
    return serve(request, scope);
  });
  return served;
}

/** @param flag the producer's own */
function batched(properties: string, body = 'x', flag = 0): Buffer {
  const [head, text] = [Buffer.alloc(20), Buffer.from(`..${properties}`)];
  head.writeUInt32BE(head.length + body.length + text.length);
  head.writeInt32BE(flag, 12);
  head.writeUInt32BE(body.length, 16);
  text.writeUInt16BE(text.length - 2);
  return Buffer.concat([head, Buffer.from(body), text]);
}

async function openPort(t: TestContext) {
  const path = { isShort: true };
  const around = (gateway: BrokerGateway): BrokerGateway =>
    // Without `send`, the port decodes every frame.
    new Proxy(gateway, {
      get: (target, name) =>
        name === 'send' && !path.isShort ? undefined : Reflect.get(target, name),
    });
  const fixture = await openClassic(t, { around });
  const served = watchLeader(t, fixture);
  let client = await fixture.connect();
  const breakConnection = async () => {
    await client.hangUp();
    client = await fixture.connect();
  };
  const send = ({ topic = TOPIC, queueId = 0, properties: i, body = 'x' }: Sent) =>
    client.ask(REQUEST_CODE.sendMessageV2, { a: 'g', b: topic, e: queueId, f: 0, g: 17, i }, body);
  const sendBatch = (messages: readonly Buffer[], { topic = TOPIC, properties: i }: Sent) => {
    const fields = { a: 'g', b: topic, e: 1, f: 0, g: 17, i, m: true };
    return client.ask(REQUEST_CODE.sendBatchMessage, fields, Buffer.concat(messages));
  };
  await send({ properties: 'UNIQ_KEY\x01creates the topic' });
  served.length = 0;
  return { ...fixture, path, served, send, sendBatch, breakConnection };
}

/** Every send that the leader knows is then a retry. classic-proof.test.ts shows when a node has that proof. */
function proveEveryRetry(t: TestContext): void {
  const fate = { kind: 'receiptFate', isHeard: false, isUnanswered: true } as const;
  t.mock.method(SentReceipts.prototype, 'answer', async () => fate);
  t.mock.method(SentReceipts.prototype, 'prove', async () => true);
}

type Port = Awaited<ReturnType<typeof openPort>>;

/** The answer and the stored messages, without the port of the client. */
async function outcomeOf({ replica }: Port, { code, remark, fields }: Frame) {
  const places = (fields.get('msgId') ?? '').split(',').flatMap((id) => placeOfId(id) ?? []);
  const read = places.map(({ physicalOffset }) => readMessageAt(replica.log, physicalOffset));
  const stored = (await Promise.all(read)).map((each) => each && { ...each, bornHost: '' });
  return { code, remark, fields: [...fields], stored };
}

const aValue = fc.oneof(
  { weight: 6, arbitrary: fc.constantFrom('v', 'a b', 'a"\\/b') },
  fc.constantFrom(
    '',
    ' ',
    ' a',
    'a ',
    'a a',
    'a  b',
    'a|b',
    'é',
    '订单 订单',
    '订单 \u{1f4e6}',
    '\x85',
    'FIFO',
    '\t',
    '\x01',
    'MAX_OFFSET',
    'v'.repeat(129),
    'v'.repeat(17_000),
  ),
);
const aName = fc.oneof(
  { weight: 6, arbitrary: fc.constantFrom('KEYS', 'TAGS', 'WAIT', 'colour') },
  fc.constantFrom(
    '',
    ' ',
    'DUP_INFO',
    'MSG_REGION',
    'MIN_OFFSET',
    '__proto__',
    '__SHARDINGKEY',
    'MSG_TYPE',
    '名',
    'UNIQ_KEY',
  ),
);
/** A send without an id gets a random one, so neither its two answers nor its retry can be compared. */
const aProperty = fc
  .tuple(aName, aValue)
  .filter(([name, value]) => name !== 'UNIQ_KEY' || value !== '');
const aSend = fc.record({
  topic: fc.constantFrom(TOPIC, TOPIC, TOPIC, 'new', 'no name!', ''),
  queueId: fc.nat(20),
  body: fc.constantFrom('x', 'x', 'y', ''),
  others: fc.array(aProperty, { maxLength: 3 }),
  end: fc.constantFrom('', '\x02'),
});

test('each send has the same answer and record on both paths, and its retry on the other path is recognised', async (t) => {
  proveEveryRetry(t);
  const [short, general] = [await openPort(t), await openPort(t)];
  let [runCount, shortCount] = [0, 0];
  await fc.assert(
    fc.asyncProperty(aSend, async ({ others, end, ...rest }) => {
      // Ids are used again, with other contents.
      const id = ['UNIQ_KEY', `id${runCount % 400}`];
      const pairs = [id, ['run', runCount++], ...others].map((pair) => pair.join('\x01'));
      const sent = { ...rest, properties: pairs.join('\x02') + end };
      [short.path.isShort, general.path.isShort] = [true, false];
      short.served.length = 0;
      const want = await outcomeOf(general, await general.send(sent));
      deepEqual(await outcomeOf(short, await short.send(sent)), want);
      if (short.served.join() === 'short') shortCount++;
      [short.path.isShort, general.path.isShort] = [false, true];
      for (const port of [short, general]) {
        await port.breakConnection();
        deepEqual(await outcomeOf(port, await port.send(sent)), want);
      }
    }),
    { numRuns: 600 },
  );
  ok(shortCount > 60, `${shortCount} sends travelled only as drafts`);
});

const aBatched = fc.record({
  body: fc.oneof({ weight: 20, arbitrary: fc.constantFrom('x', 'yy') }, fc.constant('')),
  flag: fc.oneof({ weight: 20, arbitrary: fc.constant(0) }, fc.constant(7)),
  /** Two messages of a batch may have one id. */
  id: fc.nat(8),
  others: fc.array(aProperty, { maxLength: 1 }),
  end: fc.constantFrom('', '\x02'),
});
const aBatch = fc.record({
  topic: fc.constantFrom(TOPIC, TOPIC, TOPIC, TOPIC, 'new', 'no name!'),
  properties: fc.constantFrom('UNIQ_KEY\x01b', 'UNIQ_KEY\x01b', 'UNIQ_KEY\x01b\x02POP_CK\x01p', ''),
  messages: fc.array(aBatched, { maxLength: 4 }),
  tail: fc.oneof({ weight: 20, arbitrary: fc.constant('') }, fc.constant('rest')),
});

test('each batch has the same answer and records on both paths, and its retry on the other path is recognised', async (t) => {
  proveEveryRetry(t);
  const [short, general] = [await openPort(t), await openPort(t)];
  let [runCount, shortCount] = [0, 0];
  await fc.assert(
    fc.asyncProperty(aBatch, async ({ messages, tail, ...header }) => {
      const run = runCount++;
      const parts = messages.map(({ body, end, flag, id, others }) => {
        const pairs = [['UNIQ_KEY', `id${run}-${id}`], ['run', run], ...others];
        return batched(pairs.map((pair) => pair.join('\x01')).join('\x02') + end, body, flag);
      });
      const outcomeAt = async (port: Port) =>
        outcomeOf(port, await port.sendBatch([...parts, Buffer.from(tail)], header));
      [short.path.isShort, general.path.isShort] = [true, false];
      short.served.length = 0;
      const want = await outcomeAt(general);
      deepEqual(await outcomeAt(short), want);
      if (short.served.join() === 'short' && messages.length > 1) shortCount++;
      [short.path.isShort, general.path.isShort] = [false, true];
      for (const port of [short, general]) {
        await port.breakConnection();
        deepEqual(await outcomeAt(port), want);
      }
    }),
    { numRuns: 200 },
  );
  ok(shortCount > 10, `${shortCount} batches travelled only as drafts`);
});

test('batches and single sends of one turn share a request and a proposal, and each gets its own places', async (t) => {
  const port = await openPort(t);
  const propose = t.mock.method(port.replica, 'propose');
  const ids = [['a', 'b', 'c'], ['d'], ['e', 'f'], ['g']];
  const answers = ids.map((own, queueId) => {
    const texts = own.map((id) => `UNIQ_KEY\x01${id}`);
    const header = { properties: texts.join('\x02'), queueId };
    const parts = texts.map((text) => batched(text));
    return own.length === 1 ? port.send(header) : port.sendBatch(parts, header);
  });
  for (const [at, answer] of answers.entries()) {
    const { stored } = await outcomeOf(port, await answer);
    deepEqual(
      stored.map((each) => each?.properties.get('UNIQ_KEY')),
      ids[at],
    );
  }
  equal(propose.mock.callCount(), port.served.length);
  ok(port.served.length < ids.length && port.served.every((form) => form === 'short'));
});

test('a plain batch has the checksums that the leader of another broker group verifies', async (t) => {
  const port = await openPort(t);
  const decoded: string[] = [];
  const serve = port.broker.serve.bind(port.broker);
  t.mock.method(port.broker, 'serve', (...[request, scope]: Parameters<typeof serve>) => {
    const records = request.kind === 'sendDrafts' ? decodeMessageRecords(request.drafts) : [];
    decoded.push(...records.map(({ body }) => Buffer.from(body).toString()));
    return serve(request, scope);
  });
  const parts = ['a', 'b'].map((id) => batched(`UNIQ_KEY\x01${id}`, id));
  equal((await port.sendBatch(parts, { properties: '' })).code, CODE.success);
  deepEqual([decoded, port.served], [['a', 'b'], ['short']]);
});

test('a send with an empty id gets a new one each time, on both paths', async (t) => {
  const port = await openPort(t);
  const ids = new Set();
  for (const isShort of [true, true, false, false]) {
    port.path.isShort = isShort;
    const answer = await port.send({ properties: 'UNIQ_KEY\x01a\x02UNIQ_KEY\x01' });
    const id = answer.fields.get('transactionId');
    match(id ?? '', /^[0-9a-f-]{36}$/);
    equal((await outcomeOf(port, answer)).stored[0]?.properties.get('UNIQ_KEY'), id);
    ids.add(id);
  }
  equal(ids.size, 4);
});

test('sends that arrive together share a request, and equal ones among them are all stored', async (t) => {
  const port = await openPort(t);
  const ids = Array.from({ length: 300 }, (_, at) => `id${at % 100}`);
  const answers = await Promise.all(
    ids.map((id, at) => port.send({ properties: `UNIQ_KEY\x01${id}`, queueId: (at % 9) - 1 })),
  );
  const places = answers.map(({ fields }) => fields.get('msgId'));
  deepEqual(
    answers.map(({ fields }) => fields.get('transactionId')),
    ids,
  );
  equal(new Set(places).size, 300);
  equal(port.broker.counters.sent, 301);
  ok(port.served.filter((form) => form === 'short').length < 100);
});

test('the sends of a connection keep their order, whichever path each takes', async (t) => {
  const port = await openPort(t);
  let count = 0;
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.constantFrom('plain', 'plain', '不', '\t'), { maxLength: 30 }),
      async (keys) => {
        const answers = await Promise.all(
          keys.map((key) => port.send({ properties: `UNIQ_KEY\x01${count++}\x02KEYS\x01${key}` })),
        );
        const offsets = answers.map(({ fields }) => Number(fields.get('queueOffset')));
        deepEqual(
          offsets,
          offsets.toSorted((a, b) => a - b),
        );
      },
    ),
  );
});

test('a plain send whose time is over is refused and counted', async (t) => {
  const { broker, clock, replica, send } = await openPort(t);
  replica.commitMode = 'held';
  const sending = send({ properties: 'UNIQ_KEY\x01a' });
  while (replica.openCount === 0) await settled();
  await clock.advanceSettling(3_000);
  equal((await sending).code, CODE.serviceNotAvailable);
  equal(broker.counters.rejected.timeout, 1);
});

test('a send with a key beyond ASCII is not decoded by the port', async (t) => {
  const calls: string[] = [];
  const around = (gateway: BrokerGateway): BrokerGateway =>
    withOverrides(gateway, {
      call: (request, context) => {
        calls.push(request.kind);
        return gateway.call(request, context);
      },
    });
  const fixture = await openClassic(t, { around });
  await fixture.send({ messageId: 'creates the topic' });
  const served = watchLeader(t, fixture);
  const send = async (id: string) => {
    const fields = { a: 'g', b: TOPIC, e: 1, f: 0, g: 17, i: `UNIQ_KEY\x01${id}\x02KEYS\x01订单` };
    const answer = await (await fixture.connect()).ask(REQUEST_CODE.sendMessageV2, fields, 'x');
    const place = placeOfId(answer.fields.get('msgId') ?? '')!.physicalOffset;
    return (await readMessageAt(fixture.replica.log, place))?.properties.get('KEYS');
  };
  equal(await send('a'), '订单');
  deepEqual([served, calls], [['short'], []]);
});

const SECRET = 'correct horse';

/** Alice and Bob may publish to the topic, and Eve may not. */
async function openGuarded(
  t: TestContext,
  on: { access: boolean; quota: boolean; spans: boolean },
) {
  const spans = new MessageSpans({ api, clock: new ManualClock(), version: '1' });
  const around = (gateway: BrokerGateway) => (on.spans ? spans.around(gateway) : gateway);
  const fixture = await openClassic(t, { around, accessMode: on.access ? 'enforce' : 'off' });
  const { serve } = fixture;
  await fixture.send({ messageId: 'creates the topic' });
  const rule = { resource: 'topic', pattern: TOPIC, actions: ['pub'], sources: [] } as const;
  for (const user of ['alice', 'bob', 'eve']) {
    await serve({ kind: 'userChange', mayCreate: true, user, secret: SECRET }, 'user');
    const rules = [{ ...rule, isDenied: user === 'eve' }];
    await serve({ kind: 'accessPut', user, rules, isReplaced: false }, 'user');
  }
  if (on.quota) {
    const subject = on.access
      ? ({ scope: 'user', name: 'alice' } as const)
      : ({ scope: 'topic', name: TOPIC } as const);
    const quotas = [{ ...subject, measure: 'send-messages', limit: 3 } as const];
    await serve({ kind: 'quotaPut', quotas, isDryRun: false }, 'quotaPut');
  }
  const kinds = watchLeader(t, fixture);
  let client = await fixture.connect();
  const reconnect = async () => {
    await client.hangUp();
    client = await fixture.connect();
  };
  /** @param changed after signing */
  const send = async (user: string, id: string, changed: object = {}, body = 'x') => {
    const i = `UNIQ_KEY\x01${id}\x02WAIT\x01true`;
    // In the order of their names.
    const fields = { AccessKey: user, a: 'g', b: TOPIC, c: 'TBW102', e: 0, f: 0, g: 17, i };
    const text = `${Object.values(fields).join('')}x`;
    const Signature = createHmac('sha1', SECRET).update(text).digest('base64');
    return client.ask(REQUEST_CODE.sendMessageV2, { ...fields, Signature, ...changed }, body);
  };
  return { ...fixture, kinds, send, reconnect };
}

for (let bits = 0; bits < 8; bits++) {
  const on = { access: (bits & 1) > 0, quota: (bits & 2) > 0, spans: (bits & 4) > 0 };
  test(`a send, its retry and a refusal are each one request of drafts, with ${JSON.stringify(on)}`, async (t) => {
    proveEveryRetry(t);
    const { broker, kinds, reconnect, send } = await openGuarded(t, on);
    const first = await send('alice', 'a');
    await reconnect();
    deepEqual([...(await send('alice', 'a')).fields], [...first.fields]);
    const codes = [first.code];
    for (const id of ['b', 'c', 'd']) codes.push((await send('alice', id)).code);
    const last = on.quota ? CODE.systemBusy : CODE.success;
    deepEqual(codes, [CODE.success, CODE.success, CODE.success, last]);
    deepEqual(kinds, Array(5).fill('short'));
    const { sentDuplicates, rejected } = broker.counters;
    deepEqual([sentDuplicates, rejected.quotaExceeded], [1, on.quota ? 1 : 0]);
  });
}

test('a plain send without the right, or changed after it was signed, does not reach the leader', async (t) => {
  const { kinds, send } = await openGuarded(t, { access: true, quota: false, spans: false });
  // The first header becomes the pattern that later ones are matched against.
  equal((await send('alice', 'a')).code, CODE.success);
  const changes = [
    { a: 'h' },
    { b: 'other' },
    { c: 'other' },
    { e: 1 },
    { g: 18 },
    { i: 'UNIQ_KEY\x01z' },
    { AccessKey: 'bob' },
    { AccessKey: '' },
    { Signature: '' },
    { more: 'x' },
  ];
  for (const changed of changes) equal((await send('alice', 'b', changed)).code, CODE.noPermission);
  equal((await send('alice', 'b', {}, 'y')).code, CODE.noPermission);
  equal((await send('eve', 'b')).code, CODE.noPermission);
  equal(kinds.length, 1);
  equal((await send('bob', 'b')).code, CODE.success);
  equal((await send('bob', 'd\x02KEYS\x01订单')).code, CODE.success);
  equal((await send('bob', 'c', { __ZONE_NAME: 'added later' })).code, CODE.success);
});

test('the drafts of one request are charged to their own users', async (t) => {
  const { kinds, send } = await openGuarded(t, { access: true, quota: true, spans: false });
  const users = Array.from({ length: 10 }, (_, at) => (at % 2 === 0 ? 'alice' : 'bob'));
  const answers = await Promise.all(users.map((user, at) => send(user, `id${at}`)));
  deepEqual(
    answers.flatMap(({ code }, at) => (code === CODE.success ? [] : at)),
    [6, 8],
  );
  ok(kinds.length < users.length);
});

function draftOf(id: string, bornHost = '10.0.0.1:5000'): Buffer {
  const { view, length } = new ByteBuilder().binary(`UNIQ_KEY\x01${id}\x02`);
  const parts = {
    head: draftHeadOf(bornHost),
    queueId: 1,
    bornTimestampMs: 17,
    body: Uint8Array.of(1, 2),
    bodyCrc: 0,
    topic: TOPIC,
    properties: { view, from: 0, to: length },
    added: new ByteBuilder().binary('KEYS\x01k\x02'),
  };
  const draft = Buffer.alloc(draftSizeOf(parts));
  writeDraft(draft, viewOf(draft), 0, parts);
  return draft;
}

test('a placed run is the records that the general encoder writes, with hosts of either kind', () => {
  const hosts = ['10.0.0.1:5000', '[2001:db8::1]:5000'];
  const ids = ['a', 'longer', 'c'];
  for (const [bornHost, storeHost] of hosts.flatMap((a) => hosts.map((b) => [a, b] as const))) {
    const view = viewOf(Buffer.concat(['before', ...ids].map((id) => draftOf(id, bornHost))));
    const run = { view, from: view.getUint32(0), to: view.byteLength, count: 3, isKeyed: false };
    const batch = new RecordBatch(0);
    const place = { queueId: 3, queueOffset: 2 ** 40, storeTimestampMs: 18 };
    batch.addRun(run, { ...place, storeHost: hostOf(storeHost) });
    const { records, messageRecordAt } = batch.proposal();
    const messages = messageRecordAt.map((at) => decodeMessageRecord(records, at));
    deepEqual(messages.map(messageIdOf), ids);
    for (const [at, message] of messages.entries()) {
      const own = { ...place, queueOffset: place.queueOffset + at, bornTimestampMs: 17 };
      deepEqual({ ...message, ...own, bornHost, storeHost }, message);
    }
    deepEqual(records, concatBytes(messages.map(encodeMessageRecord)));
  }
});

test('a draft and its decoded retry are stored once, whichever is being proposed first', async () => {
  const { broker, serve, send } = await openBroker();
  await send({ messageId: 'creates the topic' });
  for (let turns = 0; turns < 12; turns++) {
    for (const first of ['draft', 'retry']) {
      const messageId = `${first}${turns}`;
      const origin = { bornHost: '10.0.0.1:5000', bornTimestampMs: 17 };
      const message = outgoing({
        ...origin,
        messageId,
        body: Uint8Array.of(1, 2),
        tag: null,
        keys: ['k'],
        userProperties: {},
      });
      const ways = [
        () =>
          serve(
            {
              kind: 'sendDrafts',
              topics: [TOPIC],
              quotaUsers: [],
              sends: [],
              drafts: draftOf(messageId),
            },
            'draftsSent',
          ),
        () => serve({ kind: 'send', messages: [message] }, 'sent'),
      ];
      const before = broker.counters.sent;
      const sending: Promise<unknown>[] = [];
      for (const way of first === 'draft' ? ways : ways.toReversed()) {
        sending.push(way());
        for (let turn = 0; turn < turns; turn++) await null;
      }
      await Promise.all(sending);
      equal(broker.counters.sent, before + 1, messageId);
    }
  }
});

test('whatever byte of a draft is changed, it is refused, declined, or stored as a valid record', async () => {
  const { serve, send, replica } = await openBroker();
  await send({ messageId: 'creates the topic' });
  const fates = new Set<string>();
  for (let at = 0; at < draftOf('0000').length; at++) {
    for (const byte of [0, 1, 2, 0x20, 0x80, 0xff]) {
      const drafts = draftOf(
        `${String.fromCharCode(65 + (byte % 26))}${String(at).padStart(3, '0')}`,
      );
      drafts[at] = byte;
      try {
        const { receipts } = await serve(
          { kind: 'sendDrafts', topics: [TOPIC], quotaUsers: [], sends: [], drafts },
          'draftsSent',
        );
        const isDeclined = viewOf(receipts).getUint32(0) === DECLINED;
        fates.add(isDeclined ? 'declined' : 'stored');
        if (isDeclined) continue;
        const place = placeOfId(Buffer.from(receipts).toString('hex', 4))!.physicalOffset;
        const message = (await readMessageAt(replica.log, place))!;
        // A dead letter is made this way.
        encodeMessageRecord(message);
        deepEqual([message.topic, message.sysFlag, message.reconsumeTimes], [TOPIC, 0, 0]);
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        fates.add(error.code);
      }
    }
  }
  deepEqual([...fates].sort(), ['declined', 'messageCorrupted', 'stored']);
});

test('counts that do not match the drafts are refused, and a batch is declined as a whole', async () => {
  const { send, serve } = await openBroker();
  await send({ messageId: 'creates the topic' });
  const stranger = draftOf('c');
  stranger.write('X', stranger.indexOf(TOPIC));
  const drafts = Buffer.concat([draftOf('a'), draftOf('b'), stranger, draftOf('d')]);
  const request = {
    kind: 'sendDrafts',
    topics: [TOPIC],
    drafts,
    quotaUsers: [],
    sends: [],
  } as const;
  for (const counts of [[3], [4, 0], [2, 3]])
    await rejects(serve({ ...request, counts }, 'draftsSent'), { code: 'messageCorrupted' });
  const { receipts, outcomes } = await serve({ ...request, counts: [1, 2, 1] }, 'draftsSent');
  deepEqual(
    [0, 1, 2, 3].map((at) => viewOf(receipts).getUint32(at * DRAFT_RECEIPT.sizeBytes)),
    [1, DECLINED, DECLINED, 1],
  );
  deepEqual(
    outcomes.map(({ number, failure }) => [number, failure]),
    [[1, 'messageCorrupted']],
  );
});

test('a draft for a topic that the request does not name is declined, because rights are checked by those names', async () => {
  const { serve, send } = await openBroker();
  await send({ messageId: 'creates the topic' });
  const request = {
    kind: 'sendDrafts',
    topics: ['other'],
    quotaUsers: [],
    sends: [],
    drafts: draftOf('id'),
  } as const;
  equal(viewOf((await serve(request, 'draftsSent')).receipts).getUint32(0), DECLINED);
});
