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

test('a broadcasting group that was made anew has a lag only where a broker group has yet to see it broadcast', () => {
  const verdictOf = (isBroadcasting: boolean) => {
    const story = new Story([], true);
    const { decisions, lagReports, polls, readers, subscriptions } = story.ledger;
    const reader = { ...READER, isBroadcasting: true };
    const { group } = reader;
    readers.splice(0, readers.length, reader);
    decisions.push({ kind: 'groupDeletion', group, withTopics: false, fromMs: 0, untilMs: 1 });
    polls.push({ reader, topic: TOPIC, fromMs: 2, untilMs: 3 });
    const known = { group, topic: TOPIC, ...ALWAYS };
    subscriptions.push({ ...known, brokerGroup: 'broker-a', isBroadcasting: true });
    subscriptions.push({ ...known, brokerGroup: 'broker-b', isBroadcasting });
    for (const [fromMs, lag] of [
      [20_000, 23],
      [30_000, 0],
    ] as const)
      lagReports.push({ group, lags: new Map([[TOPIC, lag]]), fromMs, untilMs: fromMs + 1 });
    return story.verdictOf(judgeLag);
  };
  deepEqual([verdictOf(false), verdictOf(true)], [[], ['lagLeft']]);
});
