/** `mq-raft group list --unused-for` and `mq-raft group prune`: consumer groups that clients created and left. */

import { type Command, Option } from 'commander';
import { mapBounded } from '../../base/map-bounded.ts';
import { ambiguityOf, parseDuration } from '../../base/quantities.ts';
import { askEvery } from '../../client/every-group.ts';
import type { AnswerTo, BrokerRequest } from '../../protocol/broker-api.ts';
import type { DiscardPlan } from '../../protocol/requests/discards.ts';
import { type GroupUsage, UNUSED_MS_MIN } from '../../protocol/requests/unused-groups.ts';
import { usageError } from '../invocation/cli-error.ts';
import { confirmPlan, planOfDiscards } from '../invocation/confirm-discards.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { MATCH_OPTION, nameMatcher } from '../invocation/name-pattern.ts';
import { plural } from '../output/text.ts';
import { lossText, prunedJson, unusedJson, unusedText } from './unused-groups-output.ts';

/** Groups that are judged again and deleted together. */
const BATCH_COUNT_MAX = 32;

export interface UnusedOptions {
  readonly unusedFor: number;
  readonly match?: string;
}

interface PruneOptions extends UnusedOptions {
  readonly acceptLoss?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

export function unusedForOption(): Option {
  const help = 'only automatically created consumer groups unused for this long';
  return new Option('--unused-for <duration>', help).argParser(parseUnusedMs);
}

/** A bare number is refused: it could mean seconds or days. */
function parseUnusedMs(text: string): number {
  const ms = /[a-z]/i.test(text) ? parseDuration(text, 1) : null;
  if (ms !== null && ms >= UNUSED_MS_MIN && Number.isSafeInteger(Math.round(ms)))
    return Math.round(ms);
  throw usageError(
    `--unused-for '${text}' is not a duration of at least ${UNUSED_MS_MIN / 60_000}m`,
    ambiguityOf(text, 'duration') ?? 'write it with a unit, as in 12h or 30d',
  );
}

const PRUNE_HELP = `
A consumer group stays if it is connected, was created or set by hand, or has
messages in flight, dead letters that were not replayed, or a backlog that its
topics keep. A new one with the same name starts without offsets.

Examples:
  mq-raft group prune --unused-for 30d --dry-run
  mq-raft group prune --unused-for 12h --match 'test-*'`;

export function addPruneCommand(groupCommand: Command, run: Run): void {
  groupCommand
    .command('prune')
    .description('delete automatically created consumer groups that are long unused')
    .addOption(unusedForOption().makeOptionMandatory())
    .option(...MATCH_OPTION)
    .option('--accept-loss', 'also delete those with a backlog, which they then never get')
    .option('--dry-run', 'show what would be deleted, and change nothing')
    .option('--yes', 'do not ask')
    .addHelpText('after', PRUNE_HELP)
    .action((options: PruneOptions, command: Command) =>
      run(command, (invocation) => prune(invocation, options), 'write'),
    );
}

export async function listUnused(invocation: Invocation, options: UnusedOptions): Promise<CliExit> {
  const { environment, note, output, paint, print } = invocation;
  const idle = await idleGroups(invocation, options);
  if (output === 'json') print(unusedJson(idle));
  else if (idle.length > 0) print(unusedText(idle, environment.stdout.columns, paint));
  else note('no automatically created consumer group has been unused for so long');
  return CLI_EXIT.ok;
}

/** Includes those that only their messages keep. */
async function idleGroups(
  invocation: Invocation,
  { match, unusedFor: unusedForMs }: UnusedOptions,
): Promise<readonly GroupUsage[]> {
  const matches = nameMatcher(match);
  const { groups: all } = await askAll(invocation, {
    kind: 'groupUsages',
    unusedForMs,
    groups: [],
  });
  return all.filter(
    ({ group, verdict }) => matches(group) && verdict !== 'used' && verdict !== 'configured',
  );
}

async function prune(invocation: Invocation, options: PruneOptions): Promise<CliExit> {
  const { environment, note, output, paint, print } = invocation;
  const { dryRun: isDryRun = false, yes: isAgreed = false } = options;
  const idle = await idleGroups(invocation, options);
  const planned = idle.filter((usage) => isPruned(usage, options));
  const table = (groups: readonly GroupUsage[]): string =>
    groups.length === 0 ? '' : unusedText(groups, environment.stdout.columns, paint);
  const report = (groups: readonly GroupUsage[]): void => {
    const summary = `${plural(groups.length, 'group')} ${isDryRun ? 'would be deleted' : 'deleted'}${lossText(groups)}\n`;
    print(output === 'json' ? prunedJson(groups, isDryRun) : table(groups) + summary);
  };
  if (idle.length > planned.length) {
    note(
      `${plural(idle.length - planned.length, 'unused group')} kept for a backlog, messages in flight or dead letters`,
    );
  }
  if (isDryRun || planned.length === 0) {
    report(planned);
    return CLI_EXIT.ok;
  }
  const details = () =>
    `${table(planned)}${plural(planned.length, 'group')} will be deleted${lossText(planned)}\n`;
  const plans = await plansOf(invocation, planned);
  const discards = [...plans.values()].flatMap((plan) => plan.discards);
  await confirmPlan(
    invocation,
    { discards },
    { what: 'group prune', word: 'prune', isAgreed, details },
  );
  const deleted: GroupUsage[] = [];
  try {
    for (let at = 0; at < planned.length; at += BATCH_COUNT_MAX) {
      const groups = planned.slice(at, at + BATCH_COUNT_MAX).map(({ group }) => group);
      await pruneBatch(invocation, groups, { ...options, plans }, deleted);
    }
  } finally {
    // Deletions before a failure are not undone.
    if (deleted.length > 0) report(deleted);
  }
  if (deleted.length === 0) report([]);
  return CLI_EXIT.ok;
}

/** By name, for the consumer groups that have a backlog. */
async function plansOf(invocation: Invocation, usages: readonly GroupUsage[]) {
  const plans = new Map<string, DiscardPlan>();
  const losing = usages.filter(({ backlog }) => backlog.length > 0);
  await mapBounded(losing, BATCH_COUNT_MAX, async ({ group }) => {
    const plan = await planOfDiscards(invocation, { group }, true);
    if (plan !== undefined) plans.set(group, plan);
  });
  return plans;
}

function isPruned({ verdict }: GroupUsage, { acceptLoss }: PruneOptions): boolean {
  return verdict === 'unused' || (verdict === 'backlog' && acceptLoss === true);
}

/** Asks all broker groups again first: the confirmation may have taken long, and each judges only its own uses. */
async function pruneBatch(
  invocation: Invocation,
  groups: readonly string[],
  options: PruneOptions & { readonly plans: ReadonlyMap<string, DiscardPlan> },
  deleted: GroupUsage[],
): Promise<void> {
  const { unusedFor: unusedForMs, acceptLoss: acceptsLoss, plans } = options;
  const { groups: usages } = await askAll(invocation, { kind: 'groupUsages', unusedForMs, groups });
  for (const usage of usages) {
    if (!isPruned(usage, options))
      invocation.note(`consumer group ${usage.group} is kept: it was used or changed meanwhile`);
  }
  const ends = await Promise.allSettled(
    usages
      .filter((usage) => isPruned(usage, options))
      .map((usage) =>
        askAll(invocation, {
          kind: 'groupPrune',
          group: usage.group,
          unusedForMs,
          ...(plans.has(usage.group) && { acceptsLoss, confirmed: plans.get(usage.group) }),
        }).then(() => usage),
      ),
  );
  for (const end of ends) if (end.status === 'fulfilled') deleted.push(end.value);
  for (const end of ends) if (end.status === 'rejected') throw end.reason;
}

export async function askAll<R extends BrokerRequest>(
  { client, signal }: Invocation,
  request: R,
): Promise<AnswerTo<R>> {
  const names = await client().directory.names();
  const ask = (name: string) => client().askGroup(name, request, { signal });
  return names.length > 1 ? askEvery(names, request, ask) : ask(names[0] ?? '');
}
