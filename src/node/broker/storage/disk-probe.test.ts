import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { DiskError, STALLED } from '../../../io/disk.ts';
import { PROBE_PERIOD_MS, startDiskProbe } from './disk-probe.ts';

const failing = (code: string) => () => Promise.reject(new DiskError('write', 'probe', code));

for (const [what, writeFile, expected] of [
  ['healthy', async () => undefined, undefined],
  ['full', failing('ENOSPC'), undefined],
  ['broken', failing('EIO'), 'EIO'],
  ['stalled', () => new Promise<void>(() => undefined), STALLED],
] as const) {
  test(`the probe of a ${what} disk reports ${expected ?? 'nothing'}`, async () => {
    const clock = new ManualClock();
    const codes: string[] = [];
    startDiskProbe({ writeFile }, clock, 'probe', ({ code }) => codes.push(code));
    for (let count = 0; count < 8; count++) await clock.advanceSettling(PROBE_PERIOD_MS);
    equal(codes[0], expected);
  });
}
