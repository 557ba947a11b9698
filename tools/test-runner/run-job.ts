/** Runs one job and prints its output in one piece, so that parallel jobs do not interleave. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { constants, setPriority } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CI_RECORD_VARIABLE } from './ci-record.ts';
import { type Job, nameOf, sourceOf } from './jobs.ts';
import type { JobResult } from './outcome.ts';
import { withSourcePositions } from './source-positions.ts';
import { METER_TEST, type Tally } from './tally-reporter.ts';
import { isOnSimulatedTime } from './test-files.ts';
import { pathWith } from './toolchains.ts';

/** A job that runs longer has hung. This allows for a first download of foreign clients. */
const JOB_MS_MAX = 900_000;
/** A job on simulated time gets no core while the foreground is busy, which is two hours in the long run. */
const BACKGROUND_JOB_MS_MAX = 3 * 3_600_000;
/** Node's runner gets this long to report a timeout before it is killed. */
const REPORT_MS_MAX = 30_000;

const TALLY_REPORTER = new URL('./tally-reporter.js', import.meta.url).href;
const CPU_METER = new URL('./cpu-meter.js', import.meta.url).href;
const METER_LINES = new RegExp(`^. ${METER_TEST}\\b.*\\n`, 'gm');
const HANDLE_GUARD = new URL('../../test/handle-guard.js', import.meta.url).href;
/** Node's totals for one job. The closing lines give those of the whole run. */
const TOTALS = /^ℹ (tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+\n/gm;
const NO_TALLY: Tally = {
  passedCount: 0,
  failedCount: 0,
  skips: [],
  failures: [],
  isInconclusive: false,
};

export async function runJob(job: Job): Promise<JobResult> {
  const folder = mkdtempSync('dist/job-');
  try {
    const startedAtMs = performance.now();
    const [outputPath, tallyPath] = [join(folder, 'output'), join(folder, 'tally')];
    const meterPath = join(folder, 'cpu');
    const end = await runNode(job, entryOf(job, folder, meterPath), { outputPath, tallyPath });
    const seconds = Math.round((performance.now() - startedAtMs) / 1_000);
    const verdict = end === 0 ? 'passed' : `FAILED (${end})`;
    const output = readFileSync(outputPath, 'utf8').replace(TOTALS, '').replace(METER_LINES, '');
    console.log(`${withSourcePositions(output)}== ${nameOf(job)}: ${verdict} in ${seconds} s\n`);
    const text = readFileSync(tallyPath, { encoding: 'utf8', flag: 'a+' });
    const tally = text === '' ? NO_TALLY : (JSON.parse(text) as Tally);
    // A crash or a failed hook fails no single test, but must show in the count.
    const failedCount = end === 0 ? 0 : Math.max(1, tally.failedCount);
    return { ...tally, failedCount, isPassed: end === 0, costs: costsOf(job, meterPath) };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Node starts a process for each file that it is given, so a job gets one module that imports its files. */
function entryOf({ files }: Job, folder: string, meterPath: string): string {
  const entry = join(folder, 'joined.js');
  const urls = files.map(({ path }) => pathToFileURL(resolve(path)).href);
  writeFileSync(
    entry,
    `import { loadMetered } from ${JSON.stringify(CPU_METER)};\n` +
      `await loadMetered(${JSON.stringify(urls)}, ${JSON.stringify(meterPath)});\n`,
  );
  return entry;
}

/** Of the files that ran to their end, without the loading of modules. */
function costsOf({ files }: Job, meterPath: string): JobResult['costs'] {
  const readingsMs = readFileSync(meterPath, { encoding: 'utf8', flag: 'a+' })
    .split('\n')
    .slice(0, -1)
    .map(Number);
  return files.flatMap((file, at) => {
    const [beforeMs, afterMs] = [readingsMs[at], readingsMs[at + 1]];
    if (beforeMs === undefined || afterMs === undefined) return [];
    return { file: sourceOf(file), cpuMs: afterMs - beforeMs };
  });
}

/** @returns the exit code or the signal */
async function runNode(
  job: Job,
  entry: string,
  { outputPath, tallyPath }: { readonly outputPath: string; readonly tallyPath: string },
): Promise<number | string> {
  const jobMsMax = isOnSimulatedTime(job) ? BACKGROUND_JOB_MS_MAX : JOB_MS_MAX;
  const args = [
    ...[`--import=${HANDLE_GUARD}`, '--test', `--test-timeout=${jobMsMax}`],
    ...['--test-reporter=spec', '--test-reporter-destination=stdout'],
    ...[`--test-reporter=${TALLY_REPORTER}`, `--test-reporter-destination=${tallyPath}`],
    entry,
  ];
  // A file, not a pipe: a process that a test leaves behind would keep a pipe open for ever.
  const output = openSync(outputPath, 'a');
  try {
    const child = spawn(job.otherNode?.path ?? process.execPath, args, {
      stdio: ['ignore', output, output],
      env: environmentOf(job),
      timeout: jobMsMax + REPORT_MS_MAX,
      killSignal: 'SIGKILL',
    });
    if (isOnSimulatedTime(job) && child.pid !== undefined)
      setPriority(child.pid, constants.priority.PRIORITY_LOW);
    const [code, signal] = await once(child, 'exit');
    return signal ?? code;
  } finally {
    closeSync(output);
  }
}

function environmentOf({ extent, otherNode }: Job): NodeJS.ProcessEnv {
  // Some tests run `npm test` in a copy of the checkout. That run is no part of this one's record.
  const { [CI_RECORD_VARIABLE]: _, ...inherited } = process.env;
  return { ...inherited, PATH: pathWith(otherNode), MQ_RAFT_TEST_EXTENT: extent };
}
