/** One error for all problems of a definitions file or of its plan. */
import { CliError } from '../invocation/cli-error.ts';
import type { CliExit } from '../invocation/exit-codes.ts';
import { printable } from '../output/text.ts';

const SHOWN_MAX = 20;

export function problemsError(exit: CliExit, what: string, problems: readonly string[]): CliError {
  const more = problems.length > SHOWN_MAX ? [`and ${problems.length - SHOWN_MAX} more`] : [];
  const why = [...problems.slice(0, SHOWN_MAX).map(printable), ...more].join('\n');
  return new CliError({ exit, what: `${what}; nothing was changed`, why, todo: null });
}
