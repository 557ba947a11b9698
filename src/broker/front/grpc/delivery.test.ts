import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { messageRecord } from '../../../../test/store/command-log.ts';
import { DIGEST_TYPE } from '../../../protocol/grpc-v2/enums.ts';
import { decodeMessageRecord } from '../../../protocol/message/message-record.ts';
import { deliveredMessageOf } from '../../../protocol/message-contents.ts';
import { toWireMessage } from './delivery.ts';

function digestFor(language: string, grpcLibrary: string, text: string) {
  const place = { topic: 't', queueId: 0, queueOffset: 0, messageId: 'm' };
  const stored = decodeMessageRecord(messageRecord({ ...place, body: Buffer.from(text) }));
  const message = deliveredMessageOf(stored, { attempt: 1, handle: 'h', invisibleMs: 1 });
  const software = { language, grpcLibrary, version: '5.0.8', isEncrypted: true };
  return toWireMessage(message, null, '', software).systemProperties?.bodyDigest;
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
    equal(digestFor(language, 'grpc-node-js/1.9.1', 'a')?.type, DIGEST_TYPE.md5);
});
