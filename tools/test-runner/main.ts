/**
 * Runs the compiled tests (docs/TESTING.md).
 *
 *   (nothing)            every file except *.long.test.ts, with sampled seeds and bytes
 *   --long               every file, at full size
 *   WORD...              files whose path contains a word, at full size
 *   --short WORD...      those files as a plain run would run them
 *   --landing NODE       the long tests of this commit, and tests on the Node.js at the path NODE
 */
import { execFileSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { addToCiRecord, CI_RECORD_VARIABLE, readCiRecord } from './ci-record.ts';
import { type Job, jobsOf, sourceOf } from './jobs.ts';
import { verdictOf } from './outcome.ts';
import { rotationOf, SHARE_COUNT } from './rotation.ts';
import { runJobs } from './schedule.ts';
import {
  findTestFiles,
  isLongOnly,
  isLongTest,
  isOnSimulatedTime,
  type TestFile,
} from './test-files.ts';

/** CI is cut after 90 minutes. The files that run then need time to end. */
const CI_START_MS_MAX = 60 * 60_000;
/** Second tries come last, so they may start later. A job ends within 15 minutes. */
const CI_SECOND_TRY_MS_MAX = 72 * 60_000;

const { values, positionals: words } = parseArgs({
  allowPositionals: true,
  options: { long: { type: 'boolean' }, short: { type: 'boolean' }, landing: { type: 'string' } },
});
const jobs = values.landing === undefined ? chosenJobs() : landingJobs(values.landing);
if (jobs.length === 0) {
  console.error(`No test file matches: ${words.join(' ')}`);
  process.exit(1);
}

const startedAtMs = performance.now();
const recordPath = process.env[CI_RECORD_VARIABLE];
const record = recordPath === undefined ? null : readCiRecord(recordPath);
const outcomes = await runJobs(jobs, {
  startByMs: record === null ? Number.POSITIVE_INFINITY : record.startedAtMs + CI_START_MS_MAX,
  secondTryByMs: record === null ? null : record.startedAtMs + CI_SECOND_TRY_MS_MAX,
});
if (recordPath !== undefined) addToCiRecord(recordPath, outcomes);
const { isPassed, closingLines } = verdictOf(
  [...(record?.outcomes ?? []), ...outcomes],
  record === null ? 'optional' : 'required',
);
const fileCount = jobs.flatMap((job) => job.files).length;
const seconds = Math.round((performance.now() - startedAtMs) / 1_000);
console.log(`${fileCount} test files: ${isPassed ? 'passed' : 'FAILED'} in ${seconds} s`);
console.log(closingLines.join('\n'));
process.exitCode = isPassed ? 0 : 1;

function chosenJobs(): readonly Job[] {
  const isLong = !values.short && (values.long === true || words.length > 0);
  const files = findTestFiles()
    .filter((file) => isLong || !isLongOnly(file))
    .filter((file) => words.length === 0 || words.some((word) => sourceOf(file).includes(word)));
  return jobsOf(files, { extent: isLong ? 'long' : 'short' });
}

function landingJobs(nodePath: string): readonly Job[] {
  const files = findTestFiles();
  const commitCount = Number(outputOf('git', 'rev-list', '--count', 'HEAD'));
  const { always, shareIndex, share } = rotationOf(files.filter(isLongTest), commitCount);
  const otherNode = { path: nodePath, version: outputOf(nodePath, '--version') };
  // Tests on simulated time cost the most, and depend least on the runtime.
  const onOtherNode = files.filter((file) => !isLongOnly(file) && !isOnSimulatedTime(file));
  list('Long tests of every landing', always);
  list(`Share ${shareIndex + 1} of ${SHARE_COUNT} of the others (${commitCount} commits)`, share);
  console.log(`On Node ${otherNode.version}: ${onOtherNode.length} files of npm test\n`);
  return [
    ...jobsOf(always, { extent: 'long' }),
    ...jobsOf(onOtherNode, { extent: 'short', otherNode }),
    ...jobsOf(share, { extent: 'long' }),
  ];
}

function list(title: string, files: readonly TestFile[]): void {
  console.log([`${title}:`, ...files.map((file) => `  ${sourceOf(file)}`)].join('\n'));
}

function outputOf(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { encoding: 'utf8' }).trim();
}
