/**
 * `mq-raft consume`: acknowledges each batch after printing it, so that unprinted messages are redelivered. Messages
 * are shared with the group's other consumers.
 */

import { type Command, Option } from 'commander';
import type { ReceivedMessage } from '../../client/messaging/messages.ts';
import type { MessagingClient } from '../../client/messaging/messaging-client.ts';
import { MessagingError } from '../../client/messaging/messaging-error.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { Interrupted } from '../invocation/environment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import {
  type Invocation,
  parseCount,
  parseDurationMs,
  type Run,
} from '../invocation/invocation.ts';
import { plural } from '../output/text.ts';
import { type Waiting, waitingFor } from './backlog-check.ts';
import { messageJson, messageText, type ShownMessage } from './message-output.ts';
import { withMessaging } from './messaging.ts';

const BATCH_SIZE_MAX = 32;
const LONG_POLL_MS = 10_000;
/** After this long without a message, `--until-empty` asks every broker group whether one waits. */
const EMPTY_AFTER_MS = 1_000;
/** How long `--until-empty` waits for pending messages that are not delivered. This is longer than an election. */
const WITHHELD_MS_MAX = 15_000;
const INVISIBLE_DEFAULT_MS = 30_000;
/** In a group that this command creates, a message goes to the dead-letter topic after this many attempts. */
const MAX_ATTEMPTS = 16;

interface ConsumeOptions {
  readonly group: string;
  readonly max?: number;
  readonly tag?: string;
  readonly sql?: string;
  readonly untilEmpty?: true;
  readonly invisible: number;
}

export function addConsumeCommand(program: Command, run: Run): Command {
  return program
    .command('consume')
    .description('receive messages, print and acknowledge them')
    .argument('<topic>', 'an existing topic')
    .requiredOption('--group <group>', 'consumer group; one that does not exist is created')
    .option(
      '--max <n>',
      'stop after this many messages',
      parseCount('--max', 1, Number.MAX_SAFE_INTEGER),
    )
    .option('--tag <expression>', "only these tags: 'paid' or 'paid || refund'")
    .addOption(
      new Option('--sql <filter>', 'only messages whose properties match: "amount > 5"').conflicts(
        'tag',
      ),
    )
    .option('--until-empty', 'stop when no messages are left')
    .addOption(
      new Option(
        '--invisible <duration>',
        'an unacknowledged message is redelivered after this time',
      )
        .argParser(parseDurationMs)
        .default(INVISIBLE_DEFAULT_MS, '30s'),
    )
    .addHelpText('after', HELP)
    .action((topic: string, options: ConsumeOptions, command: Command) =>
      run(command, (invocation) => consume(invocation, topic, options)),
    );
}

async function consume(
  invocation: Invocation,
  topic: string,
  options: ConsumeOptions,
): Promise<CliExit> {
  if (options.tag?.split('||').some((tag) => tag.trim() === ''))
    throw usageError(`--tag '${options.tag}' has an empty part`, "for example 'paid || refund'");
  return withMessaging(invocation, { topic }, async ({ hasTopic, mq }) => {
    // The client's query for a route would create the topic.
    if (!hasTopic) await invocation.client().topicDescribe(topic, { signal: invocation.signal });
    return consumeThrough(mq, invocation, topic, options);
  });
}

async function consumeThrough(
  mq: MessagingClient,
  invocation: Invocation,
  topic: string,
  options: ConsumeOptions,
): Promise<CliExit> {
  const max = options.max ?? Number.POSITIVE_INFINITY;
  const { clock } = invocation.environment;
  let lastAtMs = clock.monotonicMs();
  let count = 0;
  let offsetSum = -1;
  try {
    while (count < max) {
      const silentMs = clock.monotonicMs() - lastAtMs;
      const leftMs = invocation.hasTimeout ? invocation.timeoutMs - silentMs : LONG_POLL_MS;
      if (leftMs <= 0) throw outOfTime(invocation, count, options.max);
      const waitMs = Math.min(options.untilEmpty === true ? EMPTY_AFTER_MS : LONG_POLL_MS, leftMs);
      // Batches start small, because a reader such as `head` may leave after a few lines.
      const batchSize = Math.min(BATCH_SIZE_MAX, max - count, Math.max(1, count));
      const messages = await receive(mq, invocation, { topic, batchSize, waitMs, options });
      if (messages.length === 0 && options.untilEmpty === true) {
        const waiting = await waitingFor(invocation, options.group, topic);
        if (waiting.brokerGroups.length === 0) break;
        if (waiting.offsetSum !== offsetSum) lastAtMs = clock.monotonicMs();
        offsetSum = waiting.offsetSum;
        if (clock.monotonicMs() - lastAtMs >= WITHHELD_MS_MAX) throw withheld(count, waiting);
      }
      if (messages.length === 0) continue;
      await printAndAck(invocation, messages);
      count += messages.length;
      lastAtMs = clock.monotonicMs();
    }
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error;
    invocation.note(summaryText(count, options.group));
    return CLI_EXIT.interrupted;
  }
  invocation.note(summaryText(count, options.group));
  return CLI_EXIT.ok;
}

