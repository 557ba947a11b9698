import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { Story } from '../model/test-story.ts';
import { noteLost } from './loss.ts';

test('a restored try keeps a send owed, unless it was rolled back', () => {
  const lostBy = (isRolledBack: boolean) => {
    const story = new Story();
    const send = story.begin();
    const first = Object.assign(story.store(send, 0), { isHeld: true });
    if (isRolledBack) story.happen(first, 'rollback');
    story.happen(Object.assign(story.store(send, 0), { isHeld: true }), 'siteLoss');
    noteLost(story.ledger, story.ledger.nowMs());
    return send.lostBy;
  };
  deepEqual([lostBy(true), lostBy(false)], ['newerThanBackup', undefined]);
});
