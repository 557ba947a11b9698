import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { heardFromMs } from './known.ts';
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

test('its lite consumer is unknown only if the broker group that it polled was lost', () => {
  const isHeard = (isInLocalTopic: boolean, lost: string) => {
    const story = new Story([], true);
    const { lostGroups, polls, subscriptions } = story.ledger;
    const { group } = READER;
    polls.push({ reader: READER, topic: TOPIC, fromMs: 0, untilMs: 1 });
    subscriptions.push({ brokerGroup: 'broker-a', group, topic: `%LITE%${TOPIC}`, ...ALWAYS });
    lostGroups.push({ name: lost, lostMs: 2 });
    const send = { ...story.begin(), isLite: true };
    const copy = Object.assign(story.store(send, 0, 'broker-b'), { isInLocalTopic });
    return heardFromMs(story.ledger, { reader: READER, send }, copy, 20_000) < Infinity;
  };
  deepEqual(
    [isHeard(true, 'broker-a'), isHeard(true, 'broker-c'), isHeard(false, 'broker-a')],
    [false, true, true],
  );
});
