/** The short path of classic sends stores and answers what the general path does. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { ByteBuilder } from '../../src/base/byte-builder.ts';
import { viewOf } from '../../src/base/bytes.ts';
import { BrokerError, type BrokerGateway } from '../../src/broker/common/broker-api.ts';
import { physicalOffsetOf } from '../../src/broker/front/classic/place-id.ts';
import { RecordBatch } from '../../src/broker/group/leader/record-batch.ts';
import { readMessageAt } from '../../src/broker/group/messages/message-reader.ts';
import {
  decodeMessageRecord,
  encodeMessageRecord,
  hostOf,
  messageLayoutAt,
} from '../../src/protocol/message/message-record.ts';
import {
  DECLINED,
  draftHeadOf,
  draftSizeOf,
  writeDraft,
} from '../../src/protocol/message-draft.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import type { Frame } from '../../src/protocol/remoting/frame.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';

interface Sent {
  readonly topic?: string;
  readonly queueId?: number;
  readonly properties: string;
  readonly body?: string;
}

async function openPort(t: TestContext, before = (_kind: string): void => {}) {
  const path = { isShort: true, kinds: [] as string[] };
  const around = (gateway: BrokerGateway): BrokerGateway =>
    withOverrides(gateway, {
      local: { ...gateway.local, takesDrafts: () => path.isShort },
      call: async (request, context) => {
        path.kinds.push(request.kind);
        before(request.kind);
        return gateway.call(request, context);
      },
    });
  const fixture = await openClassic(t, { around });
  let client = await fixture.connect();
  const breakConnection = async () => {
    await client.hangUp();
    client = await fixture.connect();
  };
  const send = ({ topic = TOPIC, queueId = 0, properties: i, body = 'x' }: Sent) =>
    client.ask(REQUEST_CODE.sendMessageV2, { a: 'g', b: topic, e: queueId, f: 0, g: 17, i }, body);
  await send({ properties: 'UNIQ_KEY\x01creates the topic' });
  path.kinds.length = 0;
  return { ...fixture, path, send, breakConnection };
}

type Port = Awaited<ReturnType<typeof openPort>>;

/** The answer and the stored message, without the port of the client. */
async function outcomeOf({ replica }: Port, { code, remark, fields }: Frame) {
  const place = physicalOffsetOf(fields.get('msgId') ?? '');
  const stored = place === null ? null : await readMessageAt(replica.log, place);
  return { code, remark, fields: [...fields], stored: stored && { ...stored, bornHost: '' } };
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
    'UNIQ_KEY',
  ),
);
const aSend = fc.record({
  topic: fc.constantFrom(TOPIC, TOPIC, TOPIC, 'new', 'no name!', ''),
  queueId: fc.nat(20),
  body: fc.constantFrom('x', 'x', 'y', ''),
  others: fc.array(fc.tuple(aName, aValue), { maxLength: 3 }),
  end: fc.constantFrom('', '\x02'),
});

test('each send has the same answer and record on both paths, and its retry on the other path is recognised', async (t) => {
  const [short, general] = [await openPort(t), await openPort(t)];
  let [runCount, shortCount] = [0, 0];
  await fc.assert(
    fc.asyncProperty(aSend, async ({ others, end, ...rest }) => {
      // A message with a known id and other contents is declined by the short path.
      const id = ['UNIQ_KEY', `id${runCount % 400}`];
      const pairs = [id, ['run', runCount++], ...others].map((pair) => pair.join('\x01'));
      const sent = { ...rest, properties: pairs.join('\x02') + end };
      [short.path.isShort, general.path.isShort] = [true, false];
      short.path.kinds.length = 0;
      const want = await outcomeOf(general, await general.send(sent));
      deepEqual(await outcomeOf(short, await short.send(sent)), want);
      if (short.path.kinds.join() === 'sendDrafts') shortCount++;
      [short.path.isShort, general.path.isShort] = [false, true];
      for (const port of [short, general]) {
        await port.breakConnection();
        deepEqual(await outcomeOf(port, await port.send(sent)), want);
      }
    }),
    { numRuns: 600 },
  );
  ok(shortCount > 60, `${shortCount} sends took only the short path`);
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
  ok(port.path.kinds.filter((kind) => kind === 'sendDrafts').length < 100);
});

test('the sends of a connection keep their order, whichever path each takes', async (t) => {
  const port = await openPort(t);
  let count = 0;
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.constantFrom('plain', 'plain', '不'), { maxLength: 30 }),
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

test('a send whose time is over is refused, and after any other failure it takes the general path', async (t) => {
  let failure: BrokerError | null = null;
  const port = await openPort(t, (kind) => {
    if (failure !== null && kind === 'sendDrafts') throw failure;
  });
  failure = new BrokerError('timeout', 'Too late.');
  const late = await port.send({ properties: 'UNIQ_KEY\x01a' });
  deepEqual([late.code, late.remark], [CODE.serviceNotAvailable, 'Too late.']);
  equal(port.broker.counters.rejected.timeout, 1);
  failure = new BrokerError('unsupported', 'Too old.');
  equal((await port.send({ properties: 'UNIQ_KEY\x01a' })).code, CODE.success);
  deepEqual(port.path.kinds, ['sendDrafts', 'sendDrafts', 'send']);
});

function draftOf(id: string, bornHost = '10.0.0.1:5000'): Buffer {
  const properties = new ByteBuilder().binary(`UNIQ_KEY\x01${id}\x02KEYS\x01k\x02`);
  const parts = {
    head: draftHeadOf(bornHost),
    queueId: 1,
    bornTimestampMs: 17,
    body: Uint8Array.of(1, 2),
    topic: TOPIC,
    properties,
  };
  const draft = Buffer.alloc(draftSizeOf(parts));
  writeDraft(draft, viewOf(draft), 0, parts);
  return draft;
}

test('a placed draft is the record that the general encoder writes, with hosts of either kind', () => {
  const hosts = ['10.0.0.1:5000', '[2001:db8::1]:5000'];
  for (const [bornHost, storeHost] of hosts.flatMap((a) => hosts.map((b) => [a, b] as const))) {
    const draft = viewOf(draftOf('id', bornHost));
    const batch = new RecordBatch(0);
    const place = { queueId: 3, queueOffset: 2 ** 40, storeTimestampMs: 18 };
    batch.addDraft(draft, messageLayoutAt(draft, 0), { ...place, storeHost: hostOf(storeHost) });
    const { records } = batch.proposal();
    const message = decodeMessageRecord(records);
    deepEqual({ ...message, ...place, bornHost, storeHost, bornTimestampMs: 17 }, message);
    deepEqual(records, encodeMessageRecord(message));
  }
});

test('a draft and its retry on the general path are stored once, whichever is being proposed first', async () => {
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
          serve({ kind: 'sendDrafts', topics: [TOPIC], drafts: draftOf(messageId) }, 'draftsSent'),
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
          { kind: 'sendDrafts', topics: [TOPIC], drafts },
          'draftsSent',
        );
        const isDeclined = viewOf(receipts).getUint32(0) === DECLINED;
        fates.add(isDeclined ? 'declined' : 'stored');
        if (isDeclined) continue;
        const place = physicalOffsetOf(Buffer.from(receipts).toString('hex', 4))!;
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

test('a draft for a topic that the request does not name is declined, because rights are checked by those names', async () => {
  const { serve, send } = await openBroker();
  await send({ messageId: 'creates the topic' });
  const request = { kind: 'sendDrafts', topics: ['other'], drafts: draftOf('id') } as const;
  equal(viewOf((await serve(request, 'draftsSent')).receipts).getUint32(0), DECLINED);
});
