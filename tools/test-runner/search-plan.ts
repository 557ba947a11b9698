/** What the search runs. It follows from the repository alone, never from a clock. */
import { dirname } from 'node:path';
import { type Durations, secondsOf } from './durations.ts';
import { testsOfFolder } from './folder-tests.ts';
import { sourceOf } from './jobs.ts';
import { type SeedCounts, seedCommands } from './law-seeds.ts';
import { hashOf } from './sources.ts';
import type { Command } from './tasks.ts';
import { programsOf, type TestFile } from './test-files.ts';
import { isReleaseOnly } from './tiers.ts';

/** Nine minutes of a core. Several commands, so that any idle core can take one. */
const SEED_COUNTS: SeedCounts = {
  small: { count: 1_500, perCommand: 500 },
  ideal: { count: 6, perCommand: 6 },
  replicas: { count: 2, perCommand: 2 },
};
/** What the installation and the gate leave of CI's 35 minutes. A slow host takes a third longer than the table says. */
export const TESTS_SECONDS_MAX = 480;
/** The rest is kept for the share. Only the tests that tiers.ts names may take it. */
export const CHANGED_SECONDS_MAX = 380;
/** Estimates for the clients that are compiled on a clean machine. The gate needs none of them. */
const BUILD_SECONDS: Readonly<Record<string, number>> = {
  rustProgram: 150,
  goProgram: 40,
  classicGoProgram: 40,
  h2specProgram: 20,
};

export interface SearchInput {
  readonly hash: string;
  /** Newest first. */
  readonly changedPaths: readonly string[];
  readonly longTests: readonly TestFile[];
  /** The long tests that the gate has run. */
  readonly ofGate: readonly TestFile[];
  /** Those that tiers.ts names for the changes. */
  readonly named: readonly TestFile[];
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
  const { hash, longTests, named, ofGate, durations } = input;
  const rankOf = (file: TestFile) => hashOf(`${hash} ${file.path}`);
  const shuffled = longTests
    .filter((file) => !isReleaseOnly(file))
    .sort((a, b) => (rankOf(a) < rankOf(b) ? -1 : 1));
  const wanted = calledFor(input, shuffled);
  const taken: TestFile[] = [];
  let seconds = 0;
  const take = (files: readonly TestFile[], secondsMax: number) =>
    files.filter((file) => {
      if (ofGate.includes(file) || taken.includes(file)) return false;
      const sum = seconds + addedSecondsOf(file, taken, durations);
      if (sum > secondsMax) return false;
      seconds = sum;
      taken.push(file);
      return true;
    });
  const ofChanges = [...take(named, TESTS_SECONDS_MAX), ...take(wanted, CHANGED_SECONDS_MAX)];
  const share = take(shuffled, TESTS_SECONDS_MAX);
  const unfitting = [...new Set([...named, ...wanted])].filter((file) => !taken.includes(file));
  return { seeds: seedCommands(hash, SEED_COUNTS), ofChanges, share, unfitting };
}

/** With the builds that no earlier test has needed. */
export function addedSecondsOf(
  file: TestFile,
  earlier: readonly TestFile[],
  durations: Durations,
): number {
  const isNew = (name: string) => !earlier.some((each) => programsOf(each).includes(name));
  return programsOf(file)
    .filter((name) => name in BUILD_SECONDS && isNew(name))
    .reduce((sum, name) => sum + BUILD_SECONDS[name]!, secondsOf(durations, file, 'long'));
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
