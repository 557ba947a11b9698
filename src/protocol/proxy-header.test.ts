import { deepEqual, equal, ok } from 'node:assert/strict';
import { isIP } from 'node:net';
import { test } from 'node:test';
import fc from 'fast-check';
import { readProxyHeader } from './proxy-header.ts';

const V2 = '0d0a0d0a000d0a515549540a';
const v1 = (line: string) => Buffer.from(`PROXY ${line}\r\n`, 'latin1');
const v2 = (hex: string) => Buffer.from(V2 + hex.replaceAll(' ', ''), 'hex');
const IP6 = '20010db8000000000000000000000007';
const LONGEST_IP6 = 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff';

const HEADERS: readonly (readonly [Buffer, string | null])[] = [
  [v1('TCP4 203.0.113.7 10.0.0.1 4711 8081'), '203.0.113.7 4711'],
  [v1('TCP6 2001:DB8:0:0::7 ::1 65535 8081'), '2001:db8::7 65535'],
  [v1('TCP6 0:0:0:0:0:ffff:7f00:1 ::1 1 2'), '::ffff:127.0.0.1 1'],
  [v1('UNKNOWN'), null],
  [v1(`UNKNOWN ${LONGEST_IP6} ${LONGEST_IP6} 65535 65535`), null],
  [v2('21 11 000c cb007107 0a000001 1267 1f91'), '203.0.113.7 4711'],
  [v2('21 11 0011 cb007107 0a000001 1267 1f91 01 0002 6832'), '203.0.113.7 4711'],
  [v2(`21 21 0024 ${IP6} ${IP6} 1267 1f91`), '2001:db8::7 4711'],
  [v2('21 12 000c cb007107 0a000001 1267 1f91'), '203.0.113.7 4711'],
  [v2(`21 22 0024 ${IP6} ${IP6} 1267 1f91`), '2001:db8::7 4711'],
  [v2(`21 32 00d8 ${'00'.repeat(216)}`), null],
  [v2('20 00 0000'), null],
  [v2('20 11 000c cb007107 0a000001 1267 1f91'), null],
  [v2('21 00 0000'), null],
];

test('a header gives its source and its size, whatever follows, and no part of it gives either', () => {
  for (const [bytes, wanted] of HEADERS) {
    const header = readProxyHeader(Buffer.concat([bytes, Buffer.from('PRI * HTTP/2.0\r\n')]));
    ok(header.kind === 'header', bytes.toString('latin1'));
    const { sizeBytes, source } = header;
    deepEqual([sizeBytes, source && `${source.address} ${source.port}`], [bytes.length, wanted]);
    for (let length = 0; length < bytes.length; length++) {
      const part = readProxyHeader(bytes.subarray(0, length));
      ok(part.kind === 'incomplete' && part.sizeBytesMin > length);
      ok(part.sizeBytesMin <= bytes.length);
    }
  }
});

test('malformed headers are refused', () => {
  const malformed = [
    Buffer.from('PRI'),
    Buffer.of(0x16),
    Buffer.of(0),
    v1(''),
    v1('UNKNOWNS'),
    v1(`UNKNOWN ${'x'.repeat(92)}`),
    v1('TCP4 ::1 ::1 1 2'),
    v1('TCP6 10.0.0.1 10.0.0.1 1 2'),
    v1('TCP4 010.0.0.1 10.0.0.1 1 2'),
    v1('TCP4 10.0.0.1 10.0.0.1 65536 2'),
    v1('TCP4 10.0.0.1 10.0.0.1 1'),
    v1('TCP4 10.0.0.1 10.0.0.1 1 2\n'),
    v1('UDP4 10.0.0.1 10.0.0.1 1 2'),
    v2('11 11 0000'),
    v2('22 11 0000'),
    ...['10', '13', '41'].map((byte) => v2(`21 ${byte} 000c cb007107 0a000001 1267 1f91`)),
    v2('21 11 000b cb007107 0a000001 1267 1f'),
    v2('21 21 000c cb007107 0a000001 1267 1f91'),
  ];
  for (const bytes of malformed) equal(readProxyHeader(bytes).kind, 'invalid', bytes.toString());
});

test('a damaged header never throws, asks for at most 64 KiB, and gives only real addresses', () => {
  const aByte = fc.oneof(fc.nat(255), fc.constantFrom(...Buffer.from('0123456789af:. ')));
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(3), fc.array(aByte, { maxLength: 3 })), {
    maxLength: 3,
  });
  const property = fc.property(fc.constantFrom(...HEADERS), edits, ([whole], changes) => {
    const values = [...whole];
    for (const [at, count, added] of changes) values.splice(at % whole.length, count, ...added);
    const header = readProxyHeader(Buffer.from(values));
    if (header.kind === 'incomplete')
      ok(header.sizeBytesMin > values.length && header.sizeBytesMin <= 16 + 0xffff);
    if (header.kind !== 'header') return;
    ok(header.sizeBytes <= values.length);
    ok(header.source === null || (isIP(header.source.address) > 0 && header.source.port <= 0xffff));
  });
  fc.assert(property, { numRuns: 20_000 });
});
