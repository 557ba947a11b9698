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

test('a reset passes a message of an earlier span only if it had expired at that time', () => {
  const verdictOf = (undoneMs: number, isSkipped: boolean) => {
    const times = { fromMs: 2_500, untilMs: 2_600, beforeMs: -10_000 };
    const to = [{ brokerGroup: 'broker-c', queueId: 0, queueOffset: 1 }];
    const story = new Story([
      EXPIRY,
      { kind: 'reset', group: READER.group, topic: TOPIC, ...times, to },
    ]);
    const { events } = story.store(story.begin(), 0);
    events.push({ kind: 'expiry', group: null, atMs: 2_000, undoneMs });
    if (isSkipped) events.push({ kind: 'skip', group: READER.group, atMs: 4_000 });
    return story.verdictOf((ledger) => judgeMessages(ledger, 0));
  };
  deepEqual(verdictOf(3_000, true), []);
  deepEqual([verdictOf(2_400, true), verdictOf(3_000, false)], [['unaccounted'], ['unaccounted']]);
});

// Law seed 2110100959.
test('a forward reset owes a consumed message again only if its own log has rewound it', () => {
  const verdictOf = (isForward: boolean, isElsewhere: boolean) => {
    const times = { fromMs: 2_500, untilMs: 4_000, beforeMs: 500 };
    const to = [{ queueId: 0, queueOffset: 1, isForward }];
    const story = new Story([{ kind: 'reset', group: READER.group, topic: TOPIC, ...times, to }]);
    const send = story.begin();
    const copy = story.store(send, 1);
    send.places.push(copy);
    story.consume(send, copy);
    copy.events.push({ kind: 'rewind', group: READER.group, atMs: 3_000, isElsewhere });
    return story.verdictOf((ledger) => judgeMessages(ledger, 0));
  };
  deepEqual(verdictOf(true, true), []);
  deepEqual([verdictOf(true, false), verdictOf(false, true)], [['unaccounted'], ['unaccounted']]);
});

// Small world 1014313771.
test('a reset may name a purged message only within a gap of a fixed queue', () => {
  const verdictOf = ({ isFixed = true, isEarlierKept = true, isPurged = true }) => {
    const times = { fromMs: 50_000, untilMs: 50_100, beforeMs: Infinity };
    const to = [{ queueId: 0, queueOffset: 1 }];
    const story = new Story([{ kind: 'reset', group: READER.group, topic: TOPIC, ...times, to }]);
    if (isFixed) story.ledger.fixings.push({ topic: TOPIC, isNew: true, fromMs: 0, untilMs: 0 });
    const [earlier, named] = ['broker-a', 'broker-b'].map((brokerGroup, queueOffset) => {
      const send = story.begin();
      const copy = story.store(send, queueOffset, brokerGroup);
      send.places.push(copy);
      story.consume(send, copy);
      return copy;
    });
    if (!isEarlierKept) story.happen(earlier!, 'purge');
    if (isPurged) story.happen(named!, 'purge');
    return story.verdictOf((ledger) => judgeMessages(ledger, 0));
  };
  deepEqual(verdictOf({}), []);
  for (const change of [{ isFixed: false }, { isEarlierKept: false }, { isPurged: false }])
    deepEqual(verdictOf(change), ['unaccounted']);
});
