/** `mq-raft site fail-over`: after the loss of a site, its broker groups continue with the members of one region. */

import type { Command } from 'commander';
import { mapBounded } from '../../../base/map-bounded.ts';
import { splitList } from '../../../base/split-list.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../client/limits.ts';
import { BrokerError } from '../../../protocol/broker-api.ts';
import { SITE_NAME, SITE_NAME_RULE } from '../../../raft/sites.ts';
import { brokerGroupOption } from '../../change/change-options.ts';
import { CliError, usageError } from '../../invocation/cli-error.ts';
import { DRY_RUN_OPTION, type DryRunFlag } from '../../invocation/dry-run.ts';
import { CLI_EXIT, type CliExit } from '../../invocation/exit-codes.ts';
import { type Invocation, parseDurationMs } from '../../invocation/invocation.ts';
import { confirmLoss } from '../../invocation/typed-confirmation.ts';
import type { Verb } from '../../invocation/verb.ts';
import { jsonLine } from '../../output/json.ts';
import { type GroupResult, nextStepsText, resultJson, resultsText } from './output.ts';
import { type GroupPlan, planOf } from './plan.ts';
import { finish, force } from './steps.ts';
import { survey } from './survey.ts';

const WAIT_MS_DEFAULT = 300_000;
const CONFIRMATION = 'fenced';

interface Options extends DryRunFlag {
  readonly to: string;
  readonly without?: string;
  readonly confirm?: string;
  /** true if the flag was given without a duration. */
  readonly wait?: number | true;
}

interface ClusterPlan {
  readonly groups: readonly GroupPlan[];
  readonly incarnationMax: number;
}

export const failOverVerb: Verb = {
  name: 'fail-over',
  short: null,
  description: 'continue in one region after the main site is lost; can lose messages',
  help: `The members in the region become the only voters, and all others are removed for
good. First make sure that the old site is fenced: stopped, or cut off from all
clients. Needs no leader. If interrupted, rerun the command to resume.

Examples:
  mq-raft site fail-over --to west --dry-run
  mq-raft site fail-over --to west --confirm ${CONFIRMATION}`,
  build: (command, run) =>
    void command
      .requiredOption('--to <region>', 'the region that has survived')
      .option('--without <id,...>', 'continue without these members of the region')
      .addOption(brokerGroupOption())
      .option(...DRY_RUN_OPTION)
      .option('--confirm <word>', `'${CONFIRMATION}', instead of typing it`)
      .option(
        '--wait [duration]',
        'wait this long for the new leaders (default: 5m)',
        parseDurationMs,
      )
      .action((options: Options, self: Command) =>
        run(self, (invocation) => failOver(invocation, options), 'change'),
      ),
};

async function failOver(invocation: Invocation, options: Options): Promise<CliExit> {
  const { environment } = invocation;
  const { to } = options;
  if (!SITE_NAME.test(to)) throw usageError(`--to '${to}' is not a region`, SITE_NAME_RULE);
  let plan = await planNow(invocation, options);
  if (options.dryRun === true) return show(invocation, options, untouched(plan));
  if (plan.groups.some(({ step }) => step === 'force')) {
    environment.stderr.write(resultsText(untouched(plan), environment.stderr.columns));
    const purpose = 'if the old site is stopped, or cut off from all clients';
    await confirmLoss(invocation, 'site fail-over', CONFIRMATION, options.confirm, purpose);
    if (options.confirm === undefined) plan = await planAgain(invocation, options, plan);
  }
  const { groups, incarnationMax } = plan;
  const failures = await mapBounded(groups, GROUPS_AT_ONCE_MAX, async (group) =>
    group.step === 'force' ? force(invocation, group, to, incarnationMax) : null,
  );
  // A new leader needs all other groups, so after a failure the command waits for no leader.
  const askedMs = typeof options.wait === 'number' ? options.wait : WAIT_MS_DEFAULT;
  const waitMs = failures.some(Boolean) ? 0 : askedMs;
  const untilMs = environment.clock.monotonicMs() + waitMs;
  // All groups finish at once: each waits for the group that has the catalogue, wherever that is in the list.
  const results = await Promise.all(
    groups.map(async (group, at) => ({
      plan: group,
      outcome:
        failures[at] ??
        ('survivors' in group ? await finish(invocation, group, to, untilMs) : null),
    })),
  );
  return show(invocation, options, results);
}

/** @throws CliError unless every broker group can fail over or does not need to */
async function planNow(invocation: Invocation, options: Options): Promise<ClusterPlan> {
  const { to: region, without = '' } = options;
  const all = await survey(invocation.client(), invocation.signal);
  const { brokerGroup: named } = invocation.brokerGroup;
  const groups = all
    .filter(({ name }) => (named ?? name) === name)
    .map((each) => planOf(each, region, splitList(without)));
  if (groups.length === 0) {
    const what = named === undefined ? 'No node answers' : `No node knows broker group ${named}`;
    const exit = named === undefined ? CLI_EXIT.unavailable : CLI_EXIT.notFound;
    throw new CliError({ exit, what, why: null, todo: `name nodes of ${region} with --endpoints` });
  }
  const refusals = groups.flatMap((each) =>
    each.step === 'refused' ? `${each.name}: ${each.why}` : [],
  );
  if (refusals.length > 0) {
    const what = `site fail-over --to ${region}: refused, nothing was changed`;
    throw new CliError({ exit: CLI_EXIT.refused, what, why: refusals.join('\n'), todo: null });
  }
  const numbers = all.flatMap(({ nodes }) => nodes.map(({ incarnationMax }) => incarnationMax));
  return { groups, incarnationMax: Math.max(0, ...numbers) };
}

/** The operator may have taken long, and the old site may be back. @throws CliError if the plan has changed */
async function planAgain(invocation: Invocation, options: Options, agreed: ClusterPlan) {
  const plan = await planNow(invocation, options);
  const gist = ({ groups }: ClusterPlan): string =>
    JSON.stringify(
      groups.map((each) => (each.step === 'force' ? [each.removed, each.loss] : each.name)),
    );
  if (gist(plan) === gist(agreed)) return plan;
  const what = 'site fail-over: the reachable nodes differ from the plan; nothing was changed';
  throw new CliError({ exit: CLI_EXIT.conflict, what, why: null, todo: 'run the command again' });
}

function untouched({ groups }: ClusterPlan): readonly GroupResult[] {
  return groups.map((plan) => ({ plan, outcome: null }));
}

function show(invocation: Invocation, options: Options, results: readonly GroupResult[]): CliExit {
  const { environment, output, print, note } = invocation;
  const isDryRun = options.dryRun === true;
  const isPending = results.some(({ outcome }) => outcome instanceof BrokerError);
  if (output === 'json') {
    print(
      jsonLine({ kind: 'failOver', region: options.to, isDryRun, groups: results.map(resultJson) }),
    );
  } else {
    print(resultsText(results, environment.stdout.columns));
    if (isDryRun) print('dry run: nothing was changed\n');
    else if (!isPending && results.some(({ outcome }) => outcome !== null))
      print(nextStepsText(environment.program, invocation.targetFlags));
  }
  if (!isPending) return CLI_EXIT.ok;
  note('The site failover is not finished. Run the same command again to resume it.');
  return CLI_EXIT.pending;
}
