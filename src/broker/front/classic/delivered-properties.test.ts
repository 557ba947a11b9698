import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { concatBytes } from '../../../base/bytes.ts';
import { PhysicalOffset, QueueOffset } from '../../../base/units.ts';
import {
  decodeMessageRecords,
  encodeMessageRecord,
  SYS_FLAG,
} from '../../../protocol/message/message-record.ts';
import { asDelivered } from './delivered-properties.ts';

const MARKS = ['TRAN_MSG', 'PGROUP', 'DELAY', 'TIMER_DELAY_MS'];
const word = fc.constantFrom(...MARKS, 'CLUSTER', 'DELAYED', 'MY_DELAY', 'CLUSTERS', 'D', '語');
const sent = fc.record({
  properties: fc.array(fc.tuple(word, fc.oneof(word, fc.constant('')))).map((all) => new Map(all)),
  sysFlag: fc.constantFrom(0, SYS_FLAG.held),
  body: fc.constantFrom('', 'x', '\x02DELAY\x013\x02').map((text) => Buffer.from(text)),
});

const recordOf = (message: typeof sent extends fc.Arbitrary<infer Sent> ? Sent : never) =>
  encodeMessageRecord({
    topic: 't',
    queueId: 1,
    queueOffset: QueueOffset(2),
    physicalOffset: PhysicalOffset(0),
    flag: 0,
    bornTimestampMs: 3,
    storeTimestampMs: 4,
    reconsumeTimes: 0,
    bornHost: '10.0.0.1:1',
    storeHost: '10.0.0.2:2',
    ...message,
  });

test('patching records is the same as decoding them and changing their properties', () => {
  fc.assert(
    fc.property(fc.array(sent), (messages) => {
      const removed = ['TIMER_DELAY_MS', 'PGROUP'];
      const records = concatBytes(messages.map(recordOf));
      const wanted = decodeMessageRecords(records).map((message) => {
        const stays = (name: string) => message.sysFlag !== 0 || !removed.includes(name);
        const kept = [...message.properties].filter(([name]) => stays(name));
        return { ...message, properties: new Map([['CLUSTER', 'shop'], ...kept]) };
      });
      const plain = (all: readonly { body: Uint8Array }[]) =>
        all.map((message) => ({ ...message, body: [...message.body] }));
      deepEqual(plain(decodeMessageRecords(asDelivered(records, 'shop'))), plain(wanted));
    }),
  );
});
