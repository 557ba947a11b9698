/** `mq-raft group …`: retry policy and offsets of consumer groups. */

import { type Command, Option } from 'commander';
import { groupActivities, groupDetails } from '../../client/activity.ts';
import { prepareDeletion } from '../../client/removal-calls.ts';
import { wholeGroupDeletion } from '../../client/with-ids.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { usageError } from '../invocation/cli-error.ts';
import { confirmDiscards } from '../invocation/confirm-discards.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { MATCH_OPTION, nameMatcher } from '../invocation/name-pattern.ts';
import { parsePlace } from '../invocation/past-time.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { planText } from '../output/discards.ts';
import { groupDeletedJson, groupJson, ownText, policyLines } from './group-policy-output.ts';
import {
  groupStateJson,
  groupStateText,
  type ListedGroup,
  lagListJson,
  lagListText,
} from './group-state-output.ts';
import { addPauseCommands } from './pause.ts';
import {
  CREATE_HELP,
  liteChoicesOf,
  type PolicyOptions,
  SET_HELP,
  withPolicy,
} from './policy-options.ts';
import { RESET_HELP, type ResetOptions, reset } from './reset-offset.ts';
import { addUnsubscribeCommand } from './unsubscribe.ts';
import {
  addPruneCommand,
  listUnused,
  type UnusedOptions,
  unusedForOption,
} from './unused-groups.ts';

const QUEUE_ID_MAX = 1_023;

export function addGroupCommand(program: Command, run: Run): Command {
  const groupCommand = program
    .command('group')
    .description('consumer groups: lag, members, retries and offsets');
  withPolicy(groupCommand.command('create'))
    .description('create a consumer group; its first poll also creates it')
    .addHelpText('after', CREATE_HELP)
    .action((name: string, options: PolicyOptions, command: Command) =>
      run(command, (invocation) => change(invocation, name, options, true), 'write'),
    );
  withPolicy(groupCommand.command('set'))
    .description('change how a consumer group retries; it may be running')
    .addHelpText('after', SET_HELP)
    .action((name: string, options: PolicyOptions, command: Command) =>
      run(command, (invocation) => change(invocation, name, options, false), 'write'),
    );
  addPauseCommands(groupCommand, run);
  addListCommand(groupCommand, run);
  groupCommand
    .command('describe')
    .description('show lag by queue, members and what they hold, and the retry policy')
    .addOption(brokerGroupOption())
    .argument('<group>', 'consumer group')
    .addHelpText('after', '\nExamples:\n  mq-raft group describe billing')
    .action((name: string, _options, command: Command) =>
      run(command, (invocation) => describe(invocation, name)),
    );
  groupCommand
    .command('delete')
    .description('delete a consumer group with its offsets and its dead letters')
    .argument('<group>', 'consumer group')
    .option('--dry-run', 'show what would be deleted, and change nothing')
    .option('--yes', 'do not ask')
    .addHelpText('after', DELETE_HELP)
    .action((name: string, options: DeleteOptions, command: Command) =>
      run(command, (invocation) => deleteGroup(invocation, name, options), 'write'),
    );
  addUnsubscribeCommand(groupCommand, run);
  addPruneCommand(groupCommand, run);
  groupCommand
    .command('reset-offset')
    .description('move a consumer group to another position in a topic')
    .argument('<group>', 'consumer group')
    .requiredOption('--topic <topic>', 'topic that it consumes')
    .requiredOption(
      '--to <place>',
      "earliest, latest, 2026-11-20T10:03:00Z, '2h ago', or an offset",
      parsePlace('--to'),
    )
    .option('--queue <n>', 'only this queue', parseCount('--queue', 0, QUEUE_ID_MAX))
    .addOption(brokerGroupOption())
    .option('--dry-run', 'show what would be skipped or come again, and change nothing')
    .option('--yes', 'do not ask')
    .addHelpText('after', RESET_HELP)
    .action((name: string, options: ResetOptions, command: Command) =>
      run(command, (invocation) => reset(invocation, name, options), 'write'),
    );
  return groupCommand;
}

function addListCommand(groupCommand: Command, run: Run): void {
  groupCommand
    .command('list')
    .description('list consumer groups with their members and lag')
    .addOption(brokerGroupOption())
    .option(...MATCH_OPTION)
    .addOption(
      new Option('--sort <order>', 'sort order of the consumer groups')
        .choices(Object.keys(ORDERS))
        .default('name'),
    )
    .addOption(unusedForOption().conflicts(['sort', 'group']))
    .addHelpText(
      'after',
      '\nExamples:\n  mq-raft group list\n  mq-raft group list --match pay --sort age\n  mq-raft group list --unused-for 30d',
    )
    .action((options: ListOptions | UnusedOptions, command: Command) =>
      run(command, (invocation) =>
        'unusedFor' in options ? listUnused(invocation, options) : list(invocation, options),
      ),
    );
}

