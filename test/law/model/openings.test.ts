import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { judgeMessages } from './law.ts';
import { EXPIRY, READER, Story, TOPIC } from './test-story.ts';

test('a reset between two copies of a message takes the first and owes the second', () => {
  const verdictOf = (isSkipped: boolean, isExpired: boolean) => {
    const times = { fromMs: 1_500, untilMs: 3_000, beforeMs: Infinity };
    const to = [{ queueId: 0, queueOffset: 1 }];
    const story = new Story([
      EXPIRY,
      { kind: 'reset', group: READER.group, topic: TOPIC, ...times, to },
    ]);
    const send = story.begin();
    const [first, second] = [story.store(send, 0), story.store(send, 1)];
    send.places.push(first, second);
    if (isSkipped) story.happen(first, 'skip', READER.group);
    if (isExpired) story.happen(second, 'expiry');
    return story.verdictOf((ledger) => judgeMessages(ledger, 0));
  };
  deepEqual(verdictOf(true, true), []);
  deepEqual([verdictOf(false, true), verdictOf(true, false)], [['unaccounted'], ['unaccounted']]);
});
