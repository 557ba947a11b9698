import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { judgeFixedQueues } from './fixed-queues.ts';
import { Story, TOPIC } from './test-story.ts';

test('a late try may repeat an offset only if it is stored after the deletion of its topic', () => {
  const verdictOf = (deletedMs: number) => {
    const deletion = { topic: TOPIC, fromMs: deletedMs, untilMs: deletedMs };
    const story = new Story([{ kind: 'topicDeletion', ...deletion, remade: { atMs: deletedMs } }]);
    story.ledger.fixings.push({ topic: TOPIC, isNew: true, fromMs: 0, untilMs: 0 });
    const [first, second] = [story.begin(), story.begin()];
    first.places.push(story.store(first, 0));
    const late = { ...story.store(second, 1), queueOffset: 0, storedMs: 10_000 };
    second.copies.push(late);
    second.places.push(late);
    return story.verdictOf(judgeFixedQueues);
  };
  deepEqual(verdictOf(9_000), []);
  deepEqual(verdictOf(11_000), ['offsetTwice']);
});
