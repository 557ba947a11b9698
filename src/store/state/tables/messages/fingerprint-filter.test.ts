import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../../../test/prng.ts';
import { FingerprintFilter } from './fingerprint-filter.ts';

const BOUNDS = { keysMin: 64, keysMax: 1_024, keySizeBytes: 3, generationsMax: 4 };

function printsOf(name: string, length: number) {
  const random = new Prng(1, name);
  return Array.from({ length }, () => [random.nextU32() | 0, random.nextU32() | 0] as const);
}

test('within its bound the filter denies nearly every new key', () => {
  const filter = new FingerprintFilter(BOUNDS);
  for (const print of printsOf('known', 4_000)) filter.add(...print, 0);
  ok(printsOf('new', 20_000).filter((print) => filter.mayHave(...print)).length < 40);
});

test('beyond its bound it denies no key that the log has, and does not grow', () => {
  const [filter, prints] = [new FingerprintFilter(BOUNDS), printsOf('known', 10_000)];
  for (const [number, print] of prints.entries()) filter.add(...print, number);
  equal(filter.sizeBytes, 3 * (64 + 4 * 1_024));
  for (let first = 0; first <= prints.length; first += 1_000) {
    filter.forgetBefore(first);
    ok(prints.slice(first).every((print) => filter.mayHave(...print)));
  }
  equal(filter.sizeBytes, 0);
});
