/** `mq-raft topic create|set|list|describe|delete|purge|move`. */

import { type Command, Option } from 'commander';
import { prepareDeletion } from '../../client/removal-calls.ts';
import { topicPages } from '../../client/topic-pages.ts';
import { QUEUE_COUNT_MAX } from '../../protocol/new-topic.ts';
import { expiryOf } from '../../protocol/requests/discards.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { usageError } from '../invocation/cli-error.ts';
import { confirmDiscards, planOfDiscards } from '../invocation/confirm-discards.ts';
import { DRY_RUN_OPTION } from '../invocation/dry-run.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { planText } from '../output/discards.ts';
import { plural } from '../output/text.ts';
import { addTopicCreate } from './topic-create.ts';
import { addTopicMove } from './topic-move.ts';
import {
  addSettingOptions,
  PERMISSION_CHOICES,
  parseKeptMs,
  parsePermission,
  typeOption,
} from './topic-options.ts';
import {
  contentText,
  topicDeletedJson,
  topicJson,
  topicListJson,
  topicListText,
  topicPreviewJson,
  topicText,
} from './topic-output.ts';
import { addTopicPurge } from './topic-purge.ts';
import { type SetOptions, type Settings, settingsOf, settingsText } from './topic-settings.ts';

export function addTopicCommand(program: Command, run: Run): Command {
  const topic = program.command('topic').description('create and inspect topics');
  addTopicCreate(topic, run);
  addTopicSet(topic, run);
  topic
    .command('list')
    .description('list all topics')
    .addOption(brokerGroupOption())
    .addHelpText('after', '\nExamples:\n  mq-raft topic list')
    .action((_options, command: Command) => run(command, listTopics));
  topic
    .command('describe')
    .description('show the queues of a topic')
    .addOption(brokerGroupOption())
    .argument('<name>', 'name of the topic')
    .addHelpText('after', '\nExamples:\n  mq-raft topic describe orders')
    .action((name: string, _options, command: Command) =>
      run(command, (invocation) => describeTopic(invocation, name)),
    );
  topic
    .command('delete')
    .description('delete a topic and all its messages, consumed or not')
    .argument('<name>', 'name of the topic')
    .option('--dry-run', 'show what would be deleted, and change nothing')
    .option('--yes', 'do not ask')
    .addHelpText('after', DELETE_HELP)
    .action((name: string, options: DeleteOptions, command: Command) =>
      run(command, (invocation) => deleteTopic(invocation, name, options), 'write'),
    );
  addTopicPurge(topic, run);
  addTopicMove(topic, run);
  return topic;
}

function addTopicSet(topic: Command, run: Run): void {
  const set = topic
    .command('set')
    .description('change the settings of a topic')
    .argument('<name>', 'name of the topic')
    .option('--permission <access>', PERMISSION_CHOICES, parsePermission)
    .option(
      '--queues <count>',
      'queues in each broker group; the number can only grow',
      parseCount('--queues', 1, QUEUE_COUNT_MAX),
    )
    .addOption(
      new Option(
        '--retention <duration>',
        'keep messages exactly this long: sets minimum and maximum',
      )
        .argParser(parseKeptMs('--retention'))
        .conflicts(['minRetention', 'maxRetention']),
    )
    .option(
      '--max-retention <duration>',
      'purge older messages, consumed or not, unless the topic keeps unconsumed ones: 6h; 0 for no maximum',
      parseKeptMs('--max-retention'),
    )
    .option(
      '--min-retention <duration>',
      'keep messages at least this long, overriding broker retention: 30d, 12h; 0 for no minimum',
      parseKeptMs('--min-retention'),
    )
    .option(
      '--lite-expiry <duration>',
      'expire a lite topic after this long without a message, read or not: 15m to 30d; 0 for never',
      parseKeptMs('--lite-expiry'),
    )
    .addOption(typeOption());
  addSettingOptions(set);
  set
    .option(...DRY_RUN_OPTION)
    .option('--yes', 'do not ask before the change discards unconsumed messages')
    .addHelpText('after', SET_HELP)
    .action((name: string, options: SetOptions, command: Command) =>
      run(command, (invocation) => setTopic(invocation, name, options), 'write'),
    );
}

