/** Results without some broker groups are shown, but prove no absence and never end with success. */
import { CliError, type Doing, troubleOf } from './cli-error.ts';
import { CLI_EXIT } from './exit-codes.ts';
import type { Invocation } from './invocation.ts';

/** Says that a list is empty, if every broker group has answered. */
export function noteAbsence({ note, silentGroups }: Invocation, text: string): void {
  if (silentGroups.size === 0) note(text);
}

/** The exit code is the one that the first failure has alone. @throws CliError */
export function requireAllGroups({ environment, silentGroups }: Invocation, doing: Doing): void {
  const [first] = silentGroups.values();
  if (first === undefined) return;
  const names = [...silentGroups.keys()].join(', ');
  throw new CliError({
    exit: troubleOf(first, doing)?.exit ?? CLI_EXIT.failure,
    what: `${doing.what}: incomplete, without broker group${silentGroups.size > 1 ? 's' : ''} ${names}`,
    why: [...silentGroups].map(([name, { message }]) => `${name}: ${message}`).join('\n'),
    todo: `look at \`${environment.program} status\``,
  });
}
