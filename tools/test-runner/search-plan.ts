/** What the search runs. It follows from the repository alone, never from a clock. */
import { dirname } from 'node:path';
import { type Durations, secondsOf } from './durations.ts';
import { testsOfFolder } from './folder-tests.ts';
import { sourceOf } from './jobs.ts';
import { type Backend, seedsCommand } from './law-seeds.ts';
import { hashOf } from './sources.ts';
import type { Command } from './tasks.ts';
import type { TestFile } from './test-files.ts';

/**
 * One core could try about 100 and 30 beside the tests. While about one new seed in a hundred fails, so many would stop most
 * commits for faults that they did not bring. Raise these once the seeds of `release-check` pass.
 */
const SEED_COUNTS: Readonly<Record<Backend, number>> = { ideal: 20, replicas: 5 };
export const TESTS_SECONDS_MAX = 600;
/** The rest is kept for the share. */
export const CHANGED_SECONDS_MAX = 420;

export interface SearchInput {
  readonly hash: string;
  /** Newest first. */
  readonly changedPaths: readonly string[];
  readonly longTests: readonly TestFile[];
  /** The long tests that the gate has run. */
  readonly ofGate: readonly TestFile[];
  readonly durations: Durations;
}

export interface SearchPlan {
  readonly seeds: readonly Command[];
  readonly ofChanges: readonly TestFile[];
  readonly share: readonly TestFile[];
  /** The changes call for these too, but they do not fit. */
  readonly unfitting: readonly TestFile[];
}

export function searchPlanOf(input: SearchInput): SearchPlan {
  const { hash, longTests, ofGate, durations } = input;
  const rankOf = (file: TestFile) => hashOf(`${hash} ${file.path}`);
  const shuffled = longTests.toSorted((a, b) => (rankOf(a) < rankOf(b) ? -1 : 1));
  const wanted = calledFor(input, shuffled);
  let seconds = 0;
  const take = (files: readonly TestFile[], secondsMax: number) =>
    files.filter((file) => {
      const sum = seconds + secondsOf(durations, file, 'long');
      if (sum <= secondsMax) seconds = sum;
      return sum <= secondsMax;
    });
  const ofChanges = take(wanted, CHANGED_SECONDS_MAX);
  const rest = shuffled.filter((file) => !ofGate.includes(file) && !ofChanges.includes(file));
  const share = take(rest, TESTS_SECONDS_MAX);
  const unfitting = wanted.filter((file) => !ofChanges.includes(file) && !share.includes(file));
  const seeds = (['ideal', 'replicas'] as const).map((backend) =>
    seedsCommand(hash, `seeds/${backend}`, backend, SEED_COUNTS[backend]),
  );
  return { seeds, ofChanges, share, unfitting };
}

/** Each change, newest first, gets one test before any gets a second. A changed long test calls for itself. */
function calledFor(
  { changedPaths, ofGate }: SearchInput,
  longTests: readonly TestFile[],
): readonly TestFile[] {
  const bySource = new Map(longTests.map((file) => [sourceOf(file), file]));
  const changes = new Set(changedPaths.map((path) => bySource.get(path) ?? dirname(path)));
  const lists = [...changes]
    .map((change) => (typeof change === 'string' ? testsOfFolder(change, longTests) : [change]))
    .map((files) => files.filter((file) => !ofGate.includes(file)));
  return [...new Set(longTests.flatMap((_, turn) => lists.flatMap((files) => files[turn] ?? [])))];
}
