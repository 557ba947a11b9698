import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { sharedRuns } from './shared-runs.ts';

function scene() {
  const runs: { resolve(value: string): void; reject(error: Error): void }[] = [];
  const call = sharedRuns(
    () => new Promise<string>((resolve, reject) => runs.push({ resolve, reject })),
  );
  return { runs, call };
}

test('those who call during a run share the next one', async () => {
  const { runs, call } = scene();
  const [first, ...later] = [call(), call(), call()];
  equal(runs.length, 1);
  runs[0]!.resolve('old');
  equal(await first, 'old');
  runs[1]!.resolve('new');
  deepEqual(await Promise.all(later), ['new', 'new']);
  equal(runs.length, 2);
});

test('a failed run fails only its own callers', async () => {
  const { runs, call } = scene();
  const [first, second] = [call(), call()];
  runs[0]!.reject(new Error('no answer'));
  await rejects(first, /no answer/);
  runs[1]!.resolve('new');
  equal(await second, 'new');
});