async function change(
  invocation: Invocation,
  consumerGroup: string,
  {
    attempts: maxAttempts,
    backoff,
    deadLetterTopic,
    liteModel,
    onDeadLetter,
    dryRun,
  }: PolicyOptions,
  mayCreate: boolean,
): Promise<CliExit> {
  const { signal, output, paint } = invocation;
  const policy = {
    ...(maxAttempts === undefined ? {} : { maxAttempts }),
    ...backoff,
    ...(deadLetterTopic === undefined ? {} : { deadLetterTopic }),
    ...(liteModel === undefined ? {} : liteChoicesOf(liteModel)),
    ...(onDeadLetter && { holdsOrder: onDeadLetter === 'hold' }),
  };
  if (!mayCreate && Object.keys(policy).length === 0) {
    throw usageError(
      'There is nothing to set',
      'give --attempts, --backoff, --dead-letter-topic, --on-dead-letter or --lite-model',
    );
  }
  const request = { group: consumerGroup, mayCreate, ...policy, ...(dryRun && { dryRun }) };
  const { created, group: made } = await invocation.client().groupChange(request, { signal });
  const isDryRun = dryRun === true;
  const action = `${isDryRun ? 'would be ' : ''}${created ? 'created' : 'changed'}`;
  const verb = created || Object.keys(policy).length > 0 ? action : 'exists already';
  const text = `consumer group ${consumerGroup} ${verb}\n${policyLines(made, paint).join('\n')}\n`;
  invocation.print(
    output === 'json' ? groupJson(made, { isDryRun, ...(mayCreate && { created }) }) : text,
  );
  return CLI_EXIT.ok;
}

const ORDERS = {
  name: () => 0,
  lag: (a: ListedGroup, b: ListedGroup) => b.activity.lag - a.activity.lag,
  age: (a: ListedGroup, b: ListedGroup) => b.activity.lagMs - a.activity.lagMs,
};

interface ListOptions {
  readonly match?: string;
  readonly sort: keyof typeof ORDERS;
}

/** For a group that was deleted between the two requests. */
const NO_ACTIVITY = { memberCount: 0, lag: 0, lagMs: 0, inFlightCount: 0 };

async function list(invocation: Invocation, { match, sort }: ListOptions): Promise<CliExit> {
  const { environment, output, paint, print, viewing } = invocation;
  const client = invocation.client();
  const all = await client.groupList(viewing);
  const activities = await groupActivities(client, viewing);
  const matches = nameMatcher(match);
  const consumerGroups = all
    .filter(({ group: consumerGroup }) => matches(consumerGroup))
    .map((description) => ({
      description,
      activity: activities.get(description.group) ?? NO_ACTIVITY,
    }))
    .sort(ORDERS[sort]);
  if (output === 'json') print(lagListJson(consumerGroups));
  else if (consumerGroups.length > 0)
    print(lagListText(consumerGroups, environment.stdout.columns, paint));
  else if (all.length > 0) noteAbsence(invocation, `no consumer group matches '${match}'`);
  else noteAbsence(invocation, 'no consumer group yet; the first poll creates one');
  return CLI_EXIT.ok;
}

async function describe(invocation: Invocation, name: string): Promise<CliExit> {
  const { environment, note, output, paint, print, viewing } = invocation;
  const client = invocation.client();
  const consumerGroup = await client.groupDescribe(name, viewing);
  const details = await groupDetails(client, name, viewing);
  const { columns } = environment.stdout;
  print(
    output === 'json'
      ? groupStateJson(consumerGroup, details)
      : groupStateText(consumerGroup, details, columns, paint),
  );
  for (const node of details.silentNodes)
    note(`${node} did not answer: members connected only to it may be missing`);
  return CLI_EXIT.ok;
}

interface DeleteOptions {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

const DELETE_HELP = `
Refused while consumers are connected. A new consumer group with the same name
starts at the first message of each topic.

Examples:
  mq-raft group delete old-billing --dry-run
  mq-raft group delete old-billing`;

async function deleteGroup(
  invocation: Invocation,
  name: string,
  { dryRun: isDryRun = false, yes: isAgreed = false }: DeleteOptions,
): Promise<CliExit> {
  const { signal, output } = invocation;
  const client = invocation.client();
  const remove = await prepareDeletion(client, wholeGroupDeletion(name), { signal });
  const consumerGroup = await client.groupDescribe(name, { signal });
  const size = ownText(consumerGroup);
  const details = (): string => `consumer group ${name} has ${size}\n`;
  const asking = { what: 'group delete', word: name, isAgreed, isDryRun, details };
  const plan = await confirmDiscards(invocation, { group: name }, asking);
  if (!isDryRun) await remove(plan);
  const text = `consumer group ${name} ${isDryRun ? 'would be deleted' : 'deleted'}, with ${size}\n${isDryRun ? planText(plan) : ''}`;
  invocation.print(output === 'json' ? groupDeletedJson(consumerGroup, isDryRun, plan) : text);
  return CLI_EXIT.ok;
}
