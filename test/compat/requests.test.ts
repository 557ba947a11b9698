/** Requests and answers have the bytes that they had in each release that this version talks to, and mean the same. */
import { deepEqual, equal, throws } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { ADMIN_CALLS } from '../../src/protocol/admin/admin.ts';
import { SERVED_LEVEL_MIN } from '../../src/protocol/level-of.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import { CodecError } from '../../src/protocol/schema.ts';
import { fixture, hex, knownPart } from './fixtures.ts';
import { RELEASES } from './releases.ts';
import { RETIRED_FIELDS, RETIRED_IN_ANSWERS, RETIRED_KINDS } from './retired-requests.ts';

/** The samples have plain numbers where the codecs want units. */
interface PlainCodec {
  encodeCall(call: object): Buffer;
  decodeCall(bytes: Uint8Array): object;
  encodeReply(reply: object): Buffer;
  decodeReply(bytes: Uint8Array): object;
}

type Message = { readonly kind: string } & Readonly<Record<string, unknown>>;
type Service = (typeof SERVICES)[number][0];
type Values = Record<`${Service}Calls`, readonly { readonly request: Message }[]> &
  Record<`${Service}Replies`, readonly { readonly response: Message }[]>;

const SERVICES = [
  ['broker', BROKER_CALLS as PlainCodec],
  ['admin', ADMIN_CALLS as PlainCodec],
] as const;

for (const release of RELEASES.filter(({ level }) => level >= SERVED_LEVEL_MIN)) {
  suite(`requests of ${release.version}`, () => {
    const values = fixture<Values>(release, 'values');
    const bytesOf = fixture<Readonly<Record<string, readonly string[]>>>(release, 'requests');

    for (const [service, codec] of SERVICES) {
      test(`each call of the ${service} service has the bytes that it had`, () => {
        const [calls, bytes] = [values[`${service}Calls`], bytesOf[`${service}Calls`]!];
        equal(calls.length, bytes.length);
        for (const [i, call] of calls.entries()) {
          const decode = () => codec.decodeCall(Buffer.from(bytes[i]!, 'hex'));
          if (RETIRED_KINDS.includes(call.request.kind)) {
            throws(decode, CodecError);
            continue;
          }
          const read = decode();
          const retired = RETIRED_FIELDS[call.request.kind];
          const absent = Object.fromEntries((retired ?? []).map((name) => [name, undefined]));
          const request = { ...call.request, ...absent };
          deepEqual(knownPart(read, call), { ...call, request, remainingMs: 2_000 });
          const written = codec.encodeCall({ ...read, remainingMs: 2_000.7 });
          if (retired === undefined) equal(hex(written), bytes[i], JSON.stringify(call));
          else deepEqual(codec.decodeCall(written), read);
        }
      });

      test(`each reply of the ${service} service has the bytes that it had`, () => {
        const [replies, bytes] = [values[`${service}Replies`], bytesOf[`${service}Replies`]!];
        equal(replies.length, bytes.length);
        for (const [i, reply] of replies.entries()) {
          const decode = () => codec.decodeReply(Buffer.from(bytes[i]!, 'hex'));
          if (RETIRED_KINDS.includes(reply.response.kind)) {
            throws(decode, CodecError);
            continue;
          }
          const read = decode();
          const retired = RETIRED_IN_ANSWERS[reply.response.kind];
          for (const [outer, name] of retired ?? [])
            Reflect.deleteProperty(Object(reply.response[outer]), name);
          deepEqual(knownPart(read, reply), reply);
          const written = codec.encodeReply(read);
          if (retired === undefined) equal(hex(written), bytes[i], JSON.stringify(reply));
          else deepEqual(codec.decodeReply(written), read);
        }
      });
    }
  });
}
