/** What a failover takes back, whether its answer arrives before or after the loss. */

import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { judgeAcknowledged } from './deliveries.ts';
import { excuseOfLostRepeat } from './duplicates.ts';
import type { Interval } from './facts.ts';
import { knownFromMs } from './known.ts';
import { judgeMessages } from './law.ts';
import { EXPIRY, READER, Story, TOPIC } from './test-story.ts';

const { group } = READER;
const LOSS = { brokerGroups: ['broker-a'], fromMs: 10_000, untilMs: 20_000 };
const [BEFORE, ACROSS, AFTER] = [9_000, 19_900, 21_000].map((fromMs) => ({
  fromMs,
  untilMs: fromMs + 200,
})) as [Interval, Interval, Interval];

const messagesOf = (story: Story) => story.verdictOf((ledger) => judgeMessages(ledger, 0)).join();

test('a reset or replay owes a message again unless the lost log may have answered it', () => {
  for (const kind of ['reset', 'replay'] as const) {
    const verdictOf = (when: Interval) => {
      const story = new Story();
      const [{ ledger }, send] = [story, story.begin()];
      story.consume(send, story.store(send, 0));
      ledger.siteLosses.push(LOSS);
      const to = [{ queueId: 0, queueOffset: 0 }];
      if (kind === 'reset')
        ledger.decisions.push({ kind, group, topic: TOPIC, beforeMs: 0, to, ...when });
      else ledger.accountOf(READER, send).replays.push({ ...when, isDone: true });
      return messagesOf(story);
    };
    deepEqual([BEFORE, ACROSS, AFTER].map(verdictOf), ['unaccounted', '', 'unaccounted']);
  }
});

test('a lost poll makes no reader known, and the other broker groups are told anew of one before the loss', () => {
  const knownMs = (when: Interval) => {
    const { ledger } = new Story([], true);
    ledger.siteLosses.push(LOSS);
    ledger.polls.push({ reader: READER, topic: TOPIC, ...when });
    return knownFromMs(ledger, READER, TOPIC, Infinity);
  };
  deepEqual([BEFORE, ACROSS, AFTER].map(knownMs), [24_000, Infinity, 25_200]);
});

test('a delivery from a lost log gives the message no place', () => {
  const story = new Story();
  const send = story.begin();
  const copy = story.store(send, 0);
  story.happen(copy, 'siteLoss');
  story.deliver(send, copy);
  equal(send.places.length, 0);
  story.deliver(send, story.store(send, 0));
  equal(send.places.length, 1);
});

test('a dead letter settles its message only if it was not lost', () => {
  const verdictOf = (isLost: boolean) => {
    const story = new Story();
    const send = story.begin();
    story.bury(send, story.store(send, 0));
    story.ledger.letterSeen(READER, send, {
      brokerGroup: 'broker-a',
      letterOffset: 0,
      diedMs: 2_000,
    });
    if (isLost) story.happen(send.copies[1]!, 'siteLoss');
    return messagesOf(story);
  };
  deepEqual([verdictOf(false), verdictOf(true)], ['', 'unaccounted']);
});

test('a group may show no lag until its lost retry is stored again', () => {
  const verdictOf = (reportedMs: number) => {
    const story = new Story([{ ...EXPIRY, fromMs: 100_000 }]);
    const send = story.begin();
    const retry = { ...story.store(send, 0), role: 'retry', group } as const;
    send.copies.push(
      { ...retry, events: [{ kind: 'siteLoss', group: null, atMs: 2_000 }] },
      { ...retry, storedMs: 60_000, events: [{ kind: 'expiry', group: null, atMs: 110_000 }] },
    );
    story.ledger.polls.push({ reader: READER, topic: TOPIC, fromMs: 0, untilMs: 0 });
    story.ledger.lagReports.push({
      group,
      lags: new Map(),
      fromMs: reportedMs,
      untilMs: reportedMs,
    });
    return messagesOf(story);
  };
  deepEqual([verdictOf(50_000), verdictOf(90_000)], ['', 'unaccounted']);
});

