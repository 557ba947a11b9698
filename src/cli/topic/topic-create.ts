/** `mq-raft topic create`. */
import type { Command } from 'commander';
import { BrokerError, type TopicDescription } from '../../protocol/broker-api.ts';
import {
  CLUSTER_QUEUE_COUNT,
  DEFAULT_QUEUE_COUNT,
  newTopicQueues,
  QUEUE_COUNT_MAX,
  type Queues,
  wantsFixedOrder,
} from '../../protocol/new-topic.ts';
import { usageError } from '../invocation/cli-error.ts';
import { DRY_RUN_OPTION, type DryRunFlag, printDryRun } from '../invocation/dry-run.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { plural } from '../output/text.ts';
import { addSettingOptions, type SettingOptions, typeOption } from './topic-options.ts';
import { declaredText, topicJson, typesText } from './topic-output.ts';
import { settingsOf, settingsText } from './topic-settings.ts';

const CREATE_HELP = `
Without --type a new topic accepts every message type, as it always does from
classic producers. An existing topic keeps every setting that is not given.

Without --queues a new topic gets ${DEFAULT_QUEUE_COUNT} queues in each broker group, or fewer, so
that there are about ${CLUSTER_QUEUE_COUNT} in all. With several broker groups, --type fifo makes
them fixed, so that ordered messages use all groups.

Examples:
  mq-raft topic create orders
  mq-raft topic create payments --type fifo
  mq-raft topic create trades --type fifo --fixed --queues 64
  mq-raft topic create reminders --type delay,normal`;

export function addTopicCreate(topic: Command, run: Run): void {
  const create = topic
    .command('create')
    .description('create a topic, or add queues to an existing one')
    .argument('<name>', 'name of the topic')
    .option(
      '--queues <count>',
      'queues: the unit of order, and how many consumers work in parallel',
      parseCount('--queues', 1, QUEUE_COUNT_MAX),
    )
    .option(
      '--fixed',
      'the queues are for the whole cluster: they can move, and keys keep their order',
    )
    .addOption(typeOption());
  addSettingOptions(create);
  create
    .option(...DRY_RUN_OPTION)
    .addHelpText('after', CREATE_HELP)
    .action((name: string, options: Partial<CreateOptions>, command: Command) =>
      run(
        command,
        async (invocation) => {
          const queues = await queuesOf(invocation, name, options);
          const act = options.dryRun ? previewCreation : createTopic;
          return act(invocation, name, { ...options, ...queues });
        },
        'write',
      ),
    );
}

/** More queues would move the keys of a queue selector, so an existing topic keeps its number. */
async function queuesOf(
  { client, signal }: Invocation,
  topic: string,
  options: Partial<CreateOptions>,
): Promise<Queues> {
  if (options.queues !== undefined) return { queues: options.queues };
  const counts = new Set<number>();
  const groups = await client().directory.wholeCluster();
  for (const { group } of groups) {
    try {
      const request = { kind: 'topicDescribe', topic } as const;
      const { queueCount, queues } = (await client().askGroup(group, request, { signal })).topic;
      counts.add(queueCount - queues.filter(({ priority }) => priority !== undefined).length);
    } catch (error) {
      if (!(error instanceof BrokerError) || error.code !== 'topicNotFound') throw error;
    }
  }
  const [queues, ...others] = counts;
  if (queues === undefined) return newTopicQueues(options, groups.length);
  if (others.length === 0) return { queues };
  throw usageError(
    `Topic ${topic} exists, with ${[...counts].join(' and ')} queues in different broker groups`,
    'give --queues',
  );
}

async function createTopic(
  invocation: Invocation,
  name: string,
  { queues: queueCount, fixed, ...options }: CreateOptions,
): Promise<CliExit> {
  const settings = { ...settingsOf(options), ...(fixed && { isFixed: true }) };
  const { signal, output } = invocation;
  const client = invocation.client();
  const before = await describedOrNull(invocation, name);
  const { created, topic } = await client.topicChange(
    { topic: name, mayCreate: true, queueCount, messageTypes: [], ...settings },
    { signal },
  );
  const verb = created ? 'created,' : changeText(before, topic);
  const accepts = options.type === undefined ? '' : `, accepts ${typesText(topic)}`;
  const text = `topic ${name} ${verb} ${plural(topic.queueCount, topic.isFixed ? 'fixed queue' : 'queue')}${accepts}${declaredText(topic)}\n`;
  invocation.print(output === 'json' ? topicJson(topic, created) : text);
  if (
    created &&
    !topic.isFixed &&
    wantsFixedOrder(options, (await client.directory.names()).length)
  )
    invocation.note(
      'One broker group will store all its ordered messages. A topic that is created with --fixed, or without --queues, spreads them.',
    );
  return CLI_EXIT.ok;
}

/** null also if the topic cannot be read. That must not prevent the change, which reports its own errors. */
async function describedOrNull(
  { client, signal }: Invocation,
  name: string,
): Promise<TopicDescription | null> {
  try {
    return await client().topicDescribe(name, { signal });
  } catch (error) {
    if (error instanceof BrokerError) return null;
    throw error;
  }
}

/** The words before the number of queues. */
function changeText(before: TopicDescription | null, after: TopicDescription): string {
  if (before === null) return 'has';
  if (after.queueCount > before.queueCount) return `extended from ${before.queueCount} to`;
  const textOf = (topic: TopicDescription) =>
    [topic.isFixed, typesText(topic), declaredText(topic)].join();
  return textOf(before) === textOf(after) ? 'exists already,' : 'updated,';
}

async function previewCreation(
  invocation: Invocation,
  name: string,
  options: CreateOptions,
): Promise<CliExit> {
  const { client, signal } = invocation;
  const settings = settingsOf(options);
  const request = {
    kind: 'topicChange',
    topic: name,
    mayCreate: true,
    messageTypes: [],
    ...settings,
    ...(options.fixed && { isFixed: true }),
    isDryRun: true,
  } as const;
  const groups = await client().directory.wholeCluster();
  const steps = new Set<string>();
  for (const { group } of groups) {
    const subject = `topic ${name}${groups.length > 1 ? ` in ${group}` : ''}`;
    try {
      const after = await client().askGroup(group, request, { signal });
      const now = await client().askGroup(
        group,
        { kind: 'topicDescribe', topic: name },
        { signal },
      );
      if (now.topic.isClosed && !now.topic.isFixed)
        steps.add(`open ${subject}, unless it was moved away`);
      const text = settingsText(after.topic, settings);
      if (text !== settingsText(now.topic, settings))
        steps.add(`change ${subject} so that it ${text}`);
    } catch (error) {
      // The broker validates the name and the settings before it looks for the topic.
      if (!(error instanceof BrokerError) || error.code !== 'topicNotFound') throw error;
      const fixed = `topic ${name} with ${plural(options.queues, 'fixed queue')}`;
      steps.add(
        `create ${options.fixed ? fixed : `${subject} with ${plural(options.queues, 'queue')}`}`,
      );
    }
  }
  return printDryRun(invocation, [...steps].join('; ') || null);
}

interface CreateOptions extends DryRunFlag, SettingOptions, Queues {
  readonly type?: readonly number[];
}
