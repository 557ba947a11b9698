/** Results that no leader has confirmed prove neither that something is absent nor that a list is complete. */
import { CliError } from './cli-error.ts';
import { CLI_EXIT } from './exit-codes.ts';
import type { Invocation } from './invocation.ts';

/** Must run before a command claims that something is absent or that a list is complete. @throws CliError */
export function requireConfirmed({ environment, isUnconfirmed }: Invocation, what: string): void {
  if (!isUnconfirmed()) return;
  throw new CliError({
    exit: CLI_EXIT.unavailable,
    what,
    why: 'the broker group has no leader, and the node that answered may lack newer messages',
    todo: `repeat the command when \`${environment.program} status\` shows a leader`,
  });
}