function withheld(count: number, { brokerGroups }: Waiting): CliError {
  const where = brokerGroups.includes('') ? '' : ` in ${brokerGroups.join(', ')}`;
  return new CliError({
    exit: CLI_EXIT.unknown,
    what: `Not empty: messages wait${where}, but are not delivered`,
    why: `${plural(count, 'message')} received and acknowledged; an earlier message in flight, or a quota, may hold back the rest`,
    todo: 'look at the consumer group with `mq-raft group describe`, and repeat the command',
  });
}

interface Asked {
  readonly topic: string;
  readonly batchSize: number;
  readonly waitMs: number;
  readonly options: ConsumeOptions;
}

async function receive(
  mq: MessagingClient,
  invocation: Invocation,
  asked: Asked,
): Promise<readonly ReceivedMessage[]> {
  const { signal } = invocation;
  const { group, invisible, sql, tag } = asked.options;
  const poll = {
    group,
    topic: asked.topic,
    ...(sql === undefined ? { tag: tag ?? '*' } : { sql }),
    count: asked.batchSize,
    invisibleMs: invisible,
    waitMs: Math.ceil(asked.waitMs),
    signal,
  };
  try {
    return await mq.receive(poll);
  } catch (error) {
    if (!(error instanceof MessagingError) || error.reason !== 'groupNotFound') throw error;
    await invocation.client().groupPut(group, MAX_ATTEMPTS, { signal });
    invocation.note(`consumer group ${group} did not exist and was created`);
    return await mq.receive(poll);
  }
}

const VERDICTS = {
  ok: 'acked',
  expired: 'not acked: it was delivered again meanwhile',
  unanswered: 'not acknowledged: it will be redelivered',
};

/** In a table, the verdict ends the last line of the batch. */
async function printAndAck(
  invocation: Invocation,
  messages: readonly ReceivedMessage[],
): Promise<void> {
  const { note, output, paint, print } = invocation;
  const isTable = output === 'table';
  const { stdout } = invocation.environment;
  const columns = stdout.isTty ? stdout.columns : null;
  const texts = messages.map((message) => {
    const [shown, { body }] = [shownOf(message), message];
    return isTable ? messageText(shown, body, paint, columns) : messageJson(shown, body);
  });
  print(texts.join(isTable ? '\n' : ''));
  const outcomes: (keyof typeof VERDICTS)[] = [];
  try {
    await stdout.drained();
    const ends = await Promise.allSettled(messages.map((message) => message.ack()));
    for (const end of ends) {
      const isExpired = end.status === 'rejected' && end.reason?.reason === 'expired';
      if (end.status === 'rejected' && !isExpired) throw end.reason;
      outcomes.push(isExpired ? 'expired' : 'ok');
    }
  } finally {
    const verdictAt = (at: number) => VERDICTS[outcomes[at] ?? 'unanswered'];
    const isAlone = isTable && messages.length === 1;
    const ackedCount = outcomes.filter((outcome) => outcome === 'ok').length;
    if (isTable)
      print(`  ${paint(`(${isAlone ? verdictAt(0) : `${ackedCount} acked`})`, 'dim')}\n`);
    for (const [at, { id }] of messages.entries())
      if (!isAlone && outcomes[at] !== 'ok') note(`${id} ${verdictAt(at)}`);
  }
}

function shownOf(message: ReceivedMessage): ShownMessage {
  const { id: messageId, properties: userProperties, sentAt, storedAt } = message;
  const times = { bornTimestampMs: sentAt.getTime(), storeTimestampMs: storedAt.getTime() };
  return { ...message, ...times, messageId, userProperties };
}

function outOfTime(invocation: Invocation, count: number, max: number | undefined): CliError {
  const wanted = max === undefined ? '' : ` of ${max}`;
  return new CliError({
    exit: CLI_EXIT.unknown,
    what: `No more messages within ${invocation.timeoutMs} ms`,
    why: `${plural(count, 'message')}${wanted} received and acknowledged`,
    todo: 'give a longer --timeout, or --until-empty to stop at the end',
  });
}

function summaryText(count: number, group: string): string {
  return `${plural(count, 'message')} consumed by consumer group ${group}`;
}

const HELP = `
Runs until Ctrl-C, --max or --until-empty; with --timeout until no message came
for that long (exit code 6). --until-empty exits 0 only if every broker group
has confirmed that nothing waits. A terminal shows long bodies cut; a pipe, or
-o json, gets them whole.

Examples:
  mq-raft consume orders --group demo --max 1
  mq-raft consume orders --group audit --tag 'paid || refund' --until-empty
  mq-raft consume orders --group large --sql "amount > 5 AND currency = 'EUR'"
  mq-raft consume orders --group export --until-empty -o json > orders.jsonl`;
