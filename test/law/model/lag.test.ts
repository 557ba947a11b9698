import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { judgeLag } from './lag.ts';
import { ALWAYS, READER, Story, TOPIC } from './test-story.ts';

test('a topic that a client has created counts lag only where the consumer has polled', () => {
  const verdictOf = (isInLocalTopic: boolean, brokerGroup: string) => {
    const story = new Story([], true);
    const { lagReports, polls, subscriptions } = story.ledger;
    const { group } = READER;
    polls.push({ reader: READER, topic: TOPIC, fromMs: 0, untilMs: 1 });
    subscriptions.push({ brokerGroup: 'broker-a', group, topic: TOPIC, ...ALWAYS });
    Object.assign(story.store(story.begin(), 0, brokerGroup), { isInLocalTopic });
    lagReports.push({ group, lags: new Map(), fromMs: 20_000, untilMs: 20_001 });
    return story.verdictOf(judgeLag);
  };
  deepEqual(verdictOf(true, 'broker-b'), []);
  deepEqual(verdictOf(true, 'broker-a'), ['lagTooLow']);
  deepEqual(verdictOf(false, 'broker-b'), ['lagTooLow']);
});
