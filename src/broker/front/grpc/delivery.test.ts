import { deepEqual, equal, throws } from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import fc from 'fast-check';
import { messageRecord } from '../../../../test/store/command-log.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { QueueOffset } from '../../../base/units.ts';
import { DIGEST_TYPE, ENCODING, MESSAGE_TYPE } from '../../../protocol/grpc-v2/enums.ts';
import { msToWireTime } from '../../../protocol/grpc-v2/time.ts';
import {
  decodeMessageRecord,
  encodeMessageRecord,
} from '../../../protocol/message/message-record.ts';
import { deliveredMessageOf } from '../../../protocol/message-contents.ts';
import type { DeliveredMessage, StoredDelivery } from '../../../protocol/requests/consume.ts';
import { messageCodec } from '../../../protocol/schema.ts';
import { framedMessages, toWireMessage } from './delivery.ts';

function digestFor(language: string, grpcLibrary: string, text: string) {
  const place = { topic: 't', queueId: 0, queueOffset: 0, messageId: 'm' };
  const stored = decodeMessageRecord(messageRecord({ ...place, body: Buffer.from(text) }));
  const message = deliveredMessageOf(stored, { attempt: 1, handle: 'h', invisibleMs: 1 });
  const software = { language, grpcLibrary, version: '5.0.8', isEncrypted: true };
  return { ...toWireMessage(message, null, '', software).systemProperties?.bodyDigest };
}

test('the Java client gets all 32 bits of a CRC, in upper case without leading zeros', () => {
  for (const [text, checksum] of Object.entries({ a: 'E8B7BE43', c: '6B9DF6F', '': '0' }))
    deepEqual(digestFor('JAVA', 'grpc-java-netty/1.50.0', text), {
      type: DIGEST_TYPE.crc32,
      checksum,
    });
});

test('other clients get MD5, even if they call their language Java', () => {
  for (const language of ['HTTP', 'JAVA'])
    equal(digestFor(language, 'grpc-node-js/1.9.1', 'a').type, DIGEST_TYPE.md5);
});

const ELEMENT = messageCodec<object>('apache.rocketmq.v2.ReceiveMessageResponse');
const SOFTWARE = { language: 'GOLANG', grpcLibrary: '', version: '', isEncrypted: true };
const CONSUMER = {
  caller: { namespace: '', software: SOFTWARE },
  subscribed: { resourceNamespace: 'ns', name: 't' },
};
const PLAIN = decodeMessageRecord(
  messageRecord({ topic: 't', queueId: 3, queueOffset: 7, messageId: 'm' }),
);
const DELIVERY = { attempt: 2, handle: 'h', invisibleMs: 1, queueOffset: QueueOffset(2 ** 40) };

function elementsOf(deliveries: readonly (DeliveredMessage | StoredDelivery)[]): readonly object[] {
  const elements: object[] = [];
  for (let rest = Buffer.from(framedMessages(deliveries, CONSUMER)); rest.length > 0;) {
    equal(rest[0], 0);
    const end = 5 + rest.readUInt32BE(1);
    elements.push(ELEMENT.decode(rest.subarray(5, end)));
    rest = rest.subarray(end);
  }
  return elements;
}

function typeOf(message: DeliveredMessage): number {
  if (message.isTransactional === true) return MESSAGE_TYPE.transaction;
  if (message.deliverAtMs !== undefined) return MESSAGE_TYPE.delay;
  if (message.messageGroup !== undefined) return MESSAGE_TYPE.fifo;
  if (message.liteTopic !== undefined) return MESSAGE_TYPE.lite;
  return message.priority === undefined ? MESSAGE_TYPE.normal : MESSAGE_TYPE.priority;
}

