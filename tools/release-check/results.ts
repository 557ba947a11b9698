/** The results of the release check so far, oldest first. They outlive a stop and a change of the commit. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export const FOLDER = 'release-check';
const PATH = join(FOLDER, 'results.json');
/** In the repository, so that another clone can go on with the check. */
export const KEPT_PATH = '.ci/release-results.json';

export interface Result {
  /** Test files that shared a process share their result. */
  readonly parts: readonly string[];
  readonly commit: string;
  readonly node: string;
  readonly isPassed: boolean;
  readonly repeat: string;
  /** Its failures, skipped tests and second tries. */
  readonly notes: readonly string[];
}

export function readResults(): readonly Result[] {
  const path = [PATH, KEPT_PATH].find((each) => existsSync(each));
  return path === undefined ? [] : (JSON.parse(readFileSync(path, 'utf8')) as Result[]);
}

/** Keeps every failure and the passes that still count. The output of a failure has local paths, so it is left out. */
export function keepResults(): void {
  const results = readResults();
  const counted = new Set(lastByPart(results).values());
  const lines = results
    .filter((result) => !result.isPassed || counted.has(result))
    .map((result) =>
      result.isPassed
        ? { ...result, repeat: '' }
        : { ...result, notes: [`failed: ${result.repeat}`] },
    )
    .map((result) => JSON.stringify(result));
  mkdirSync(dirname(KEPT_PATH), { recursive: true });
  writeFileSync(KEPT_PATH, `[\n${lines.join(',\n')}\n]\n`);
}

/** By a rename, so that a kill leaves the file whole. */
export function addResult(result: Result): void {
  mkdirSync(FOLDER, { recursive: true });
  writeFileSync(`${PATH}.new`, JSON.stringify([...readResults(), result], null, 2));
  renameSync(`${PATH}.new`, PATH);
}

export function lastByPart(results: readonly Result[]): ReadonlyMap<string, Result> {
  return new Map(results.flatMap((result) => result.parts.map((part) => [part, result] as const)));
}
