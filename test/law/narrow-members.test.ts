/** The law holds for members with different filters, with no excuse of its own. */
import { ok } from 'node:assert/strict';
import { test } from 'node:test';
import { extent } from '../extent.ts';
import { NARROW_MEMBERS } from './clients/consumer-group.ts';
import { forgetsMemberFilters } from './planted-features.ts';
import { Replays } from './replays.ts';
import { Sample, SHORT } from './sample.ts';

const SENDS = ['classic sends', 'grpc sends', 'message groups', 'failing listeners'];
const KINDS = ['push', 'orderly', 'lite pull', 'pop', 'grpc simple', 'grpc push'];

test('the law holds while members with narrow filters come and go', async () => {
  const sample = new Sample();
  const only = [...SENDS, ...KINDS, 'members come and go', 'leader steps down', NARROW_MEMBERS];
  for (const seed of extent([1], [1, 2, 3, 4])) {
    const { marks } = await sample.run(seed, { ...SHORT, only });
    ok(marks.has(NARROW_MEMBERS));
  }
});

const replays = new Replays(import.meta.url);

test('found: a classic member skips what another one wants', async (t) => {
  const options = { ...SHORT, only: ['classic sends', 'push', NARROW_MEMBERS] };
  await replays.expectFound(
    t,
    () => ({ ...options, stressed: options.only, plant: forgetsMemberFilters() }),
    ({ kind }) => kind === 'unaccounted',
  );
});
