/** `mq-raft group …`: retry policy and offsets of consumer groups. */

import { type Command, Option } from 'commander';
import { ambiguityOf, parseDuration, parseTime } from '../../base/quantities.ts';
import { groupActivities, groupDetails } from '../../client/activity.ts';
import { GroupUnclear } from '../../client/admin-client.ts';
import { planReset, prepareDeletion } from '../../client/by-id.ts';
import type { Located } from '../../client/every-group.ts';
import { wholeGroupDeletion } from '../../client/with-ids.ts';
import { BrokerError, type QueueReset, type ResetTarget } from '../../protocol/broker-api.ts';
import { type DelayFields, delaysProblem, listedDelays } from '../../protocol/group-policy.ts';
import { brokerGroupOption } from '../change/change.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import {
  type Invocation,
  parseCount,
  parseDurationMs,
  type Run,
} from '../invocation/invocation.ts';
import { MATCH_OPTION, nameMatcher } from '../invocation/name-pattern.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import { resetJson, resetText } from './group-output.ts';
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
  addPruneCommand,
  listUnused,
  type UnusedOptions,
  unusedForOption,
} from './unused-groups.ts';

const QUEUE_ID_MAX = 1_023;

interface ResetOptions {
  readonly topic: string;
  readonly to: Place;
  readonly queue?: number | null;
  readonly dryRun?: boolean;
}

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
  addPruneCommand(groupCommand, run);
  groupCommand
    .command('reset-offset')
    .description('move a consumer group to another position in a topic')
    .argument('<group>', 'consumer group')
    .requiredOption('--topic <topic>', 'topic that it consumes')
    .requiredOption(
      '--to <place>',
      "earliest, latest, 2026-11-20T10:03:00Z, '2h ago', or an offset",
      parseTarget,
    )
    .option('--queue <n>', 'only this queue', parseCount('--queue', 0, QUEUE_ID_MAX))
    .addOption(brokerGroupOption())
    .option('--dry-run', 'print the new offset of each queue, and change nothing')
    .addHelpText('after', HELP)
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

interface PolicyOptions {
  readonly dryRun?: true;
  readonly attempts?: number;
  readonly backoff?: DelayFields;
  readonly deadLetterTopic?: string;
  readonly liteModel?: LiteModel;
}

export const LITE_MODELS = ['shared', 'exclusive', 'wildcard'] as const;
type LiteModel = (typeof LITE_MODELS)[number];

export function liteChoicesOf(model: string) {
  return { isExclusive: model === 'exclusive', isWildcard: model === 'wildcard' };
}

const ATTEMPTS_MAX = 1_000;
/** RocketMQ's own delays. */
const DEFAULT_DELAYS: DelayFields = { firstDelayMs: 0, lastDelayMs: 0 };

function withPolicy(command: Command): Command {
  return command
    .argument('<group>', 'consumer group')
    .option(
      '--attempts <n>',
      'deliveries of a message before it becomes a dead letter',
      parseCount('--attempts', 1, ATTEMPTS_MAX),
    )
    .option(
      '--backoff <delay>',
      'retry delay of push consumers: 10s, 5s..2h, 1s,1m,1h or default',
      parseDelays,
    )
    .option('--dead-letter-topic <topic>', 'where its dead letters go (default: %DLQ%<group>)')
    .option('--dry-run', 'check and print the result, and change nothing')
    .addOption(
      new Option(
        '--lite-model <model>',
        'consumers of a lite topic: shared for any number, exclusive for the last one, wildcard for all without subscribing',
      ).choices(LITE_MODELS),
    );
}

/** `10s` each time; `5s..2h` doubles from the first to the last; `1s,1m,1h` lists them. */
export function parseDelays(text: string): DelayFields {
  const word = text.trim().toLowerCase();
  if (word === 'default' || word === 'rocketmq') return DEFAULT_DELAYS;
  if (word.includes(',') && !word.includes('..')) return parseDelayList(text);
  const [first = '', last = first, ...more] = word.split(/\s*\.\.\.?\s*/);
  if (more.length > 0) throw usageError(`--backoff '${text}' has too many parts`, BACKOFF_FORMS);
  const [firstDelayMs, lastDelayMs] = [parseDurationMs(first), parseDurationMs(last)];
  if (firstDelayMs <= lastDelayMs) return { firstDelayMs, lastDelayMs };
  throw usageError(
    `--backoff '${text}' ends with a shorter delay than it starts with`,
    BACKOFF_FORMS,
  );
}

function parseDelayList(text: string): DelayFields {
  const words = text.toLowerCase().split(',');
  // `1,5s` is a fraction in half of the world.
  if (words.some((word) => !/[a-z]/.test(word)))
    throw usageError(`--backoff '${text}' has a delay without a unit`, BACKOFF_FORMS);
  const delays = listedDelays(words.map((word) => parseDurationMs(word)));
  const problem = delaysProblem(delays);
  if (problem === null) return delays;
  throw usageError(`--backoff '${text}' is out of range`, problem);
}

const BACKOFF_FORMS =
  '10s for the same wait each time, 5s..2h to double it, a list such as 1s,1m,1h, or default';

const POLICY_HELP = `
Push consumers wait for the backoff; a simple consumer chooses how long a
message stays invisible. By default there are 17 attempts, with RocketMQ's
delays: 1s 5s 10s 30s, 1 to 10 minutes, 20m 30m 1h 2h. The last delay of a list
repeats.`;

const CREATE_HELP = `${POLICY_HELP}

Examples:
  mq-raft group create billing
  mq-raft group create billing --attempts 5 --backoff 10s..10m`;

