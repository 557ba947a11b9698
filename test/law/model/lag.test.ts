import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { judgeLag } from './lag.ts';
import { ALWAYS, READER, Story, TOPIC } from './test-story.ts';

test('a broker group that was never polled counts lag, soon after a client has created the topic there', () => {
  const verdictOf = (topicMadeMs: number) => {
    const story = new Story([], true);
    const { lagReports, polls, subscriptions } = story.ledger;
    const { group } = READER;
    polls.push({ reader: READER, topic: TOPIC, fromMs: 0, untilMs: 1 });
    subscriptions.push({ brokerGroup: 'broker-a', group, topic: TOPIC, ...ALWAYS });
    Object.assign(story.store(story.begin(), 0, 'broker-b'), { topicMadeMs });
    lagReports.push({ group, lags: new Map(), fromMs: 20_000, untilMs: 20_001 });
    return story.verdictOf(judgeLag);
  };
  deepEqual([verdictOf(0), verdictOf(19_000)], [['lagTooLow'], []]);
});
