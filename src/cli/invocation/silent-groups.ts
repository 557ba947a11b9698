/** Results without some broker groups are shown, but prove no absence and never end with success. */
import { CliError, LOST_HINT } from './cli-error.ts';
import { CLI_EXIT } from './exit-codes.ts';
import type { Invocation } from './invocation.ts';

/** Says that a list is empty, if every broker group has answered. */
export function noteAbsence({ note, silentGroups }: Invocation, text: string): void {
  if (silentGroups.size === 0) note(text);
}

const UNASKED = 'not asked: --endpoints reaches one broker group; use --namesrv';

/** The other broker groups of a cluster whose nodes were given by address. */
export async function unaskedGroups({ client, signal }: Invocation): Promise<readonly string[]> {
  const { directory } = client();
  if (!directory.isFixed) return [];
  const { brokerGroups } = await client().askCatalogue({ kind: 'catalogueState' }, { signal });
  const active = brokerGroups.filter(({ heir }) => heir === '');
  if (active.length < 2) return [];
  const { status } = await client().askCatalogue({ kind: 'status' }, { signal });
  return active.map(({ brokerGroup }) => brokerGroup).filter((name) => name !== status.groupId);
}

/** Guards a search or a count, whose result is wrong without the other broker groups. The command then ends with an error. */
export async function requireWholeCluster(invocation: Invocation): Promise<void> {
  for (const name of await unaskedGroups(invocation)) {
    invocation.silentGroups.set(name, { exit: CLI_EXIT.unknown, why: UNASKED });
  }
}

/** Warns of a partial result, after any other command that has read for the whole cluster. */
export async function noteUnaskedGroups(invocation: Invocation): Promise<void> {
  const { sawOneGroup, signal, silentGroups } = invocation;
  if (!sawOneGroup() || silentGroups.size > 0 || signal.aborted) return;
  const names = await unaskedGroups(invocation);
  if (names.length > 0) invocation.note(`warning: partial result; ${names.join(', ')} ${UNASKED}`);
}

/** The exit code is the one that the first failure would have alone. @throws CliError */
export function requireAllGroups(
  { doing, environment, note, silentGroups }: Invocation,
  ownExit: number = CLI_EXIT.ok,
): void {
  const [first] = silentGroups.values();
  if (first === undefined) return;
  const failures = [...silentGroups].sort(([a], [b]) => (a < b ? -1 : 1));
  const names = failures.map(([name]) => name).join(', ');
  if (failures.every(([, { isJoining }]) => isJoining)) {
    const what = `broker group ${names} is joining the cluster, and is not included`;
    const todo = 'rerun the command once all its nodes run';
    // Progress must not hide a failure in another broker group.
    if (ownExit === CLI_EXIT.ok)
      throw new CliError({ exit: CLI_EXIT.pending, what, why: null, todo, isTransient: true });
    note(`under way: ${what}`);
    return;
  }
  throw new CliError({
    // `unavailable` promises that nothing was changed, but the other groups may have been.
    exit: first.exit === CLI_EXIT.unavailable ? CLI_EXIT.unknown : first.exit,
    what: `${doing().what}: incomplete, without broker group${silentGroups.size > 1 ? 's' : ''} ${names}`,
    why: failures.map(([name, { why }]) => `${name}: ${why}`).join('\n'),
    todo: `look at \`${environment.program} status\`${first.why === UNASKED ? '' : LOST_HINT}`,
  });
}
