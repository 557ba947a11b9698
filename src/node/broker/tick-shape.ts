/**
 * Keeps `process.nextTick` fast. Node builds an object with computed keys for each tick. If a full collection finds no such
 * object alive, V8 drops their hidden class, and from then on builds every one through its runtime, at six times the cost.
 */
import { executionAsyncResource } from 'node:async_hooks';

const kept: object[] = [];

export function keepTickShape(): void {
  process.nextTick(() => kept.push(executionAsyncResource()));
}
