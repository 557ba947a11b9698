import pMap from 'p-map';

/**
 * Like `Promise.all` over `items.map(work)`, with a bound on the work under way, which `pMap` would let a caller forget.
 * No work begins before this returns, or after a failure.
 */
export function mapBounded<Item, Result>(
  items: readonly Item[],
  atOnceMax: number,
  work: (item: Item, index: number) => Promise<Result>,
): Promise<Result[]> {
  return pMap(items, work, { concurrency: atOnceMax });
}
