import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { isInAnyRange, parseAddressRange } from './address-range.ts';

function isIn(address: string, text: string): boolean | null {
  const range = parseAddressRange(text);
  return range === null ? null : isInAnyRange(address, [range]);
}

test('a range holds addresses of its own family, however they are written', () => {
  equal(isIn('10.0.0.7', '010.0.0.007'), true);
  equal(isIn('[2001:db8::1]', '[2001:DB8::]/32'), true);
  equal(isIn('10.0.0.7', '::/0'), false);
  equal(isIn('::ffff:10.0.0.7', '10.0.0.0/8'), false);
  equal(isIn('host', '0.0.0.0/0'), false);
  for (const text of ['', 'host', '10.0.0.0/', '10.0.0.0/33', '::/129', '10.0.0.0/8/8']) {
    equal(isIn('10.0.0.7', text), null);
  }
});

for (const bitCount of [32, 128]) {
  test(`an address of ${bitCount} bits is in a network when it has the network's prefix`, () => {
    const textOf = (ip: bigint): string => {
      const hex = ip.toString(16).padStart(bitCount / 4, '0');
      return bitCount === 32 ? Buffer.from(hex, 'hex').join('.') : hex.replace(/.{4}(?!$)/g, '$&:');
    };
    const networks = fc.bigInt(0n, 2n ** BigInt(bitCount) - 1n);
    fc.assert(
      fc.property(networks, fc.nat(bitCount), fc.nat(bitCount - 1), (network, prefix, flipped) => {
        const address = network ^ (1n << BigInt(bitCount - 1 - flipped));
        equal(isIn(textOf(address), `${textOf(network)}/${prefix}`), flipped >= prefix);
      }),
      { numRuns: 2_000 },
    );
  });
}
