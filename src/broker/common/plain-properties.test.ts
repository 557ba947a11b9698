import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ByteBuilder } from '../../base/byte-builder.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import { REGION, REGION_PROPERTY } from './message-contents.ts';
import { senderOf } from './message-identity.ts';
import { plainIdIn, plainIdOfClient } from './plain-properties.ts';

const SENDER = `${MESSAGE_PROPERTY.sender}\x01${senderOf('client')}\x02`;
const OWN_REGION = `${REGION_PROPERTY}\x01${REGION}\x02`;
const ID = 'UNIQ_KEY\x01id\x02';

/** The leader does not check the drafts of its own port again. @returns whether the properties are plain */
function bothChecksAgree(own: string): boolean {
  const properties = new ByteBuilder().binary(own);
  const id = plainIdOfClient(properties);
  properties.binary(SENDER + OWN_REGION);
  deepEqual(id, plainIdIn(properties.view, 0, properties.length));
  return id !== null;
}

test('the port finds plain what a leader would find plain with sender and region added', () => {
  const aProperty = fc.constantFrom(
    ...[ID, ID, SENDER, OWN_REGION, 'KEYS\x01a b\x02', 'KEYS\x01a a\x02', 'TAGS\x01a|b\x02'],
    ...['colour\x01\x02', '\x01v\x02', 'name\x02', 'UNIQ_KEY\x01a"\x02'],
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
