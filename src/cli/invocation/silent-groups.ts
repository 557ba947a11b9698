/** Results without some broker groups are shown, but prove no absence and never end with success. */
import { CliError } from './cli-error.ts';
import { CLI_EXIT } from './exit-codes.ts';
import type { Invocation } from './invocation.ts';

/** Says that a list is empty, if every broker group has answered. */
export function noteAbsence({ note, silentGroups }: Invocation, text: string): void {
  if (silentGroups.size === 0) note(text);
}

/** The exit code is the one that the first failure has alone. @throws CliError */
export function requireAllGroups({ doing, environment, silentGroups }: Invocation): void {
  const [first] = silentGroups.values();
  if (first === undefined) return;
  const failures = [...silentGroups].sort(([a], [b]) => (a < b ? -1 : 1));
  const names = failures.map(([name]) => name).join(', ');
  throw new CliError({
    // `unavailable` promises that nothing was changed, but the other groups may have been.
    exit: first.exit === CLI_EXIT.unavailable ? CLI_EXIT.unknown : first.exit,
    what: `${doing().what}: incomplete, without broker group${silentGroups.size > 1 ? 's' : ''} ${names}`,
    why: failures.map(([name, { why }]) => `${name}: ${why}`).join('\n'),
    todo: `look at \`${environment.program} status\``,
  });
}
