import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { FairCache } from './fair-cache.ts';

const SIZE_MAX = 1_000;
const keysOf = (user: string, count: number) => Array.from({ length: count }, (_, at) => user + at);

function fill(cache: FairCache<true>, user: string, count: number): () => number {
  for (const key of keysOf(user, count)) cache.set(key, true, user);
  return () => keysOf(user, count).filter((key) => cache.get(key)).length;
}

test('users within an equal share lose nothing to those with ten times the bound', () => {
  const cache = new FairCache<true>(SIZE_MAX);
  const modest = fill(cache, 'modest', 300);
  const floods = ['a', 'b'].map((user) => fill(cache, user, 10 * SIZE_MAX));
  const late = fill(cache, 'late', 10);
  deepEqual([modest(), late()], [300, 10]);
  for (const kept of floods) ok(kept() > 330 && kept() <= 345, `${kept()}`);
});

test('an entry that is set again is the newest, and keeps its user unless another is named', () => {
  const cache = new FairCache<true>(SIZE_MAX);
  cache.set('kept', true, 'b');
  cache.set('kept', true);
  cache.set('claimed', true);
  cache.set('claimed', true, 'b');
  for (const key of keysOf('', 10 * SIZE_MAX)) {
    cache.set(key, true);
    equal(cache.get('busy') ?? key, key === '0' ? '0' : true);
    cache.set('busy', true);
  }
  deepEqual(
    ['kept', 'claimed', '0'].map((key) => cache.get(key)),
    [true, true, undefined],
  );
});
