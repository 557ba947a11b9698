/** `mq-raft account`. */

import type { Command } from 'commander';
import { DAY_MS } from '../../base/durations.ts';
import { isRelativeDay, parseDay } from '../../base/parse-day.ts';
import { accountCsv, lossesCsv } from '../../client/account-csv.ts';
import { dateOf } from '../../client/account-figures.ts';
import { chosenGroups } from '../../client/admin-client.ts';
import {
  type AccountQuery,
  type AccountSource,
  type ClusterAccount,
  type ClusterLosses,
  readAccount,
  readAccountPage,
  readLosses,
} from '../../client/cluster-account.ts';
import { type TopicDay, todayOf, topicDaysOf } from '../../client/day-accounts.ts';
import { NO_ARCHIVE } from '../../protocol/archive-url.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { wordedWith } from '../../protocol/failures/reasons.ts';
import { ACCOUNT_LIMITS, dayOf, isOfEveryGroup } from '../../protocol/requests/account.ts';
import {
  archiveUrlOf,
  KEY_FILE_OPTION,
  type KeyOptions,
  PUBLIC_KEY_OPTION,
} from '../archive/access.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, OutputForm, Run } from '../invocation/invocation.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { printable, timeText } from '../output/text.ts';
import { accountJson } from './account-data.ts';
import { accountText } from './account-text.ts';
import { lossesJson, lossesText } from './losses-output.ts';
import { archivedDay, showWholeDay } from './whole-day.ts';

interface AccountOptions extends KeyOptions {
  readonly archive?: string;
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
    .argument('[topic]', 'name of the topic; without it, --day closes all topics')
    .option('--group <name>', 'only this consumer group')
    .option(
      '--day <date>',
      'opening balance, movements and closing balance of a business day: 2026-11-20, today, yesterday',
    )
    .option('--losses', 'list messages that expired, or were purged or skipped, unconsumed')
    .option('--broker-group <id>', 'only this broker group, where the cluster has several')
    .option('--archive <url>', 'read the day from this archive')
    .option(...KEY_FILE_OPTION)
    .option(...PUBLIC_KEY_OPTION)
    .addHelpText('after', HELP)
    .action((topic: string | undefined, _options, command: Command) =>
      run(command, (invocation) => account(invocation, topic, command.optsWithGlobals())),
    );
}

const HELP = `
For each consumer group:
  stored = acknowledged + waiting + in flight + dead letters + filtered out
           + skipped + purged + expired
The exit code is 8 if that does not hold. The brokers keep ${ACCOUNT_LIMITS.keptDayCount} days. Older ones
are read from the archive.

Examples:
  mq-raft account payments
  mq-raft account payments --group billing --day yesterday
  mq-raft account payments --day 2026-11-20 -o csv > payments.csv
  mq-raft account payments --losses
  mq-raft account --day yesterday`;

async function account(
  invocation: Invocation,
  topic: string | undefined,
  options: AccountOptions,
): Promise<CliExit> {
  const day = await dayOfOption(invocation, options);
  if (
    topic === undefined &&
    (day === null || options.group !== undefined || options.brokerGroup !== undefined)
  )
    throw usageError(
      'Without a topic, account closes one whole day',
      'give a topic, or only --day yesterday',
    );
  const url = await archiveOf(invocation, day, options);
  if (url !== null && day !== null) {
    const topics = archivedDay(invocation, url, day, options);
    return topic === undefined
      ? showWholeDay(invocation, topics, day, options)
      : showArchived(invocation, topics, { topic, day, group: options.group ?? null }, options);
  }
  const source = await sourceOf(invocation, options.brokerGroup);
  if (topic === undefined)
    return showWholeDay(invocation, topicDaysOf(source, day ?? 0), day ?? 0, options);
  const query = { topic, group: options.group ?? null, day };
  if (!options.losses)
    return showAccount(invocation, await readAccount(source, query), options.output);
  const found = await readLosses(source, query, ACCOUNT_LIMITS.keptLossCount);
  // Losses outlive their topic and group, so a misspelt name or a future day would look like a clean record.
  if (found.losses.length === 0 && invocation.silentGroups.size === 0)
    await readAccountPage(source, query);
  return showLosses(invocation, found, query, source.brokerGroups.length > 1, options.output);
}

