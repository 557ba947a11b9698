import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { Reader } from './facts.ts';
import { judgeMessages } from './law.ts';
import { READER, Story, TOPIC } from './test-story.ts';

test('a consumer group that was reset before it ran counts as subscribed from its first member', () => {
  const verdictOf = (firstMemberMs: number) => {
    const names = { group: READER.group, topic: TOPIC, fromMs: 0 };
    const story = new Story([{ kind: 'reset', ...names, untilMs: 0, beforeMs: Infinity, to: [] }]);
    const reader: Reader = { ...READER, start: 'time' };
    const { readers, starts, subscriptions } = story.ledger;
    readers[0] = reader;
    starts.push({ reader, topic: TOPIC, queueId: 0, queueOffset: 1, atMs: 2_000 });
    subscriptions.push({ ...names, brokerGroup: 'broker-a', untilMs: Infinity, firstMemberMs });
    story.store(story.begin(), 0);
    return story.verdictOf((ledger) => judgeMessages(ledger, 0));
  };
  deepEqual([verdictOf(2_000), verdictOf(0)], [[], ['unaccounted']]);
});
