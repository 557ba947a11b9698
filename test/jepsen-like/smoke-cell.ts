/** One short cell of the grid on real processes. */
import { ok } from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { checkRun } from './checkers/check-run.ts';
import type { AnomalyKind } from './checkers/verdict.ts';
import type { Step } from './nemesis/step.ts';
import type { RunOptions } from './plan.ts';
import { writeReport } from './report/write-report.ts';
import { runOnce } from './run.ts';

export async function anomaliesOf(
  options: RunOptions,
  folder: string,
): Promise<readonly AnomalyKind[]> {
  await runOnce(options, folder);
  const verdicts = checkRun(folder);
  writeReport(folder);
  ok(existsSync(join(folder, 'report.html')));
  const kinds = new Set<AnomalyKind>();
  for (const { anomalies } of verdicts) {
    for (const { kind, what } of anomalies) {
      kinds.add(kind);
      console.log(`${kind}: ${what}`);
    }
  }
  return [...kinds];
}

export function cell(
  steps: readonly (readonly [number, Step])[],
  more: Partial<RunOptions>,
): RunOptions {
  return {
    rows: [],
    workloads: ['queue'],
    nodeCount: 3,
    seconds: 8,
    seed: 1,
    network: 'auto',
    canary: null,
    upgradeFrom: null,
    script: steps.map(([atMs, step]) => ({ atMs, row: 'smoke', step })),
    ...more,
  };
}

export const leader = { pick: 'leader' } as const;
