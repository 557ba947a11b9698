import { deepEqual, equal } from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { offAbort, onAbort, sharedAbortController } from './abort-listeners.ts';

for (const [kind, controller, ownCount] of [
  ['shared', sharedAbortController(), 1],
  ['plain', new AbortController(), 3],
] as const) {
  test(`a ${kind} signal calls the listeners that remain, in their order`, () => {
    const { signal } = controller;
    const heard: string[] = [];
    const removed = () => heard.push('removed');
    onAbort(signal, () => {
      heard.push('first');
      offAbort(signal, removed);
      onAbort(signal, () => heard.push('late'));
    });
    onAbort(signal, removed);
    onAbort(signal, () => heard.push('last'));
    equal(getEventListeners(signal, 'abort').length, ownCount);
    controller.abort();
    deepEqual(heard, ['first', 'last']);
  });
}
