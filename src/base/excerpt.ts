/** Keeps an error short, whatever the file that it quotes contains. */
import { printable } from './printable.ts';

export const PROBLEMS_SHOWN_MAX = 20;
/** Has room for a hint that lists all settings. */
export const PROBLEM_LENGTH_MAX = 600;

/** Cuts out the middle, because a problem starts with its place and ends with its cause. */
export function excerpt(text: string, lengthMax = PROBLEM_LENGTH_MAX): string {
  if (text.length <= lengthMax) return text;
  const half = Math.floor((lengthMax - 1) / 2);
  return `${text.slice(0, half)}…${text.slice(-half)}`;
}

/** A line for each of the first problems, and one that counts the others. */
export function problemLines(problems: readonly string[]): string[] {
  const lines = problems.slice(0, PROBLEMS_SHOWN_MAX).map((each) => excerpt(printable(each)));
  const moreCount = problems.length - lines.length;
  return moreCount === 0 ? lines : [...lines, `and ${moreCount} more`];
}
