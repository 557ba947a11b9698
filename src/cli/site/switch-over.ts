/** `mq-raft site switch-over`: moves the votes and the leaders of all broker groups to the region of their standbys. */
import type { Command } from 'commander';
import { mapBounded } from '../../base/map-bounded.ts';
import { GroupUnclear } from '../../client/admin-client.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import { type AdminChange, AdminError, NO_OPTIONS } from '../../protocol/admin/admin.ts';
import { SITE_NAME, SITE_NAME_RULE } from '../../raft/sites.ts';
import { addChangeOptions, type ChangeFlags, runChange, WAIT_COPY_MS } from '../change/change.ts';
import { checksText, planText } from '../change/plan-output.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { IN_TURN, inGroups } from '../invocation/each-group.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import type { Verb } from '../invocation/verb.ts';
import { plainPaint } from '../output/text.ts';

interface SwitchOverOptions extends ChangeFlags {
  readonly to: string;
}

type SwitchOver = Extract<AdminChange, { kind: 'switchOver' }>;

export const switchOverVerb: Verb = {
  name: 'switch-over',
  short: null,
  description: 'move every broker group to the region of its standbys; loses nothing',
  help: `The standbys of the region become the voters, and the voters become standbys.
Both regions must be up. Broker groups take turns, and none begins unless all
can. If interrupted, rerun the command to resume. Name the old region to return.

Examples:
  mq-raft site switch-over --to west --dry-run
  mq-raft site switch-over --to west --yes`,
  build: (command, run) =>
    void addChangeOptions(
      command.requiredOption('--to <region>', 'the region that is to vote and lead'),
    ).action((options: SwitchOverOptions, self: Command) =>
      run(self, (invocation) => switchOver(invocation, options), 'change'),
    ),
};

async function switchOver(invocation: Invocation, options: SwitchOverOptions): Promise<number> {
  const { to: region } = options;
  if (!SITE_NAME.test(region)) throw usageError(`--to '${region}' is no region`, SITE_NAME_RULE);
  const change: SwitchOver = { kind: 'switchOver', region };
  const run = (one: Invocation, confirm: string | null) =>
    runChange(one, change, options, { confirm, waitMs: WAIT_COPY_MS, hasNoRiskFlags: true });
  // A config entry or a plan belongs to one group, which must then be named.
  const isBound = options.ifConfig !== undefined || options.ifPlan !== undefined;
  let names: readonly string[];
  try {
    return await run(invocation, region);
  } catch (error) {
    const isNamed = invocation.brokerGroup.brokerGroup !== undefined;
    if (!(error instanceof GroupUnclear) || isBound || isNamed) throw error;
    // The request for the plan has waited for the name servers, and found several groups.
    names = error.groups;
  }
  if (options.dryRun === true)
    return inGroups(invocation, names, IN_TURN, (one) => run(one, region));
  await confirmAll(invocation, names, change, options);
  return inGroups(invocation, names, { ...IN_TURN, stopsAtFailure: true }, (one) => run(one, null));
}

/** A cluster that is half in each region would not survive the loss of either. @throws CliError */
async function confirmAll(
  invocation: Invocation,
  names: readonly string[],
  change: SwitchOver,
  { allow = [], steal, yes }: ChangeFlags,
): Promise<void> {
  const { environment, signal } = invocation;
  const { actor, stderr } = environment;
  const options = { ...NO_OPTIONS, actor, allow, dryRun: true, steal: steal === true };
  const looks = await mapBounded(names, GROUPS_AT_ONCE_MAX, async (name) => {
    const response = await invocation.admin().of(name).change(change, options, { signal });
    if (response.kind === 'planned') return { name, ...response };
    throw new AdminError('internal', `${name} answered ${response.kind} to a dry run`);
  });
  const what = `site switch-over --to ${change.region}`;
  const failed = looks.flatMap(({ name, checks }) =>
    checks.filter(({ verdict }) => verdict === 'failed').map((check) => ({ name, ...check })),
  );
  if (failed.length > 0) {
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `${what}: refused, nothing was changed`,
      why: failed.map(({ name, id, observed }) => `${name}: ${id}: ${observed}`).join('; '),
      todo: failed[0]?.remedy ?? null,
    });
  }
  const open = looks.filter(({ plan }) => plan.steps.some(({ status }) => status !== 'done'));
  if (open.length === 0) return;
  const details = () =>
    open
      .map(({ name, plan, checks }) => {
        const { columns } = stderr;
        return `== ${name}\n${planText(plan, columns, plainPaint)}${checksText(checks, columns, plainPaint)}`;
      })
      .join('');
  await typedConfirmation(invocation, {
    what,
    word: change.region,
    isAgreed: yes === true,
    details,
  });
}
