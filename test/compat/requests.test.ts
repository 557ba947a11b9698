/** Requests and answers have the bytes that they had in each release, and mean the same. */
import { deepEqual, equal } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { ADMIN_CALLS } from '../../src/protocol/admin/admin.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import { fixture, hex, knownPart, samplesOf } from './fixtures.ts';
import { RELEASES } from './releases.ts';

/** The samples have plain numbers where the codecs want units. */
interface PlainCodec {
  encodeCall(call: object): Buffer;
  decodeCall(bytes: Uint8Array): object;
  encodeReply(reply: object): Buffer;
  decodeReply(bytes: Uint8Array): object;
}

const SERVICES = [
  ['broker', BROKER_CALLS as PlainCodec],
  ['admin', ADMIN_CALLS as PlainCodec],
] as const;

for (const release of RELEASES) {
  suite(`requests of ${release.version}`, () => {
    const values = samplesOf(release).values();
    const bytesOf = fixture<Readonly<Record<string, readonly string[]>>>(release, 'requests');

    for (const [service, codec] of SERVICES) {
      test(`each call of the ${service} service has the bytes that it had`, () => {
        const [calls, bytes] = [values[`${service}Calls`], bytesOf[`${service}Calls`]!];
        equal(calls.length, bytes.length);
        for (const [i, call] of calls.entries()) {
          const read = codec.decodeCall(Buffer.from(bytes[i]!, 'hex'));
          deepEqual(knownPart(read, call), { ...call, remainingMs: 2_000 });
          equal(
            hex(codec.encodeCall({ ...read, remainingMs: 2_000.7 })),
            bytes[i],
            JSON.stringify(call),
          );
        }
      });

      test(`each reply of the ${service} service has the bytes that it had`, () => {
        const [replies, bytes] = [values[`${service}Replies`], bytesOf[`${service}Replies`]!];
        equal(replies.length, bytes.length);
        for (const [i, reply] of replies.entries()) {
          const read = codec.decodeReply(Buffer.from(bytes[i]!, 'hex'));
          deepEqual(knownPart(read, reply), reply);
          equal(hex(codec.encodeReply(read)), bytes[i], JSON.stringify(reply));
        }
      });
    }
  });
}
