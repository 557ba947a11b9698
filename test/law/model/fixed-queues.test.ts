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

test('a message that is stored during a deletion may be in the next topic, and leaves no gap in this one', () => {
  const verdictOf = (fromMs: number) => {
    const deletion = { topic: TOPIC, fromMs, untilMs: 20_000, remade: { atMs: 20_000 } };
    const story = new Story([{ kind: 'topicDeletion', ...deletion }]);
    story.ledger.fixings.push({ topic: TOPIC, isNew: true, fromMs: 0, untilMs: 0 });
    story.ledger.siteLosses.push({ brokerGroups: ['broker-a'], fromMs: 0, untilMs: 0 });
    for (const offset of [0, 10 ** 12 + 5, 10 ** 12]) {
      const send = story.begin();
      send.places.push(story.store(send, offset));
    }
    return story.verdictOf(judgeFixedQueues);
  };
  deepEqual(verdictOf(2_500), []);
  deepEqual(verdictOf(3_500), ['offsetGap']);
});

test('the conversion of the next topic of that name leaves nothing of this one behind', () => {
  const verdictOf = (convertedMs: number) => {
    const deletion = { topic: TOPIC, fromMs: 20_000, untilMs: 20_000, remade: { atMs: 20_000 } };
    const leaving = {
      topic: TOPIC,
      brokerGroups: ['broker-a'],
      fromMs: convertedMs,
      untilMs: 40_000,
    };
    const story = new Story([
      { kind: 'topicDeletion', ...deletion },
      { kind: 'leftBehind', ...leaving },
    ]);
    story.ledger.fixings.push({ topic: TOPIC, isNew: false, fromMs: 0, untilMs: 0 });
    for (const offset of [0, 1, 2]) {
      const send = story.begin();
      const place = story.store(send, 10 ** 12 + offset);
      if (offset === 1) send.receipt = null;
      else send.places.push(place);
    }
    return story.verdictOf(judgeFixedQueues);
  };
  deepEqual(verdictOf(30_000), []);
  deepEqual(verdictOf(10_000), ['offsetGap']);
});
