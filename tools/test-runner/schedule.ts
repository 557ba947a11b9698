/**
 * The order in which jobs run. Tests on real time spend much of it waiting. Tests on simulated time
 * run beside them at the lowest priority, so they use the idle cores and make nothing miss a deadline.
 */
import { availableParallelism } from 'node:os';
import { type Job, nameOf, sourceOf } from './jobs.ts';
import type { Outcome } from './outcome.ts';
import { type JobResult, runJob } from './run-job.ts';
import { isOnSimulatedTime, mayRunAgain, type TestKind } from './test-files.ts';

/** One after the other. */
const FOREGROUND: readonly { readonly kind: TestKind; readonly laneCount: number }[] = [
  { kind: 'unit', laneCount: 2 },
  { kind: 'process', laneCount: 2 },
  { kind: 'processAlone', laneCount: 1 },
];

export interface ScheduleRules {
  /** Wall-clock time after which no job starts. */
  readonly startByMs: number;
  /** Until this time, a process test that has failed is run once more, when everything else has ended. null: never. */
  readonly secondTryByMs: number | null;
}

export async function runJobs(
  jobs: readonly Job[],
  { startByMs, secondTryByMs }: ScheduleRules,
): Promise<readonly Outcome[]> {
  const results = new Map<Job, JobResult>();
  const inLanes = async (waiting: Job[], laneCount: number, byMs = startByMs): Promise<void> => {
    const lane = async (): Promise<void> => {
      for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) {
        if (Date.now() < byMs) results.set(job, await runJob(job));
      }
    };
    await Promise.all(Array.from({ length: laneCount }, lane));
  };
  const foreground = async (): Promise<void> => {
    for (const { kind, laneCount } of FOREGROUND) {
      const ofKind = jobs.filter((job) => job.kind === kind);
      await inLanes(ofKind, laneCount);
    }
  };
  await Promise.all([
    inLanes(jobs.filter(isOnSimulatedTime), availableParallelism()),
    foreground(),
  ]);

  const failed = jobs.filter((job) => results.get(job)?.isPassed === false);
  if (secondTryByMs !== null) {
    const triedAgain = failed.filter((job) => job.files.every(mayRunAgain));
    await inLanes(triedAgain, 1, secondTryByMs);
  }
  return jobs.map((job): Outcome => {
    const result = results.get(job);
    if (result === undefined) return { kind: 'leftOut', names: job.files.map(sourceOf) };
    const isUnsteady = result.isPassed && failed.includes(job);
    return { kind: 'ran', name: nameOf(job), ...result, isUnsteady };
  });
}
