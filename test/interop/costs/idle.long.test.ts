/**
 * Bounds how often three idle brokers and their name server wake and send, with TLS and access control. A slow machine
 * only lowers these rates. A start adds to them, so each is the lowest of several windows. Lower the bounds when a timer goes.
 */
import { ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { startSecuredCluster } from '../../../bench/secured-cluster.ts';
import { owning } from '../helpers/owner.ts';

/** For each second, in all four main threads. A write is a packet, or a job for the thread pool. */
const BOUNDS = { wakeUps: 75, writes: 60 };
/** The longest period of the frequent timers. */
const WINDOW_MS = 10_000;
const WINDOW_COUNT_MAX = 4;
const skip = process.platform !== 'linux' && 'needs /proc';

function countsOf(pids: readonly number[]) {
  const sumOf = (file: string, line: RegExp) =>
    pids
      .map((pid) => readFileSync(`/proc/${pid}/task/${pid}/${file}`, 'utf8'))
      .reduce((sum, text) => sum + Number(line.exec(text)?.[1]), 0);
  return {
    wakeUps: sumOf('status', /^voluntary_ctxt_switches:\s+(\d+)$/m),
    writes: sumOf('io', /^syscw: (\d+)$/m),
    atMs: performance.now(),
  };
}

async function ratesOf(pids: readonly number[]): Promise<typeof BOUNDS> {
  const before = countsOf(pids);
  await delay(WINDOW_MS);
  const after = countsOf(pids);
  const rateOf = (name: keyof typeof BOUNDS) =>
    Math.round((1_000 * (after[name] - before[name])) / (after.atMs - before.atMs));
  return { wakeUps: rateOf('wakeUps'), writes: rateOf('writes') };
}

test('an idle broker group wakes and sends within its bounds', { skip }, (t) =>
  owning(async (owner) => {
    const { cluster } = await startSecuredCluster(owner, { isEnforced: true, hasTls: true });
    const names = [...cluster.nodes.map(({ nodeId }) => nodeId), 'namesrv'];
    const pids = names.map((name) => cluster.pidOf(name));
    const windows: (typeof BOUNDS)[] = [];
    const isQuiet = ({ wakeUps, writes }: typeof BOUNDS) =>
      wakeUps <= BOUNDS.wakeUps && writes <= BOUNDS.writes;
    while (windows.length < WINDOW_COUNT_MAX && !windows.some(isQuiet))
      windows.push(await ratesOf(pids));
    t.diagnostic(JSON.stringify(windows));
    ok(windows.some(isQuiet), JSON.stringify({ BOUNDS, windows }));
  }),
);