/** What the schema's own encoder makes of the decoded message. */
function expectedOf(message: DeliveredMessage): object {
  const { body, deadLetterOf: origin, deliverAtMs, userProperties } = message;
  const systemProperties = {
    ...message,
    bodyDigest: { type: DIGEST_TYPE.md5, checksum: hash('md5', body).toUpperCase() },
    bodyEncoding: ENCODING[message.bodyEncoding],
    messageType: typeOf(message),
    bornTimestamp: msToWireTime(message.bornTimestampMs),
    storeTimestamp: msToWireTime(message.storeTimestampMs),
    deliveryTimestamp: deliverAtMs === undefined ? null : msToWireTime(deliverAtMs),
    receiptHandle: message.handle,
    deliveryAttempt: message.attempt,
    deadLetterQueue: origin && { ...origin, topic: origin.topic.replace('ns%', '') },
  };
  const wire = { topic: CONSUMER.subscribed, userProperties, systemProperties, body };
  return ELEMENT.decode(ELEMENT.encode({ message: wire }));
}

const aText = fc.string({ unit: fc.constantFrom(...'ab é€😀'), maxLength: 150 });
const aNumber = fc.nat().map(String);
const someProperties = fc.record(
  {
    UNIQ_KEY: aText,
    TAGS: aText,
    KEYS: aText,
    TRACE_CONTEXT: aText,
    __SHARDINGKEY: aText,
    REAL_TOPIC: aText,
    DLQ_ORIGIN_TOPIC: fc.constantFrom('ns%a', 'b'),
    DLQ_ORIGIN_MESSAGE_ID: aText,
    DUP_INFO: aText,
    BUYER_ID: aText,
    TIMER_DELIVER_MS: aNumber,
    _SYS_MSG_PRIORITY_: aNumber,
    TRAN_MSG: fc.constantFrom('true', 'false'),
    MSG_TYPE: fc.constantFrom('FIFO', 'NORMAL'),
    größe: aText,
    'a name that is too long to be remembered': aText,
  },
  { requiredKeys: ['UNIQ_KEY'] },
);
const aRecord = fc
  .record({
    properties: someProperties.map((all) => new Map(Object.entries(all))),
    body: fc.constantFrom(0, 1, 200, 20_000).map((sizeBytes) => Buffer.alloc(sizeBytes, 'xyz')),
    sysFlag: fc.constantFrom(0, 1),
    bornHost: fc.constantFrom('10.0.0.1:80', '[2001:db8::1]:9'),
    bornTimestampMs: fc.maxSafeNat(),
  })
  .filter(
    ({ properties }) => !properties.has('REAL_TOPIC') || properties.get('MSG_TYPE') !== 'FIFO',
  )
  .filter(
    ({ properties }) => properties.has('__SHARDINGKEY') || properties.get('MSG_TYPE') !== 'FIFO',
  )
  .map((fields) => Buffer.from(encodeMessageRecord({ ...PLAIN, ...fields })));

test('a record and its decoded message both become what the schema encodes', () => {
  fc.assert(
    fc.property(fc.array(aRecord, { maxLength: 3 }), (records) => {
      const { queueOffset } = DELIVERY;
      const messages = records.map((record) => ({
        ...deliveredMessageOf(decodeMessageRecord(record), DELIVERY),
        queueOffset,
      }));
      const expected = messages.map(expectedOf);
      deepEqual(elementsOf(records.map((record) => ({ ...DELIVERY, record }))), expected);
      deepEqual(elementsOf(messages), expected);
    }),
  );
});

test('bytes of a property that are not UTF-8 are replaced, or the Java client would refuse the whole answer', () => {
  const properties = new Map([...PLAIN.properties, ['note', 'x?']]);
  const record = Buffer.from(encodeMessageRecord({ ...PLAIN, properties }));
  record[record.lastIndexOf('?')] = 0xff;
  const framed = Buffer.from(framedMessages([{ ...DELIVERY, record }], CONSUMER));
  equal(framed.includes('x\ufffd'), true);
});

test('a record whose body has changed is not delivered', () => {
  const record = Buffer.from(encodeMessageRecord({ ...PLAIN, body: Buffer.from('intact') }));
  record.write('broken', record.indexOf('intact'));
  throws(() => framedMessages([{ ...DELIVERY, record }], CONSUMER), CorruptionError);
});
