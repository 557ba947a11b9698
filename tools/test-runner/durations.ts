/**
 * How long test files take. Every run logs what it measures, and `npm run test:durations` copies the log into
 * the committed table. Plans use only the table, so they are the same on every machine.
 */
import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type Job, sourceOf } from './jobs.ts';
import type { JobResult } from './outcome.ts';
import { isOnSimulatedTime, type TestFile, type TestKind } from './test-files.ts';

export const TABLE_PATH = 'tools/test-runner/durations.json';
const LOG_PATH = 'dist/durations.log';

type Extent = Job['extent'];
/** Seconds, by `SOURCE EXTENT`. */
export type Durations = Readonly<Record<string, number>>;

/** For a file without an entry. Most files take less. */
const DEFAULT_SECONDS: Readonly<Record<TestKind, Readonly<Record<Extent, number>>>> = {
  simulator: { short: 20, long: 300 },
  model: { short: 1, long: 90 },
  unit: { short: 1, long: 90 },
  process: { short: 30, long: 120 },
};

export function readDurations(): Durations {
  return JSON.parse(readFileSync(TABLE_PATH, 'utf8')) as Durations;
}

export function secondsOf(durations: Durations, file: TestFile, extent: Extent): number {
  return durations[`${sourceOf(file)} ${extent}`] ?? DEFAULT_SECONDS[file.kind][extent];
}

/**
 * Files that share a process share its wall time in proportion to their CPU time. On simulated time only CPU time
 * counts, because such a job waits for as long as others use the cores.
 */
export function logDurations(job: Job, costs: JobResult['costs'], wallMs: number): void {
  const sumMs = costs.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
  const scale = isOnSimulatedTime(job) ? 1 : wallMs / Math.max(1, sumMs);
  const lines = costs.map(
    ({ file, cpuMs }) =>
      `${file} ${job.extent}\t${Math.max(1, Math.round((scale * cpuMs) / 1_000))}\n`,
  );
  appendFileSync(LOG_PATH, lines.join(''));
}

/** The last measurement counts. Entries of deleted files go, and so do those of short tests that take a second. */
export function renewDurations(): Durations {
  const logged = readFileSync(LOG_PATH, { encoding: 'utf8', flag: 'a+' })
    .split('\n')
    .slice(0, -1)
    .map((line) => line.split('\t'))
    .map(([key = '', seconds]) => [key, Number(seconds)] as const);
  const entries = [...new Map([...Object.entries(readDurations()), ...logged])]
    .filter(([key]) => existsSync(key.replace(/ \w+$/, '')))
    .filter(([key, seconds]) => seconds > 1 || key.endsWith(' long'))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  const durations = Object.fromEntries(entries);
  writeFileSync(TABLE_PATH, `${JSON.stringify(durations, null, 2)}\n`);
  rmSync(LOG_PATH);
  return durations;
}
