import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { judgeAccount } from './account.ts';
import { Story, TOPIC } from './test-story.ts';

const OF_TOPIC = { stored: 1, rolledBack: 0, recalled: 0, purged: 0, expired: 0 };
const OF_GROUP = {
  acknowledged: 0,
  byOffset: 0,
  dead: 1,
  filteredOut: 0,
  skipped: 0,
  atStart: 0,
  purged: 0,
  expired: 0,
  replayed: 0,
  rewound: 0,
};

const verdictOf = (story: Story) =>
  story.verdictOf((ledger) => judgeAccount(ledger, TOPIC, OF_TOPIC, () => OF_GROUP)).join();

/** The message dies, and its letter holds. A later failover excuses the death, but no acknowledgement. */
function storyOfDeath(acknowledged: 'too late' | 'after a replay'): Story {
  const story = new Story();
  const send = story.begin();
  const copy = story.store(send, 0);
  const delivery = story.deliver(send, copy);
  story.bury(send, copy);
  Object.assign(send.copies[1]!, { mustHold: true });
  if (acknowledged === 'after a replay') story.consume(send, copy);
  else {
    story.ledger.consumed(delivery);
    story.ledger.acknowledged(delivery);
  }
  const lostMs = story.step();
  story.ledger.siteLosses.push({ brokerGroups: ['broker-a'], fromMs: lostMs, untilMs: lostMs });
  return story;
}

// Seed 521396290.
test('an acknowledgement of a delivery that has died does not count, but one of the next delivery does', () => {
  equal(verdictOf(storyOfDeath('too late')), '');
  equal(verdictOf(storyOfDeath('after a replay')), 'miscounted');
});
