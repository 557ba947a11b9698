import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Ledger } from './ledger.ts';
import { READER } from './test-story.ts';

test('the retry of a batch is told from a message of it that a consumer forwards at that moment', () => {
  const ledger = new Ledger(() => 0, false);
  const begin = (token: string) => ledger.begin('orders', { token, tag: 'a', amount: 1 });
  const [first, second, forwarded] = [begin('m1'), begin('m2'), begin('m2')];
  const forwardedMs = ledger.stamp(forwarded, 5);
  const bornMs = ledger.stamp([first, second], 5);
  assert.equal(ledger.find({ ...first, bornMs }), first);
  assert.equal(ledger.find({ ...second, bornMs }), second);
  assert.equal(ledger.find({ ...forwarded, bornMs: forwardedMs }), forwarded);
});

test('only the first failure of a message prolongs the drain', () => {
  let nowMs = 0;
  const ledger = new Ledger(() => nowMs, false);
  const begin = (token: string) => ledger.begin('orders', { token, tag: 'a', amount: 1 });
  const [first, second] = [begin('m1'), begin('m2')];
  const times = [first, first, second, first].map((send) => {
    nowMs++;
    ledger.listenerFailed({ reader: READER, send });
    return ledger.lastNewFailureMs;
  });
  assert.deepEqual(times, [1, 1, 3, 3]);
});
