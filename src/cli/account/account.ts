/** `mq-raft account`. */
import type { Command } from 'commander';
import { parseDay } from '../../base/parse-day.ts';
import { accountCsv, lossesCsv } from '../../client/account-csv.ts';
import { dateOf } from '../../client/account-figures.ts';
import { chosenGroups } from '../../client/admin-client.ts';
import {
  type AccountQuery,
  type AccountSource,
  readAccount,
  readAccountPage,
  readLosses,
} from '../../client/cluster-account.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { ACCOUNT_LEVEL, ACCOUNT_LIMITS, dayOf } from '../../protocol/requests/account.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, OutputForm, Run } from '../invocation/invocation.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { printable, timeText } from '../output/text.ts';
import { accountJson } from './account-data.ts';
import { accountText } from './account-text.ts';
import { lossesJson, lossesText } from './losses-output.ts';

interface AccountOptions {
  readonly output: OutputForm;
  readonly group?: string;
  readonly brokerGroup?: string;
  readonly day?: string;
  readonly losses?: true;
}

export function addAccountCommand(program: Command, run: Run): Command {
  return program
    .command('account')
    .description('account for every message of a topic, for each consumer group')
    .argument('<topic>', 'name of the topic')
    .option('--group <name>', 'only this consumer group')
    .option(
      '--day <date>',
      'opening balance, movements and closing balance of a day in UTC: 2026-11-20, today, yesterday',
    )
    .option('--losses', 'list what expired, was purged or was skipped before a group had it')
    .option('--broker-group <id>', 'only this broker group, where the cluster has several')
    .addHelpText('after', HELP)
    .action((topic: string, _options, command: Command) =>
      run(command, (invocation) => account(invocation, topic, command.optsWithGlobals())),
    );
}

const HELP = `
For each consumer group:
  stored = acknowledged + waiting + in flight + dead letters + filtered out
           + skipped + purged + expired
The exit code is 8 if that does not hold. The last ${ACCOUNT_LIMITS.keptDayCount} days can be asked for.

Examples:
  mq-raft account payments
  mq-raft account payments --group billing --day yesterday
  mq-raft account payments --day 2026-11-20 -o csv > payments.csv
  mq-raft account payments --losses`;

async function account(
  invocation: Invocation,
  topic: string,
  options: AccountOptions,
): Promise<CliExit> {
  const query = { topic, group: options.group ?? null, day: dayOfOption(invocation, options.day) };
  const source = await sourceOf(invocation, options.brokerGroup);
  try {
    return await (options.losses ? showLosses : showAccount)(
      invocation,
      source,
      query,
      options.output,
    );
  } catch (error) {
    if (!(error instanceof BrokerError) || error.code !== 'unsupported') throw error;
    const { environment, targetFlags } = invocation;
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `account ${topic}: messages are counted from feature level ${ACCOUNT_LEVEL} on`,
      why: error.message,
      todo: `upgrade every node; \`${environment.program} cluster features${targetFlags}\` shows the level`,
    });
  }
}

function dayOfOption({ environment }: Invocation, text: string | undefined): number | null {
  if (text === undefined) return null;
  const parsed = parseDay(text, environment.clock.wallMs());
  if ('why' in parsed) throw usageError(`--day '${printable(text)}' is not a day`, parsed.why);
  return dayOf(parsed.startMs);
}

async function sourceOf(invocation: Invocation, named: string | undefined): Promise<AccountSource> {
  const { signal, viewing } = invocation;
  const client = invocation.client();
  if (named === undefined && client.directory.isFixed) viewing.onOneGroup?.();
  return {
    brokerGroups: (await chosenGroups(client.directory, named)).map(({ group }) => group),
    ask: (brokerGroup, request) => client.askGroup(brokerGroup, request, { signal }),
    onSilentGroup: viewing.onSilentGroup,
  };
}

async function showAccount(
  invocation: Invocation,
  source: AccountSource,
  query: AccountQuery,
  form: OutputForm,
): Promise<CliExit> {
  const { environment, note, paint, print, silentGroups } = invocation;
  const found = await readAccount(source, query);
  const missing = [...silentGroups.keys()].sort();
  if (form === 'json') print(accountJson(found, missing));
  else if (form === 'csv') print(accountCsv(found, missing));
  else print(accountText(found, missing, environment.stdout.columns, paint));
  if (found.groups.length === 0)
    noteAbsence(invocation, 'no consumer group has read this topic yet');
  if (found.balanced) return CLI_EXIT.ok;
  note(
    `The account does not balance, which is a fault of mq-raft. Compare the replicas with \`${environment.program} verify${invocation.targetFlags}\`, and report it.`,
  );
  return CLI_EXIT.unhealthy;
}

async function showLosses(
  invocation: Invocation,
  source: AccountSource,
  query: AccountQuery,
  form: OutputForm,
): Promise<CliExit> {
  const { note, paint, print, silentGroups } = invocation;
  const found = await readLosses(source, query, ACCOUNT_LIMITS.keptLossCount);
  const { droppedUntilMs, losses, omittedCount } = found;
  // Losses outlive their topic and group, so a misspelt name or a day to come would look like a clean record.
  if (losses.length === 0 && silentGroups.size === 0) await readAccountPage(source, query);
  const hasSeveral =
    source.brokerGroups.length > 1 || new Set(losses.map((loss) => loss.brokerGroup)).size > 1;
  if (form === 'json') print(lossesJson(query, found, [...silentGroups.keys()].sort()));
  else if (form === 'csv') print(lossesCsv(query.topic, losses));
  else if (losses.length > 0) print(lossesText(losses, hasSeveral, paint));
  else
    noteAbsence(
      invocation,
      `no loss is recorded${query.day === null ? '' : ` on ${dateOf(query.day)}`}`,
    );
  if (found.retired.length > 0)
    note(`the losses of retired broker groups are missing: ${found.retired.join(', ')}`);
  if (omittedCount > 0)
    note(`${omittedCount} older ones are left out: ask for one --day or --group`);
  if (droppedUntilMs !== null)
    note(
      `losses up to ${timeText(droppedUntilMs)} UTC may no longer be listed; the account still counts them`,
    );
  return CLI_EXIT.ok;
}
