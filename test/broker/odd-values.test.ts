/** The smallest requests that would stop a broker without their bounds. test/interop/odd-values.long.test.ts searches for others. */
import { equal, match, notEqual, rejects, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { commandRecord } from '../../src/broker/proposer.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { messageTo } from '../interop/odd-values/broker-requests.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';

const LONG = 'x'.repeat(70_000);
const queue = { consumerGroup: GROUP, topic: TOPIC, queueId: 0 };
const send = { producerGroup: 'p', topic: TOPIC, queueId: 0, sysFlag: 0, bornTimestamp: 1 };
const ack = { ...queue, offset: 0, extraInfo: '0 0 0 1' };
const locks = (mqSet: object[]) => JSON.stringify({ consumerGroup: GROUP, clientId: 'c', mqSet });
/** Echoed, each number grows to 21 digits. */
const growing = locks([{ topic: TOPIC, queueId: 0, more: 0 }]).replace(
  ':0}',
  `:[${'1e20,'.repeat(800_000)}0]}`,
);

const CASES = [
  [
    REQUEST.sendMessage,
    { ...send, properties: '_SYS_MSG_PRIORITY_\x014294967296' },
    'b',
    /from 0 to/,
  ],
  [
    REQUEST.sendMessage,
    { ...send, sysFlag: 4, properties: `PGROUP\x01${LONG}` },
    'b',
    /producer group/,
  ],
  [
    REQUEST.sendMessage,
    { ...send, properties: 'REPLY_TO_CLIENT\x01a\x01\x02CORRELATION_ID\x01r' },
    'b',
    /reply address/,
  ],
  [
    REQUEST.sendMessage,
    { ...send, topic: `%RETRY%${GROUP}`, properties: `own\x01${LONG}` },
    'b',
    /70003 bytes/,
  ],
  [
    REQUEST.sendReply,
    { ...send, properties: 'REPLY_TO_CLIENT\x01c' },
    LONG.repeat(70),
    /The reply has/,
  ],
  [REQUEST.ackMessage, { ...ack, offset: -1 }, '', /offset -1/],
  [REQUEST.ackMessage, { ...ack, consumerGroup: LONG }, '', /name of 70000 bytes/],
  [REQUEST.batchAckMessage, {}, JSON.stringify({ acks: [{ b: LONG }] }), /in parts/],
  [REQUEST.getConsumeStats, { ...queue, consumerGroup: LONG }, '', /name of 70000 bytes/],
  [REQUEST.updateConsumerOffset, { ...queue, queueId: -1, commitOffset: 1 }, '', /queueId -1/],
  [REQUEST.lockQueues, {}, locks([{ topic: TOPIC, queueId: 2 ** 32 }]), /too large/],
  [REQUEST.lockQueues, {}, growing, /a frame holds/],
] as const;

test('the classic port refuses an odd value by its cause, and goes on', async (t) => {
  const fixture = await openClassic(t);
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const client = await fixture.connect();
  for (const [code, fields, body, cause] of CASES) {
    const answer = await client.ask(code, fields, body);
    notEqual(answer.code, CODE.success, String(cause));
    match(answer.remark ?? '', cause);
  }
  equal((await client.ask(REQUEST.sendMessage, send, 'b')).code, CODE.success);
});

test('keys that fit their limit, but not with the blanks between them, are refused', async (t) => {
  const { serve } = await openClassic(t);
  const message = {
    ...messageTo(TOPIC),
    bodyEncoding: 'identity',
    keys: Array(16_379).fill('k'),
  } as const;
  await rejects(serve({ kind: 'send', messages: [message] }, 'sent'), {
    code: 'propertiesTooLarge',
  });
});

test('a command that no replica could apply is refused before it reaches the log', () => {
  const lock = {
    kind: 'queueLock',
    group: GROUP,
    topic: TOPIC,
    queueIds: [0],
    clientId: 'c',
    atMs: 1,
    untilMs: 1,
  } as const;
  commandRecord(lock);
  for (const odd of [
    { queueIds: [2 ** 32] },
    { atMs: -1 },
    { atMs: Number.NaN },
    { clientId: LONG },
    { group: 'g'.repeat(2_000) },
  ]) {
    throws(() => commandRecord({ ...lock, ...odd }), { name: 'BrokerError' });
  }
  throws(
    () => commandRecord({ kind: 'groupPut', group: GROUP, maxAttempts: 2 ** 32 } as never),
    /4294967296/,
  );
});
