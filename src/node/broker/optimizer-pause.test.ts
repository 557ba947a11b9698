import { equal } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import type { Replica } from '../../replica/replica.ts';
import type { CommittedEntry } from '../../store/state/derived-state.ts';
import { OPTIMIZER_PAUSE, OptimizerPause } from './optimizer-pause.ts';
import { BUSY_ENTRY_COUNT, hasV8OfNode20 } from './v8-tuning.ts';

const { busySizeBytes, startMs, observeMs } = OPTIMIZER_PAUSE;

function aPause() {
  const clock = new ManualClock();
  const seen = { resumeCount: 0, utilization: 0 };
  let onApplied: Parameters<Replica['onApplied']>[0] = () => {};
  new OptimizerPause(
    () => seen.resumeCount++,
    () => ({ idle: 0, active: 0, utilization: seen.utilization }),
  ).endWhenBusy({ onApplied: (listener) => (onApplied = listener) }, clock);
  const apply = (sizeBytes: number) =>
    onApplied({ payload: new Uint8Array(sizeBytes) } as CommittedEntry, []);
  return { clock, seen, apply };
}

test('many small entries end the pause, and so do few large ones', () => {
  for (const [count, sizeBytes] of [
    [BUSY_ENTRY_COUNT, 1],
    [2, busySizeBytes / 2],
  ] as const) {
    const { seen, apply } = aPause();
    for (let i = 1; i < count; i++) apply(sizeBytes);
    equal(seen.resumeCount, 0);
    apply(sizeBytes);
    apply(sizeBytes);
    equal(seen.resumeCount, 1);
  }
});

test('a busy event loop ends the pause, but not during the start', () => {
  const { clock, seen } = aPause();
  seen.utilization = 1;
  clock.advance(startMs);
  seen.utilization = 0;
  clock.advance(100 * observeMs);
  equal(seen.resumeCount, 0);
  seen.utilization = 1;
  clock.advance(observeMs);
  equal(seen.resumeCount, 1);
  equal(clock.timerCount, 0);
});

/** @returns whether V8 optimises a hot function during the pause, and after it */
function optimizes(logSizeBytes: number, ...flags: string[]): string {
  const program = `
    import { pauseOptimizer } from '${new URL('./optimizer-pause.js', import.meta.url)}';
    const hot = (n) => n + 1;
    const heat = () => {
      for (let i = 0; i < 1e6; i++) [i].map(hot);
      return %ActiveTierIsTurbofan(hot);
    };
    const pause = pauseOptimizer([{ sizeBytes: ${logSizeBytes} }]);
    const during = heat();
    const replica = { onApplied: (apply) => apply({ payload: { length: ${busySizeBytes} } }) };
    pause?.endWhenBusy(replica, { setTimer() {} });
    process.stdout.write(during + ' ' + heat());`;
  const given = ['--allow-natives-syntax', '--no-concurrent-recompilation', '--no-turbo-inlining'];
  const args = [...given, ...flags, '--input-type=module'];
  return String(execFileSync(process.execPath, args, { input: program, env: {} }));
}

test('V8 obeys the pause, which spares a large log and the flags of an operator', () => {
  equal(optimizes(0), `${!hasV8OfNode20()} true`);
  equal(optimizes(busySizeBytes), 'true true');
  equal(optimizes(0, '--no-opt'), 'false false');
});
