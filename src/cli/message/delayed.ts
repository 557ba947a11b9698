/** `mq-raft message delayed|recall`: lists delayed messages, and cancels them. */

import type { Command } from 'commander';
import { BrokerError } from '../../protocol/broker-api.ts';
import { DELAYED_LIST, type DelayedMessage } from '../../protocol/requests/delayed.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { DRY_RUN_OPTION, type DryRunFlag, printDryRun } from '../invocation/dry-run.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { parsePastTime } from '../invocation/past-time.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { jsonLine } from '../output/json.ts';
import { cell, fittingTable, leftColumns, printable, timeText } from '../output/text.ts';

const LISTED_DEFAULT = 20;
const KEY_OPTION = ['--key <key>', 'those with this key, once key or message id'] as const;

interface ListOptions {
  readonly key?: string;
  readonly from?: string;
  readonly limit: number;
}

interface RecallOptions extends DryRunFlag {
  readonly key?: string;
}

export function addDelayedCommands(message: Command, run: Run): void {
  message
    .command('delayed')
    .description('list the delayed messages of a topic, the earliest first')
    .argument('<topic>', 'an existing topic')
    .option(...KEY_OPTION)
    .option('--from <time>', 'those that are due at this time or later')
    .option(
      '--limit <n>',
      'maximum number of results',
      parseCount('--limit', 1, DELAYED_LIST.countMax),
      LISTED_DEFAULT,
    )
    .addHelpText('after', '\nExamples:\n  mq-raft message delayed reminders --key order-7')
    .action((topic: string, options: ListOptions, command: Command) =>
      run(command, (invocation) => list(invocation, topic, options)),
    );
  message
    .command('recall')
    .description('cancel delayed messages before they are due')
    .argument('<topic>', 'their topic')
    .argument('[handle]', 'recall handle, from the receipt of the send')
    .option(...KEY_OPTION)
    .option(...DRY_RUN_OPTION)
    .addHelpText('after', RECALL_HELP)
    .action((topic: string, handle: string | undefined, options: RecallOptions, command: Command) =>
      run(command, (invocation) => recall(invocation, topic, handle, options), 'write'),
    );
}

const RECALL_HELP = `
Examples:
  mq-raft message recall reminders --key order-7
  mq-raft message recall reminders AQB3cmVt...`;

/** A silent broker group ends the command with an error. */
async function ask(
  { client, signal, silentGroups }: Invocation,
  topic: string,
  { key, fromMs = 0, countMax = DELAYED_LIST.countMax }: Asked,
) {
  if (key?.trim() === '') throw usageError('--key is empty', 'give a key or a message id');
  const request = { topic, key: key ?? '', fromMs, countMax, isPassed: false };
  const answer = await client().askCatalogue({ kind: 'delayedList', ...request }, { signal });
  for (const { group, why } of answer.silent)
    silentGroups.set(group, { exit: CLI_EXIT.unknown, why });
  return answer;
}

interface Asked {
  readonly key: string | undefined;
  readonly fromMs?: number;
  readonly countMax?: number;
}

async function list(
  invocation: Invocation,
  topic: string,
  { from, key, limit }: ListOptions,
): Promise<CliExit> {
  const { environment, note, output, paint, print } = invocation;
  const fromMs = from === undefined ? 0 : parsePastTime('--from', from, environment.clock.wallMs());
  const { hasMore, messages } = await ask(invocation, topic, { key, fromMs, countMax: limit });
  if (output === 'json') {
    for (const { dueMs, ...message } of messages) {
      const dueAt = new Date(dueMs).toISOString();
      print(jsonLine({ kind: 'delayedMessage', topic, ...message, dueAt }));
    }
  } else if (messages.length > 0) {
    const rows = messages.map(({ dueMs, keys, messageId, onceKey }) => [
      cell(timeText(dueMs)),
      cell(printable(messageId)),
      cell(printable([...new Set([onceKey ?? [], keys].flat())].join(' '))),
    ]);
    const [columns, width] = [leftColumns('due', 'message', 'keys'), environment.stdout.columns];
    print(`${fittingTable(columns, rows, { dispensable: [] }, width, paint).join('\n')}\n`);
  }
  if (messages.length === 0) noteAbsence(invocation, 'no such message is delayed');
  if (hasMore) note('there are more: raise --limit, or give --from');
  return CLI_EXIT.ok;
}

async function recall(
  invocation: Invocation,
  topic: string,
  handle: string | undefined,
  { dryRun, key }: RecallOptions,
): Promise<CliExit> {
  const isDryRun = dryRun === true;
  if (key !== undefined && handle === undefined) return recallKey(invocation, topic, key, isDryRun);
  if (key !== undefined || handle === undefined)
    throw usageError('Which message?', 'give either its recall handle, or --key');
  await recallOne(invocation, topic, handle, isDryRun);
  return CLI_EXIT.ok;
}

async function recallOne(
  invocation: Invocation,
  topic: string,
  handle: string,
  isDryRun: boolean,
): Promise<void> {
  const { client, output, print, signal } = invocation;
  const messageId = await client().recall(topic, handle, { signal, isDryRun });
  const text = `message ${printable(messageId)} of topic ${topic}`;
  if (isDryRun) printDryRun(invocation, `recall ${text}`);
  else if (output === 'json') print(jsonLine({ kind: 'recalled', topic, messageId }));
  else print(`${text} is recalled and will not be delivered\n`);
}

async function recallKey(
  invocation: Invocation,
  topic: string,
  key: string,
  isDryRun: boolean,
): Promise<CliExit> {
  const { hasMore, messages } = await ask(invocation, topic, { key });
  if (messages.length === 0 && invocation.silentGroups.size === 0) {
    throw new CliError({
      exit: CLI_EXIT.notFound,
      what: `No delayed message of topic ${topic} has the key or id ${printable(key)}`,
      why: 'it was delivered or recalled, or it never existed',
      todo: `${invocation.environment.program} message trace ${printable(key)} --topic ${topic}`,
    });
  }
  const late: DelayedMessage[] = [];
  for (const message of messages) {
    await recallOne(invocation, topic, message.recallHandle, isDryRun).catch((error: unknown) => {
      if (!(error instanceof BrokerError) || error.code !== 'invalidHandle') throw error;
      late.push(message);
    });
  }
  for (const { messageId } of late) invocation.note(`too late for message ${printable(messageId)}`);
  if (hasMore) invocation.note('more messages have this key: run the command again');
  return late.length > 0 || hasMore ? CLI_EXIT.failure : CLI_EXIT.ok;
}
