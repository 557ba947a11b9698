/** One short cell of the grid on real processes. */
import { ok } from 'node:assert/strict';
import { cpSync, existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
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
  if (kinds.size > 0 && options.canary === null) keepEvidence(folder);
  return [...kinds];
}

/** Tests remove their folders, and a run of real processes may never fail in the same way again. */
function keepEvidence(folder: string): void {
  const kept = mkdtempSync(join(tmpdir(), 'mq-raft-failed-run-'));
  cpSync(folder, kept, { recursive: true });
  console.log(`The logs and the report of this run are in ${kept}`);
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
