import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Traffic } from './traffic.ts';

test('the rate settles at what comes in, and fades when nothing comes', () => {
  const traffic = new Traffic();
  for (let second = 1; second <= 600; second++) traffic.store('t', 50, 5_000, second * 1_000);
  const rate = traffic.rateOf('t', 600_000);
  ok(Math.abs(rate - 50) < 1, `${rate}`);
  ok(traffic.rateOf('t', 900_000) < 1);
  equal(traffic.rateOf('other', 0), 0);
  deepEqual(
    [...traffic.topics()].map(([topic, { messageCount, sizeBytes }]) => [
      topic,
      messageCount,
      sizeBytes,
    ]),
    [['t', 30_000, 3_000_000]],
  );
});

test('more names than there is room for push out the oldest', () => {
  const traffic = new Traffic();
  for (let i = 0; i < 20_001; i++) traffic.store(`t${i}`, 1, 1, 0);
  for (let i = 0; i < 20_001; i++) traffic.deliver('g', `t${i}`, 1, 1, 0);
  equal(traffic.topics().size, 20_000);
  ok(!traffic.topics().has('t0'));
  equal([...traffic.groups()].length, 20_000);
});

test('what is deleted is forgotten, and both names count', () => {
  const traffic = new Traffic();
  for (const [group, topic] of [
    ['a', 'x'],
    ['a', 'y'],
    ['b', 'x'],
  ] as const) {
    traffic.store(topic, 1, 1, 0);
    traffic.deliver(group, topic, 1, 1, 0);
  }
  traffic.keepOnly(
    (topic) => topic !== 'y',
    (group) => group !== 'b',
  );
  deepEqual([...traffic.topics().keys()], ['x']);
  const left = [...traffic.groups()].map(({ group, topic }) => `${group} ${topic}`);
  deepEqual(left, ['a x']);
});
