import { deepEqual, equal, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ByteBuilder } from '../../base/byte-builder.ts';
import { viewOf } from '../../base/bytes.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import { REGION, REGION_PROPERTY } from '../../protocol/message-contents.ts';
import { senderOf } from './message-identity.ts';
import { plainPropertiesOfClient, propertiesIn } from './plain-properties.ts';

const SENDER = `${MESSAGE_PROPERTY.sender}\x01${senderOf('client')}\x02`;
const OWN_REGION = `${REGION_PROPERTY}\x01${REGION}\x02`;
const ID = 'UNIQ_KEY\x01id\x02';

/** The leader does not check the drafts of its own port again. @returns whether the properties are plain */
function bothChecksAgree(own: string): boolean {
  const properties = new ByteBuilder().binary(own);
  const id = structuredClone(plainPropertiesOfClient(properties));
  properties.binary(SENDER + OWN_REGION);
  const whole = propertiesIn(properties.view, 0, properties.length);
  deepEqual(id, whole?.special === null ? { ...whole, senderFrom: 0, senderTo: 0 } : null);
  return id !== null;
}

test('the port finds plain what a leader would find plain with sender and region added', () => {
  const aProperty = fc.constantFrom(
    ...[ID, ID, SENDER, OWN_REGION, 'KEYS\x01a b\x02', 'KEYS\x01a a\x02', 'TAGS\x01a|b\x02'],
    ...['colour\x01\x02', '\x01v\x02', 'name\x02', 'UNIQ_KEY\x01a"\x02', 'DELAY\x011\x02'],
  );
  fc.assert(
    fc.property(fc.array(aProperty, { maxLength: 4 }), (own) => void bothChecksAgree(own.join(''))),
    { numRuns: 2_000 },
  );
});

test('both checks have the same limit of size', () => {
  const around = (limit: number, own: (n: number) => string) =>
    new Set(Array.from({ length: 120 }, (_, n) => bothChecksAgree(own(limit - n))));
  ok(around(4_096, (size) => `${ID}n\x01${'v'.repeat(size)}\x02`).size === 2);
});

function scanned(...parts: readonly (string | Uint8Array)[]) {
  const bytes = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return propertiesIn(viewOf(bytes), 0, bytes.length);
}

test('values may be any valid UTF-8, but names and ids are ASCII', () => {
  for (const name of ['KEYS', 'TAGS', 'colour']) {
    notEqual(scanned(ID, `${name}\x01订单 é\x02`), null);
    equal(scanned(ID, `${name}\x01`, Buffer.from('订').subarray(0, 2), 'a\x02'), null);
  }
  for (const text of [`${ID}名\x01v\x02`, 'UNIQ_KEY\x01é\x02', `${ID}KEYS\x01é é\x02`])
    equal(scanned(text), null);
});

test('an ordered message is plain if its message group is valid, but a classic client cannot set the type', () => {
  const ordered = (name: string) => `${ID}__SHARDINGKEY\x01${name}\x02MSG_TYPE\x01FIFO\x02`;
  equal(scanned(ordered('订单 1'))?.messageGroup, '订单 1');
  for (const name of ['', ' ', '\u3000', '\x85', 'g'.repeat(1_000)])
    equal(scanned(ordered(name)), null);
  equal(scanned(ID, 'MSG_TYPE\x01FIFO\x02'), null);
  equal(scanned(ordered('g').replace('FIFO', 'LITE')), null);
  equal(plainPropertiesOfClient(new ByteBuilder().text(ordered('g'))), null);
  const untyped = scanned(ID, '__SHARDINGKEY\x01g\x02');
  notEqual(untyped, null);
  equal(untyped?.messageGroup, undefined);
});