interface DeleteOptions {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

const DELETE_HELP = `
Waiting delayed messages are deleted too. Later sends are refused, or recreate
the topic if --auto-create-topics is set. The deletion is refused if unconsumed
messages have arrived since they were counted, also with --yes.

Examples:
  mq-raft topic delete old-orders --dry-run
  mq-raft topic delete old-orders`;

async function deleteTopic(
  invocation: Invocation,
  name: string,
  { dryRun: isDryRun = false, yes: isAgreed = false }: DeleteOptions,
): Promise<CliExit> {
  const { signal, output } = invocation;
  const client = invocation.client();
  const remove = await prepareDeletion(client, { kind: 'topicDelete', topic: name }, { signal });
  const topic = await client.topicDescribe(name, { signal });
  const size = contentText(topic);
  const details = (): string => `topic ${name} has ${size}\n`;
  const asking = { what: 'topic delete', word: name, isAgreed, isDryRun, details };
  const plan = await confirmDiscards(invocation, { topic: name }, asking);
  if (!isDryRun) await remove(plan);
  const text = `topic ${name} ${isDryRun ? 'would be deleted' : 'deleted'}, with ${size}\n${isDryRun ? planText(plan) : ''}`;
  invocation.print(output === 'json' ? topicDeletedJson(topic, isDryRun, plan) : text);
  return CLI_EXIT.ok;
}

const SET_HELP = `
Examples:
  mq-raft topic set orders --permission read   # refuse producers
  mq-raft topic set orders --queues 16
  mq-raft topic set prices --retention 6h --dry-run
  mq-raft topic set orders --min-retention 30d
  mq-raft topic set payments --keep-unconsumed
  mq-raft topic set payments --once 7d
  mq-raft topic set chats --lite-expiry 24h
  mq-raft topic set orders --type fifo,delay
  mq-raft topic set orders --type mixed        # every type`;

async function setTopic(
  invocation: Invocation,
  name: string,
  options: SetOptions,
): Promise<CliExit> {
  const { signal, output } = invocation;
  const settings = settingsOf(options);
  if (Object.keys(settings).length === 0) {
    throw usageError(
      'There is nothing to set',
      'give --permission, --queues, --retention or another option that --help lists',
    );
  }
  if (options.dryRun === true) return previewSettings(invocation, name, settings);
  const client = invocation.client();
  const confirmed = await confirmRetention(invocation, name, settings, options.yes === true);
  const change = {
    topic: name,
    mayCreate: false,
    messageTypes: [],
    ...settings,
    ...(confirmed && { confirmed }),
  };
  const { topic } = await client.topicChange(change, { signal });
  const text = `topic ${name} ${settingsText(topic, settings)}\n`;
  invocation.print(output === 'json' ? topicJson(topic) : text);
  return CLI_EXIT.ok;
}

async function confirmRetention(
  invocation: Invocation,
  name: string,
  settings: Settings,
  isAgreed: boolean,
) {
  const { client, signal } = invocation;
  const { keepsUnconsumed, liteExpiryMs, maxRetentionMs, minRetentionMs } = settings;
  if (!maxRetentionMs && !liteExpiryMs && minRetentionMs === undefined && keepsUnconsumed !== false)
    return undefined;
  // Any broker group knows the settings. Only a plan needs them all.
  const before = await client().topicDescribe(name, { signal, onSilentGroup: () => {} });
  const subject = expiryOf(before, settings);
  if (subject === null) return undefined;
  const details = (): string => `topic ${name} would let older messages expire at once\n`;
  const asking = { what: 'topic set', word: name, isAgreed, isDryRun: false, details };
  return confirmDiscards(invocation, subject, { ...asking, isHarmlessIfEmpty: true });
}

async function previewSettings(
  invocation: Invocation,
  name: string,
  settings: Settings,
): Promise<CliExit> {
  const { environment, output, signal } = invocation;
  const client = invocation.client();
  const before = await client.topicDescribe(name, { signal });
  const change = { topic: name, mayCreate: false, messageTypes: [], ...settings, isDryRun: true };
  const { topic } = await client.topicChange(change, { signal });
  const isReleased = before.keepsUnconsumed === true && topic.keepsUnconsumed !== true;
  const { maxRetentionMs = 0 } = isReleased ? topic : settings;
  const storedBeforeMs = Math.max(0, Math.floor(environment.clock.wallMs()) - maxRetentionMs);
  const plans =
    maxRetentionMs === 0
      ? []
      : await client.topicPurgePlans({ topic: name, storedBeforeMs }, { signal });
  const expiredCount = plans.reduce((sum, { messageCount }) => sum + messageCount, 0);
  const subject = expiryOf(before, settings);
  const plan = subject === null ? undefined : await planOfDiscards(invocation, subject, true);
  const lines = [
    `topic ${name}: dry run, nothing was changed`,
    `  now    ${settingsText(before, settings)}`,
    `  after  ${settingsText(topic, settings)}`,
    ...(expiredCount === 0
      ? []
      : [
          `  ${plural(expiredCount, 'older message')} would be purged${topic.keepsUnconsumed ? ' once consumed' : ''}`,
        ]),
  ];
  invocation.print(
    output === 'json'
      ? topicPreviewJson({ before, topic, expiredCount })
      : `${lines.join('\n')}\n${planText(plan)}`,
  );
  return CLI_EXIT.ok;
}

async function listTopics(invocation: Invocation): Promise<CliExit> {
  const { viewing, output, paint, environment } = invocation;
  if (output === 'json') {
    for await (const piece of topicListJson(topicPages(invocation.client(), viewing))) {
      invocation.print(piece);
      await environment.stdout.drained();
    }
    return CLI_EXIT.ok;
  }
  const topics = await invocation.client().topicList({ ...viewing, withoutQueues: true });
  if (topics.length > 0) invocation.print(topicListText(topics, environment.stdout.columns, paint));
  else
    noteAbsence(
      invocation,
      `no topic yet; create one with: ${environment.program} topic create orders`,
    );
  return CLI_EXIT.ok;
}

async function describeTopic(invocation: Invocation, name: string): Promise<CliExit> {
  const { viewing, output, paint } = invocation;
  const topic = await invocation.client().topicDescribe(name, viewing);
  invocation.print(output === 'json' ? topicJson(topic) : topicText(topic, paint));
  return CLI_EXIT.ok;
}
