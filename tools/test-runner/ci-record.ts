/**
 * The file in which one run of `.ci/run` collects its outcomes, so that its closing lines cover both
 * `npm test` and the long tests. The first line is the start of the run in seconds since 1970; each
 * further line is an `Outcome` as JSON.
 */
import { appendFileSync, readFileSync } from 'node:fs';
import type { Outcome } from './outcome.ts';

/** Holds the path of the record. Where it is set, the rules of CI apply. */
export const CI_RECORD_VARIABLE = 'MQ_RAFT_CI_RECORD';

export interface CiRecord {
  readonly startedAtMs: number;
  readonly outcomes: readonly Outcome[];
}

export function readCiRecord(path: string): CiRecord {
  const [start = '', ...lines] = readFileSync(path, 'utf8').trimEnd().split('\n');
  if (!/^\d+$/.test(start)) throw new Error(`${path} does not begin with the output of date +%s`);
  const outcomes = lines.map((line) => JSON.parse(line) as Outcome);
  return { startedAtMs: Number(start) * 1_000, outcomes };
}

export function addToCiRecord(path: string, outcomes: readonly Outcome[]): void {
  appendFileSync(path, outcomes.map((outcome) => `${JSON.stringify(outcome)}\n`).join(''));
}
