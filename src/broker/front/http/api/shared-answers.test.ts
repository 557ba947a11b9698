import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/memory/manual-clock.ts';
import { SharedAnswers } from './shared-answers.ts';

function aCounter(clock: ManualClock) {
  let count = 0;
  const shared = new SharedAnswers(clock);
  const ask = (tookMs: number) => async () => {
    count++;
    clock.advance(tookMs);
    return count;
  };
  return { shared, ask };
}

test('any number of pages costs what one does', async () => {
  const clock = new ManualClock();
  const { ask, shared } = aCounter(clock);
  const asked = Array.from({ length: 100 }, () => shared.get('a', ask(1)));
  equal(new Set(await Promise.all(asked)).size, 1);
  clock.advance(1_000);
  deepEqual([await shared.get('a', ask(1)), await shared.get('b', ask(1))], [2, 3]);
});

test('what took long holds long, with an end', async () => {
  const clock = new ManualClock();
  const { ask, shared } = aCounter(clock);
  equal(await shared.get('long', ask(300), 10), 1);
  clock.advance(2_900);
  equal(await shared.get('long', ask(5_000), 10), 1);
  clock.advance(200);
  equal(await shared.get('long', ask(5_000), 10), 1, 'the next one is on its way');
  equal(await shared.get('long', ask(5_000), 10), 2);
  clock.advance(30_001);
  equal(await shared.get('long', ask(1), 10), 3, 'this one is too old to be shown');
});

test('a list that cannot be had again is shown for a while', async () => {
  const clock = new ManualClock();
  const shared = new SharedAnswers(clock);
  const fail = () => Promise.reject(new Error('away'));
  equal(await shared.get('a', async () => 'old', 10), 'old');
  for (let i = 0; i < 3; i++) {
    clock.advance(6_000);
    equal(await shared.get('a', fail, 10), 'old');
  }
  clock.advance(6_000);
  await rejects(shared.get('a', fail, 10));
});

test('a failure is told to those who waited for it, and holds for nobody else', async () => {
  const clock = new ManualClock();
  const shared = new SharedAnswers(clock);
  const fail = () => Promise.reject(new Error('away'));
  await Promise.all([rejects(shared.get('a', fail)), rejects(shared.get('a', fail))]);
  equal(await shared.get('a', async () => 'back'), 'back');
});

test('a change is seen at once', async () => {
  const { ask, shared } = aCounter(new ManualClock());
  await shared.get('a', ask(1));
  shared.forget();
  equal(await shared.get('a', ask(1)), 2);
});