test('a try that the survivors have is lost too only if it was stored again after its removal', () => {
  const excuseOf = (purgedMs: number) => {
    const story = new Story();
    const send = story.begin();
    const kept = story.store(send, 0);
    kept.events.push({ kind: 'purge', group: null, atMs: purgedMs, undoneMs: 9_000 });
    const events = [{ kind: 'siteLoss', group: null, atMs: 9_000 } as const];
    send.copies.push({ ...kept, queueOffset: 1, storedMs: 5_000, events });
    return excuseOfLostRepeat(story.ledger, send, kept, 2_000);
  };
  deepEqual([excuseOf(4_000), excuseOf(6_000)], ['firstCopyRemoved', null]);
});

test('an acknowledgement that was sent after the failover is final, also of an earlier delivery', () => {
  const verdictOf = (askedMs: number) => {
    const story = new Story();
    const send = story.begin();
    const copy = story.store(send, 0);
    // It is delivered at 2 s, and the OK arrives at 3 s.
    const delivery = story.deliver(send, copy);
    story.store(story.begin(), 1);
    story.ledger.siteLosses.push({ ...LOSS, fromMs: 1_500, untilMs: 2_500 });
    story.ledger.acknowledged(delivery, askedMs);
    story.deliver(send, copy);
    return story.verdictOf(judgeAcknowledged);
  };
  deepEqual([2_400, 2_600].map(verdictOf), [[], ['again']]);
});

test('an undone purge still takes a message if a reset has passed it meanwhile', () => {
  const verdictOf = (when: Interval, queueOffset: number) => {
    const purge = { kind: 'purge', topic: TOPIC, withDelayed: false } as const;
    const story = new Story([{ ...purge, fromMs: 11_000, untilMs: 12_000 }]);
    const copy = story.store(story.begin(), 0);
    copy.events.push({ kind: 'purge', group: null, atMs: 11_500, undoneMs: LOSS.untilMs });
    const to = [{ queueId: 0, queueOffset }];
    story.ledger.decisions.push({
      kind: 'reset',
      group,
      topic: TOPIC,
      beforeMs: -Infinity,
      to,
      ...when,
    });
    return messagesOf(story);
  };
  deepEqual(
    [verdictOf(ACROSS, 1), verdictOf(ACROSS, 0), verdictOf(BEFORE, 1), verdictOf(AFTER, 1)],
    ['', 'unaccounted', 'unaccounted', 'unaccounted'],
  );
});

test('a kept hold may be listed only if its message has left and come back in the lost part', () => {
  const excuseOf = (hasLeft: boolean) => {
    const story = new Story([], true);
    const send = story.begin();
    const held = Object.assign(story.store(send, 0), { isHeld: true });
    const { bornMs } = held;
    const keptUntilMs = story.ledger.nowMs() + 1;
    if (hasLeft) Object.assign(story.store(send, 0), { isHeld: true, isOutbound: true, bornMs });
    story.happen(Object.assign(story.store(send, 0), { bornMs }), 'siteLoss');
    return excuseOfLostRepeat(story.ledger, send, held, keptUntilMs);
  };
  deepEqual([excuseOf(true), excuseOf(false)], ['passingUndone', null]);
});

test('a replay does not bring back the second copy of a lost broker group (seed 1609214136)', () => {
  const verdictOf = (lost: { groupLostMs?: number }) => {
    const story = new Story();
    const [{ ledger }, send] = [story, story.begin()];
    const kept = story.store(send, 0);
    send.copies.push({ ...kept, brokerGroup: 'broker-b', events: [], ...lost });
    ledger.accountOf(READER, send).replays.push({ ...BEFORE, isDone: true });
    const to = [{ queueId: 0, queueOffset: 1, brokerGroup: kept.brokerGroup }];
    const beforeMs = AFTER.fromMs;
    ledger.decisions.push({ kind: 'reset', group, topic: TOPIC, beforeMs, to, ...AFTER });
    kept.events.push({ kind: 'skip', group, atMs: AFTER.fromMs });
    return messagesOf(story);
  };
  deepEqual([{ groupLostMs: 1_000 }, {}].map(verdictOf), ['', 'unaccounted']);
});
