/** `--dry-run` for changes that one sentence describes. */

import { jsonLine } from '../output/json.ts';
import { printable, wrap } from '../output/text.ts';
import { CLI_EXIT, type CliExit } from './exit-codes.ts';
import type { Invocation } from './invocation.ts';

export const DRY_RUN_OPTION = ['--dry-run', 'check and show the change without making it'] as const;

export interface DryRunFlag {
  readonly dryRun?: true;
}

/** @param change completes "would ..."; null if there is nothing to do */
export function printDryRun(
  { environment, output, print }: Invocation,
  change: string | null,
): CliExit {
  const lines = wrap(printable(`would ${change ?? 'change nothing'}`), environment.stdout.columns);
  const text = `${lines.join('\n')}\ndry run: nothing was changed\n`;
  print(output === 'json' ? jsonLine({ kind: 'dryRun', isDryRun: true, change }) : text);
  return CLI_EXIT.ok;
}
