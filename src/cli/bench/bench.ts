/** `mq-raft bench produce|consume|end-to-end`: throughput and latency of a running cluster. */
import { type Command, Option } from 'commander';
import { KIB } from '../../base/sizes.ts';
import { clientPortsOf } from '../../client/load/client-ports.ts';
import { MessagingError } from '../../client/messaging/messaging-error.ts';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import {
  type Invocation,
  parseCount,
  parseDurationMs,
  parseSizeBytes,
  type Run,
} from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import { BODY_SIZE_BYTES_MAX } from '../message/message-source.ts';
import { type BenchPlan, benchJson, benchPlanText, benchResultText } from './bench-output.ts';
import { Load, type LoadResult } from './load.ts';

const DURATION_MS_DEFAULT = 10_000;
const COUNT_MAX = 1_000_000_000;
const PARALLEL_MAX = 1_024;
const ATTEMPTS = 16;
const NAME_SUFFIX_LENGTH = 8;

interface BenchOptions {
  readonly count?: number;
  readonly duration?: number;
  readonly size: number;
  readonly batch: number;
  readonly inFlight: number;
  readonly queues: number;
  readonly consumers?: number;
  readonly rate?: number;
  readonly dryRun?: true;
  readonly yes?: true;
}

const MODES = [
  ['produce', 'measure sends until they are acknowledged', '--size 4k --batch 16'],
  ['consume', 'measure how fast a backlog is received and acknowledged', '--count 100000'],
  [
    'end-to-end',
    'measure from send to delivery, and count missing messages',
    '--rate 1000 --duration 1m',
  ],
] as const;

export function addBenchCommand(program: Command, run: Run): Command {
  const noun = program.command('bench').description('measure throughput and latency');
  const upTo = (option: string) => parseCount(option, 1, PARALLEL_MAX);
  for (const [mode, description, example] of MODES) {
    const command = noun
      .command(mode)
      .description(description)
      .argument('[topic]', 'an existing topic (default: a temporary one)')
      .option(
        '--duration <duration>',
        'stop after this time (default: 10s, without --count)',
        parseDurationMs,
      )
      .option('--count <n>', 'stop after this many messages', parseCount('--count', 1, COUNT_MAX))
      .addOption(
        new Option('--size <bytes>', 'size of each body')
          .argParser(parseSizeBytes('--size', 1, BODY_SIZE_BYTES_MAX))
          .default(KIB, '1k'),
      )
      .option('--batch <n>', 'messages that each sender sends at once', upTo('--batch'), 1)
      .option('--in-flight <n>', 'concurrent senders', upTo('--in-flight'), 64)
      .option('--queues <n>', 'queues of the temporary topic', upTo('--queues'), 8);
    if (mode !== 'consume')
      command.option(
        '--rate <n>',
        'messages per second (default: full speed)',
        parseCount('--rate', 1, COUNT_MAX),
      );
    if (mode !== 'produce')
      command.option('--consumers <n>', 'concurrent receives', upTo('--consumers'), 8);
    command
      .addOption(brokerGroupOption())
      .option('--dry-run', 'print the plan, and send nothing')
      .option('--yes', 'do not ask before writing to an existing topic')
      .addHelpText('after', `${HELP}\n  mq-raft bench ${mode}\n  mq-raft bench ${mode} ${example}`)
      .action((topic: string | undefined, options: BenchOptions, self: Command) =>
        run(
          self,
          async (invocation) =>
            bench(invocation, await planOf(invocation, mode, topic, options), options),
          'write',
        ),
      );
  }
  return noun;
}

async function planOf(
  invocation: Invocation,
  mode: BenchPlan['mode'],
  topic: string | undefined,
  options: BenchOptions,
): Promise<BenchPlan> {
  if (options.size * options.batch > BODY_SIZE_BYTES_MAX) {
    throw usageError(
      `--size times --batch exceeds ${BODY_SIZE_BYTES_MAX} bytes, the limit of a send`,
    );
  }
  const {
    brokerGroup: { brokerGroup },
    environment,
    signal,
  } = invocation;
  const client = invocation.client();
  if (topic !== undefined) await client.topicDescribe(topic, { signal });
  const chosen = await (brokerGroup === undefined
    ? client.directory.groupOf(topic ?? null)
    : client.directory.groupNamed(brokerGroup));
  const name = `mq-raft-bench-${environment.newId().slice(-NAME_SUFFIX_LENGTH).toLowerCase()}`;
  return {
    mode,
    brokerGroup: chosen.group,
    seeds: await clientPortsOf(client, chosen.group),
    topic: topic ?? name,
    isTopicTemporary: topic === undefined,
    consumerGroup: name,
    count: options.count ?? Infinity,
    durationMs: options.duration ?? (options.count === undefined ? DURATION_MS_DEFAULT : Infinity),
    sizeBytes: options.size,
    batchSize: options.batch,
    inFlight: options.inFlight,
    consumerCount: options.consumers ?? 0,
    perSecond: options.rate ?? null,
  };
}