async function showArchived(
  invocation: Invocation,
  topics: AsyncIterable<TopicDay>,
  query: AccountQuery,
  options: AccountOptions,
): Promise<CliExit> {
  const isWanted = ({ group }: { readonly group: string }) => (query.group ?? group) === group;
  for await (const { account, losses, topic } of topics) {
    if (topic !== query.topic) continue;
    const own = losses.losses.filter((loss) => isWanted(loss) || isOfEveryGroup(loss));
    if (options.losses)
      return showLosses(invocation, { ...losses, losses: own }, query, false, options.output);
    const groups = account?.groups.filter(isWanted) ?? [];
    if (account !== null && (query.group === null || groups.length > 0))
      return showAccount(invocation, { ...account, groups }, options.output);
  }
  const what = `The archive has no account of ${printable([query.topic, query.group ?? []].flat().join(' and '))} on ${dateOf(query.day)}`;
  throw new CliError({
    exit: CLI_EXIT.notFound,
    what,
    why: null,
    todo: 'leave the topic out to list that day',
  });
}

/** @returns null if the brokers are to be asked */
async function archiveOf(
  invocation: Invocation,
  day: number | null,
  options: AccountOptions,
): Promise<string | null> {
  if (options.archive !== undefined) {
    if (day === null || options.brokerGroup !== undefined)
      throw usageError(
        'An archived account covers one day of the whole cluster',
        'give --day, and no --broker-group',
      );
    return archiveUrlOf(options.archive);
  }
  // A time zone moves the oldest kept day by one at most.
  const oldest = dayOf(invocation.environment.clock.wallMs()) - ACCOUNT_LIMITS.keptDayCount + 1;
  if (day === null || day > oldest || options.brokerGroup !== undefined) return null;
  const { ask, brokerGroups } = await sourceOf(invocation, undefined);
  try {
    const { settings } = await ask(brokerGroups[0] ?? '', { kind: 'settingList' });
    const url = settings.find(({ key }) => key === 'archive')?.value ?? NO_ARCHIVE;
    return url === NO_ARCHIVE ||
      day > (await todayOf({ ask, brokerGroups })) - ACCOUNT_LIMITS.keptDayCount
      ? null
      : url;
  } catch (error) {
    // The brokers are then asked for what they still have.
    if (error instanceof BrokerError && error.code === 'forbidden') return null;
    throw error;
  }
}

async function dayOfOption(
  invocation: Invocation,
  { brokerGroup, day: text }: AccountOptions,
): Promise<number | null> {
  if (text === undefined) return null;
  const nowMs = invocation.environment.clock.wallMs();
  const parsed = parseDay(
    text,
    isRelativeDay(text) ? DAY_MS * (await todayOf(await sourceOf(invocation, brokerGroup))) : nowMs,
  );
  if ('why' in parsed)
    throw usageError(
      `--day '${printable(text)}' is not a day`,
      wordedWith(parsed.why, parsed.values).message,
    );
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

function showAccount(invocation: Invocation, found: ClusterAccount, form: OutputForm): CliExit {
  const { environment, note, paint, print, silentGroups } = invocation;
  const missing = [...silentGroups.keys()].sort();
  if (form === 'json') print(accountJson(found, missing));
  else if (form === 'csv') print(accountCsv(found, missing));
  else print(accountText(found, missing, environment.stdout.columns, paint));
  if (found.groups.length === 0)
    noteAbsence(invocation, 'no consumer group has read this topic yet');
  if (found.balanced) return CLI_EXIT.ok;
  note(
    `The account does not balance, which is a bug in mq-raft. Compare the replicas with \`${environment.program} verify${invocation.targetFlags}\`, and report it.`,
  );
  return CLI_EXIT.unhealthy;
}

function showLosses(
  invocation: Invocation,
  found: ClusterLosses,
  query: AccountQuery,
  isOfSeveral: boolean,
  form: OutputForm,
): CliExit {
  const { note, paint, print, silentGroups } = invocation;
  const { droppedUntilMs, losses, omittedCount } = found;
  const hasSeveral = isOfSeveral || new Set(losses.map((loss) => loss.brokerGroup)).size > 1;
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
