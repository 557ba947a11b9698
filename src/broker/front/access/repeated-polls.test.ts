import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { ACCESS_LIMITS } from './limits.ts';
import { RepeatedPolls } from './repeated-polls.ts';

test('only a poll with the same request, asker and state is a repetition', () => {
  let nowMs = 0;
  const polls = new RepeatedPolls({ monotonicMs: () => nowMs } as never);
  const poll = (state: string | null, nodeId = 'n1', name = 'ann') =>
    polls.isRepeated(
      { kind: 'user', name, from: '10.0.0.1' },
      { kind: 'drain', nodeId } as never,
      state,
    );
  deepEqual([poll('3 left'), poll('3 left'), poll('2 left')], [false, true, false]);
  deepEqual([poll('2 left', 'n1', 'bob'), poll('2 left', 'n2')], [false, false]);
  deepEqual([poll(null), poll(null), poll('2 left')], [false, false, false]);
  nowMs += ACCESS_LIMITS.pollPauseMsMax;
  deepEqual([poll('2 left'), poll('2 left')], [false, true]);
});
