/** What became of each task, and the verdict of a run. */
import type { Tally } from './tally-reporter.ts';

export interface JobResult extends Tally {
  readonly isPassed: boolean;
  readonly costs: readonly { readonly file: string; readonly cpuMs: number }[];
}

export type Outcome = Ran | { readonly kind: 'leftOut'; readonly names: readonly string[] };

export interface Ran extends JobResult {
  readonly kind: 'ran';
  readonly name: string;
  /** The command that runs it again. */
  readonly repeat: string;
  /** Its first try was inconclusive, and its second passed. */
  readonly isUnsteady: boolean;
}

type Skip = Ran['skips'][number];

/** Reasons to skip that no installation removes. In CI, any other reason fails the run. */
const MACHINE_LIMITS: readonly RegExp[] = [
  /needs (Linux|root|x86-64|ext4 or XFS)$/,
  /needs the right to /,
  /the kernel offers no |cannot mount an image here/,
  /^Node \d+ cannot /,
];

const DEAREST_COUNT = 10;

export function dearestLines(outcomes: readonly Outcome[]): readonly string[] {
  const costs = outcomes.flatMap((outcome) => (outcome.kind === 'ran' ? outcome.costs : []));
  const line = (cpuMs: number, name: string) =>
    `${(cpuMs / 1_000).toFixed(1).padStart(8)} s  ${name}`;
  const dearest = costs.toSorted((a, b) => b.cpuMs - a.cpuMs).slice(0, DEAREST_COUNT);
  const sumMs = costs.reduce((sum, { cpuMs }) => sum + cpuMs, 0);
  return [
    'CPU time:',
    ...dearest.map(({ cpuMs, file }) => line(cpuMs, file)),
    line(sumMs, 'all files'),
  ];
}

export interface Verdict {
  readonly isPassed: boolean;
  readonly closingLines: readonly string[];
}

/** @param toolsAre `required`: a test that is skipped for a missing tool fails the run */
export function verdictOf(
  outcomes: readonly Outcome[],
  toolsAre: 'required' | 'optional',
): Verdict {
  const ran = outcomes.filter((outcome) => outcome.kind === 'ran');
  const leftOut = outcomes.flatMap((outcome) => (outcome.kind === 'leftOut' ? outcome.names : []));
  const skips = ran.flatMap((outcome) => outcome.skips);
  const isWrong = ({ reason }: Skip) =>
    toolsAre === 'required' && !MACHINE_LIMITS.some((limit) => limit.test(reason));
  const allowedSkips = skips.filter((skip) => !isWrong(skip));
  const failed = ran.filter((task) => !task.isPassed || task.skips.some(isWrong));
  const passedCount = ran.reduce((sum, outcome) => sum + outcome.passedCount, 0);
  const failedCount =
    ran.reduce((sum, outcome) => sum + outcome.failedCount, 0) +
    skips.filter(isWrong).length +
    leftOut.length;
  return {
    isPassed: failed.length === 0 && leftOut.length === 0,
    closingLines: [
      ...allowedSkips.map(({ test, reason }) => `skipped: ${test} (${reason})`),
      ...ran.filter((task) => task.isUnsteady).map(({ name }) => `unsteady: ${name}`),
      ...leftOut.map((name) => `FAILED, left out for lack of time: ${name}`),
      ...failed.flatMap((task) => [
        `FAILED: ${task.name}`,
        ...task.failures.map((told) => `  ${told}`),
        ...task.skips
          .filter(isWrong)
          .map((skip) => `  missing tool: ${skip.test} (${skip.reason})`),
        `  repeat: ${task.repeat}`,
      ]),
      `${passedCount} passed, ${failedCount} failed, ${allowedSkips.length} skipped`,
    ],
  };
}
