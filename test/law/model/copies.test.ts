import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { hasReturnedSince } from './copies.ts';
import { Story } from './test-story.ts';

test('a held try has returned only through a broker group that has survived', () => {
  const hasReturned = (isAwayLost: boolean, isBack: boolean) => {
    const story = new Story();
    const send = story.begin();
    const held = Object.assign(story.store(send, 0), { isHeld: true });
    const { bornMs, brokerGroup } = held;
    const fromMs = story.ledger.nowMs() + 1;
    const passed = { isHeld: true, bornMs, passedBy: brokerGroup };
    const away = Object.assign(story.store(send, 0, 'broker-b'), passed);
    if (isBack) Object.assign(story.store(send, 0), { bornMs });
    if (isAwayLost) story.happen(away, 'siteLoss');
    return hasReturnedSince(send, held, fromMs);
  };
  deepEqual(
    [hasReturned(false, true), hasReturned(true, true), hasReturned(false, false)],
    [true, false, false],
  );
});
