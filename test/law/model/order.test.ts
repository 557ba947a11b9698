import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { judgeOrder } from './order.ts';
import { READER, Story, TOPIC } from './test-story.ts';

/** Two sends of one selector key are lost, resent in order, and received in reverse. */
function verdictOf(lostIn: string, resentIn: string, isFixed: boolean) {
  const story = new Story([], true);
  const { ledger } = story;
  const reader = { ...READER, order: 'offsets' } as const;
  ledger.readers[0] = reader;
  if (isFixed) ledger.fixings.push({ topic: TOPIC, isNew: true, fromMs: 0, untilMs: 0 });
  const sends = [...lostIn].map((brokerGroup, at) => {
    const send = Object.assign(story.begin(), { key: { name: 'k', by: 'selector' }, isLate: true });
    return { send, lost: story.store(send, at, brokerGroup) };
  });
  for (const [at, { lost, send }] of sends.entries()) {
    story.happen(lost, 'siteLoss');
    send.copies.push({ ...lost, brokerGroup: resentIn[at]!, events: [], storedMs: 5_000 + at });
    ledger.accountOf(reader, send).receivedMs.push(7_000 - at);
  }
  return story.verdictOf(judgeOrder);
}

test('resent messages lose their order only if the failover has split their moved queue', () => {
  deepEqual(verdictOf('ab', 'ab', false), []);
  deepEqual(verdictOf('ab', 'ab', true), ['outOfOrder']);
  deepEqual(verdictOf('ab', 'aa', false), ['outOfOrder']);
  deepEqual(verdictOf('aa', 'ab', false), ['outOfOrder']);
});
