/** A change of sites that every broker group makes in turn. The operator sees all plans, and confirms once. */
import { mapBounded } from '../../base/map-bounded.ts';
import { GroupUnclear } from '../../client/admin-client.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import { type AdminChange, AdminError, NO_OPTIONS } from '../../protocol/admin/admin.ts';
import { runChange } from '../change/change.ts';
import type { ChangeFlags, ChangeKind } from '../change/change-options.ts';
import { checksText, type PlanOutcome, planText } from '../change/plan-output.ts';
import { CliError, errorReportOf } from '../invocation/cli-error.ts';
import { inGroups, SEQUENTIAL } from '../invocation/each-group.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import { plainPaint } from '../output/text.ts';

export interface ClusterChange extends ChangeKind {
  readonly change: AdminChange;
  /** The command, for messages. */
  readonly what: string;
  /** No group begins unless all can, and a failure ends the run. Otherwise one group's trouble holds up no other. */
  readonly isAllOrNone: boolean;
}

type Look = { readonly name: string } & (PlanOutcome | { readonly kind: 'silent' });

export async function changeAllGroups(
  invocation: Invocation,
  kind: ClusterChange,
  flags: ChangeFlags,
): Promise<number> {
  const { change, confirm, isAllOrNone } = kind;
  let names: readonly string[];
  try {
    return await runChange(invocation, change, flags, kind);
  } catch (error) {
    // A config entry or a plan belongs to one group, which must then be named.
    const isBound =
      (flags.ifConfig ?? flags.ifPlan ?? invocation.brokerGroup.brokerGroup) !== undefined;
    if (!(error instanceof GroupUnclear) || isBound) throw error;
    // The request for the plan has waited for the name servers, and found several groups.
    names = error.groups;
  }
  if (flags.dryRun === true || (confirm === null && !isAllOrNone)) {
    return inGroups(invocation, names, SEQUENTIAL, (one) => runChange(one, change, flags, kind));
  }
  const looks = await mapBounded(names, GROUPS_AT_ONCE_MAX, (name) =>
    lookAt(invocation, name, kind, flags),
  );
  if (isAllOrNone) requireAllAble(looks, kind);
  const isConfirmed = await confirmAll(invocation, looks, kind, flags);
  const options = { ...SEQUENTIAL, ...(isAllOrNone && { stopsAtFailure: true as const }) };
  const each = { ...kind, confirm: isConfirmed ? null : confirm };
  return inGroups(invocation, names, options, (one) => runChange(one, change, flags, each));
}

async function lookAt(
  invocation: Invocation,
  name: string,
  { change, isAllOrNone, what }: ClusterChange,
  { allow = [], steal }: ChangeFlags,
): Promise<Look> {
  const { doing, environment, signal } = invocation;
  const { actor } = environment;
  const options = { ...NO_OPTIONS, actor, allow, dryRun: true, steal: steal === true };
  try {
    const response = await invocation.admin().of(name).change(change, options, { signal });
    if (response.kind === 'planned') return { name, ...response };
    throw new AdminError('internal', `${name} answered ${response.kind} to a dry run`);
  } catch (error) {
    const problem = errorReportOf(error, doing());
    if (problem === null || signal.aborted) throw error;
    // The group is asked again when it is changed, which reports the error.
    if (!isAllOrNone) return { name, kind: 'silent' };
    const exit = problem.exit === CLI_EXIT.unknown ? CLI_EXIT.unavailable : problem.exit;
    const words = {
      what: `${what}: nothing was changed`,
      why: `${name}: ${problem.why ?? problem.what}`,
    };
    throw new CliError({ ...problem, ...words, exit }, { cause: error });
  }
}

/** @throws CliError */
function requireAllAble(looks: readonly Look[], { what }: ClusterChange): void {
  const failed = looks
    .flatMap((look) => (look.kind === 'silent' ? [] : look))
    .flatMap(({ name, checks }) => checks.map((check) => ({ name, ...check })))
    .filter(({ verdict }) => verdict === 'failed');
  if (failed.length === 0) return;
  throw new CliError({
    exit: CLI_EXIT.refused,
    what: `${what}: refused, nothing was changed`,
    why: failed.map(({ name, id, observed }) => `${name}: ${id}: ${observed}`).join('\n'),
    todo: failed[0]?.remedy ?? null,
  });
}

/** @returns false if there was nothing to confirm @throws CliError unless the operator agrees */
async function confirmAll(
  invocation: Invocation,
  looks: readonly Look[],
  { confirm: word, what }: ClusterChange,
  { yes }: ChangeFlags,
): Promise<boolean> {
  const isOpen = (look: Look) =>
    look.kind === 'silent' || look.plan.steps.some(({ status }) => status !== 'done');
  const open = looks.filter(isOpen);
  if (word === null || open.length === 0) return false;
  const { columns } = invocation.environment.stderr;
  const textOf = (look: Look) =>
    look.kind === 'silent'
      ? 'No plan was returned; retrying.\n'
      : planText(look.plan, columns, plainPaint) + checksText(look.checks, columns, plainPaint);
  const details = () => open.map((look) => `== ${look.name}\n${textOf(look)}`).join('');
  await typedConfirmation(invocation, { what, word, isAgreed: yes === true, details });
  return true;
}
