import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { HashTail } from './hash-tail.ts';

test('hashes with equal low bits are told apart, also in entries that follow a look-up', () => {
  const tail = new HashTail();
  const [a, b] = [0x0001_0007, 0xffff_0007];
  const found = () => [a, b].map((hash) => [...tail.messagesOf(hash)]);
  tail.entries.u32(a).u32(0).u32(b).u32(1);
  deepEqual(found(), [[0], [1]]);
  tail.entries.u32(a).u32(2);
  deepEqual(found(), [[2, 0], [1]]);
  tail.clear();
  tail.entries.u32(b).u32(0);
  deepEqual(found(), [[], [0]]);
});
