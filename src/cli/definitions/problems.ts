/** One error for all problems of a definitions file or of its plan. */

import { problemLines } from '../../base/excerpt.ts';
import { CliError } from '../invocation/cli-error.ts';
import type { CliExit } from '../invocation/exit-codes.ts';

export function problemsError(exit: CliExit, what: string, problems: readonly string[]): CliError {
  const why = problemLines(problems).join('\n');
  return new CliError({ exit, what: `${what}; nothing was changed`, why, todo: null });
}