async function bench(
  invocation: Invocation,
  plan: BenchPlan,
  options: BenchOptions,
): Promise<CliExit> {
  const { output, paint, print, signal } = invocation;
  const { brokerGroup, isTopicTemporary, topic } = plan;
  if (output === 'table') print(benchPlanText(plan));
  if (options.dryRun === true) {
    print(output === 'json' ? benchJson(plan, null) : 'dry run: nothing was sent\n');
    return CLI_EXIT.ok;
  }
  if (!isTopicTemporary && plan.mode !== 'consume') {
    const details = (): string =>
      `Every consumer of ${topic} will receive messages of random bytes.\n`;
    const risk = 'it writes to an existing topic';
    await typedConfirmation(invocation, {
      what: 'bench',
      word: topic,
      isAgreed: options.yes === true,
      details,
      risk,
    });
  }
  if (isTopicTemporary) {
    await invocation
      .client()
      .askGroup(brokerGroup, { kind: 'topicPut', topic, queueCount: options.queues });
  }
  try {
    const result = await measure(invocation, plan);
    print(output === 'json' ? benchJson(plan, result) : benchResultText(result, paint));
    if (signal.aborted) return CLI_EXIT.interrupted;
    return (result.delivery?.missingCount ?? 0) > 0 ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
  } finally {
    await cleanUp(invocation, plan);
  }
}

async function measure(invocation: Invocation, plan: BenchPlan): Promise<LoadResult> {
  const { brokerGroup, consumerGroup, isTopicTemporary, mode, topic } = plan;
  const { clock, stderr } = invocation.environment;
  const client = invocation.client();
  const { timeoutMs } = invocation;
  const mq = invocation.environment.openMessaging({ seeds: plan.seeds, timeoutMs, brokerGroup });
  const load = new Load(invocation, mq, plan);
  const progress = new Progress(stderr, clock, () => load.progressText());
  try {
    if (mode === 'produce') return await load.produce();
    await client.askGroup(brokerGroup, {
      kind: 'groupPut',
      group: consumerGroup,
      maxAttempts: ATTEMPTS,
    });
    if (mode === 'end-to-end') {
      await client.resetOffset({
        brokerGroup,
        group: consumerGroup,
        topic,
        queueId: null,
        to: { kind: 'latest' },
        dryRun: false,
      });
      return await load.endToEnd();
    }
    if (isTopicTemporary) await load.produce();
    return await load.consume();
  } catch (error) {
    throw error instanceof MessagingError ? cliErrorOf(error, plan) : error;
  } finally {
    progress.stop();
    await mq.close();
  }
}

function cliErrorOf(
  { isInDoubt, message, reason }: MessagingError,
  { mode, seeds }: BenchPlan,
): CliError {
  const isUnanswered = isInDoubt || reason === 'unavailable';
  return new CliError({
    exit: isUnanswered ? CLI_EXIT.unknown : CLI_EXIT.refused,
    what: `bench ${mode}: ${isUnanswered ? 'outcome unknown, no answer in time' : 'refused by the broker'}`,
    why: message,
    todo: isUnanswered ? `check that this machine reaches ${seeds.join(', ')}` : null,
  });
}

/** A failure here is reported, and does not hide the result or the error of the run. */
async function cleanUp(
  invocation: Invocation,
  { consumerGroup, isTopicTemporary, mode, topic }: BenchPlan,
): Promise<void> {
  const client = invocation.client();
  const leftBehind =
    (command: string) =>
    (error: unknown): void => {
      if (!(error instanceof BrokerError || error instanceof NoNodesKnown)) throw error;
      invocation.note(
        `could not clean up: ${error.message}\nrun: ${invocation.environment.program} ${command}`,
      );
    };
  if (mode !== 'produce')
    await client.groupDelete(consumerGroup).catch(leftBehind(`group delete ${consumerGroup}`));
  if (isTopicTemporary) await client.topicDelete(topic).catch(leftBehind(`topic delete ${topic}`));
}

const HELP = `
The load is real: messages go through the clients' gRPC port, are replicated and
synced, and use disk space until retention removes them. The temporary topic and
consumer group are deleted afterwards, even after Ctrl-C. Other consumer groups
are unaffected.

Examples:`;
