import { deepEqual, equal } from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { waitFor } from '../../../../test/interop/helpers/test-cluster.ts';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { Neighbours } from './neighbours.ts';

const skip = process.platform === 'linux' ? false : 'needs Linux';

async function joined(t: TestContext, name: string, line: string): Promise<Neighbours> {
  const neighbours = new Neighbours(new ManualClock());
  t.after(() => neighbours.close());
  equal(await neighbours.join(name), null);
  neighbours.tell(line);
  return neighbours;
}

function linesOf({ heard }: Neighbours): string {
  return [...new Set(heard.map(({ line }) => line))].sort().join();
}

const hears = (neighbours: Neighbours, lines: string) =>
  waitFor(`the lines ${lines}`, async () => linesOf(neighbours) === lines || null);

test('processes of one name hear the last line of each other, until one ends', {
  skip,
}, async (t) => {
  const name = randomUUID();
  const stranger = await joined(t, randomUUID(), 'x');
  const [a, b] = await Promise.all([joined(t, name, 'a'), joined(t, name, 'b')]);
  const c = await joined(t, name, 'c');
  await Promise.all([hears(a, 'b,c'), hears(b, 'a,c'), hears(c, 'a,b')]);
  a.close();
  b.tell('b2');
  await hears(c, 'b2');
  await hears(await joined(t, name, 'd'), 'b2,c');
  deepEqual(stranger.heard, []);
});

test('a neighbour whose line is too long is dropped', { skip }, async (t) => {
  const name = randomUUID();
  const [a, b] = [await joined(t, name, 'a'), await joined(t, name, 'b')];
  await hears(a, 'b');
  b.tell('b'.repeat(2_000));
  await hears(a, '');
});