const SET_HELP = `${POLICY_HELP}
Running consumers pick up a change within seconds.

Examples:
  mq-raft group set billing --attempts 5
  mq-raft group set billing --backoff 30s --dead-letter-topic failed
  mq-raft group set billing --backoff 15s,15s,3m,1h
  mq-raft group set billing --backoff default`;

async function change(
  invocation: Invocation,
  consumerGroup: string,
  { attempts: maxAttempts, backoff, deadLetterTopic, liteModel, dryRun }: PolicyOptions,
  mayCreate: boolean,
): Promise<CliExit> {
  const { signal, output, paint } = invocation;
  const policy = {
    ...(maxAttempts === undefined ? {} : { maxAttempts }),
    ...backoff,
    ...(deadLetterTopic === undefined ? {} : { deadLetterTopic }),
    ...(liteModel === undefined ? {} : liteChoicesOf(liteModel)),
  };
  if (!mayCreate && Object.keys(policy).length === 0) {
    throw usageError(
      'There is nothing to set',
      'give --attempts, --backoff, --dead-letter-topic or --lite-model',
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
  const details = await groupDetails(client, name, viewing).catch((error: unknown) => {
    if (!(error instanceof BrokerError) || error.code !== 'unsupported') throw error;
    note(`members are not shown: ${error.message}`);
    return null;
  });
  const { columns } = environment.stdout;
  print(
    output === 'json'
      ? groupStateJson(consumerGroup, details)
      : groupStateText(consumerGroup, details, columns, paint),
  );
  for (const node of details?.silentNodes ?? [])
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
  if (!isDryRun) {
    const details = (): string => `consumer group ${name} has ${size}\n`;
    await typedConfirmation(invocation, { what: 'group delete', word: name, isAgreed, details });
    await remove();
  }
  const text = `consumer group ${name} ${isDryRun ? 'would be deleted' : 'deleted'}, with ${size}\n`;
  invocation.print(output === 'json' ? groupDeletedJson(consumerGroup, isDryRun) : text);
  return CLI_EXIT.ok;
}

const HELP = `
Messages from there on are delivered as if for the first time, also those that
were acknowledged. A reset forward, or to latest, also skips earlier messages
that are in flight or wait for a retry. A reset back leaves them alone.
If several broker groups have the topic, --queue also needs --broker-group.

Examples:
  mq-raft group reset-offset billing --topic orders --to earliest --dry-run
  mq-raft group reset-offset billing --topic orders --to 2026-11-20T10:03:00Z
  mq-raft group reset-offset billing --topic orders --queue 2 --to 1500`;

type Place = ResetTarget | { readonly kind: 'ago'; readonly agoMs: number };

function parseTarget(text: string): Place {
  const word = text.trim().toLowerCase();
  if (word === 'earliest' || word === 'latest') return { kind: word };
  if (/^\d{1,15}$/.test(word)) return { kind: 'offset', offset: Number(word) };
  const agoMs = parseDuration(
    /^-(.*[a-z])$|^(.+?) *ago$/i.exec(text.trim())?.slice(1).join('') ?? '',
    1_000,
  );
  if (agoMs !== null) return { kind: 'ago', agoMs };
  const atMs = parseTime(text);
  if (atMs !== null) return { kind: 'time', atMs };
  throw usageError(
    `--to '${text}' is not a position`,
    ambiguityOf(text, 'duration') ??
      "earliest, latest, an offset, '2h ago', or a time as 2026-11-20T10:03:00Z",
  );
}

async function reset(
  invocation: Invocation,
  consumerGroup: string,
  { topic, to: wanted, queue = null, dryRun = false }: ResetOptions,
): Promise<CliExit> {
  const { brokerGroup: named, signal, output, paint } = invocation;
  const client = invocation.client();
  const nowMs = invocation.environment.clock.wallMs();
  const to: ResetTarget =
    wanted.kind === 'ago' ? { kind: 'time', atMs: Math.max(0, nowMs - wanted.agoMs) } : wanted;
  const request = { group: consumerGroup, topic, queueId: queue, to, ...named };
  const { queues: planned, ids } = await planReset(client, request, invocation.everywhere);
  const queues = planned.map((each) => ({ ...each, ...named }));
  if (queues.length === 0) {
    throw usageError(
      `Broker group ${named?.brokerGroup} does not own ${queue === null ? 'a queue' : `queue ${queue}`} of topic ${topic}`,
      'leave out --broker-group',
    );
  }
  // Each broker group numbers the queues of a spread topic from 0.
  const holders = queues.flatMap(({ brokerGroup }) => brokerGroup ?? []);
  if (queue !== null && holders.length > 1) throw new GroupUnclear(null, holders);
  // Reset each queue to an explicit offset, so that a retry after a lost answer is idempotent.
  const done: Located<QueueReset>[] = [];
  for (const { queueId, to: offset, brokerGroup } of dryRun ? [] : queues) {
    const place = { kind: 'offset', offset } as const;
    const where = brokerGroup === undefined ? {} : { brokerGroup };
    const one = { group: consumerGroup, topic, queueId, to: place, dryRun: false, ...where };
    const reset = await client.resetOffset({ ...one, ids }, { signal });
    if (reset.length === 0) {
      throw new BrokerError(
        'busy',
        `Queue ${queueId} has just moved to another broker group. Run the command again.`,
      );
    }
    done.push(...reset.map((each) => ({ ...each, ...where })));
  }
  const result = { group: consumerGroup, topic, queues: dryRun ? queues : done, isDryRun: dryRun };
  invocation.print(output === 'json' ? resetJson(result) : resetText(result, paint));
  return CLI_EXIT.ok;
}
