/** `mq-raft message find|trace`: where a message is, and what has happened to it. */

import type { Command } from 'commander';
import { parseSize } from '../../base/quantities.ts';
import { restOfNamedMs } from '../../base/range-end.ts';
import { GIB } from '../../base/sizes.ts';
import type { Located } from '../../client/every-group.ts';
import { readTrace } from '../../client/read-trace.ts';
import type { FoundMessage, MessageFindRequest } from '../../protocol/broker-api.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { parsePastTime } from '../invocation/past-time.ts';
import { requireWholeCluster } from '../invocation/silent-groups.ts';
import { requireConfirmed } from '../invocation/unconfirmed.ts';
import { printable } from '../output/text.ts';
import { foundMessageJson, foundMessageText } from './found-message-output.ts';
import { traceJson, traceText } from './message-trace-output.ts';

const FOUND_DEFAULT = 10;
const TRACED_DEFAULT = 3;
/** FOUND.countMax of the broker. */
const FOUND_MAX = 64;
const SCANNED_BYTES_DEFAULT = GIB;

interface SearchOptions {
  readonly id?: string;
  readonly key?: string;
  readonly time?: string;
  readonly topic?: string;
  readonly limit: number;
}

interface TraceOptions extends SearchOptions {
  readonly from?: string;
  readonly scan?: number;
}

type Query = Omit<MessageFindRequest, 'kind' | 'countMax'>;

const FIND_HELP = `
All topics are searched, those of dead letters too; the newest comes first.

Examples:
  mq-raft message find A-1
  mq-raft message find --key A-1 --time 2h
  mq-raft message find --topic orders --time 2026-11-20T10:03..2026-11-20T10:05`;

const TRACE_HELP = `
The history is read from the log; nothing has to be switched on beforehand.
Without --scan, reading stops once every consumer group is accounted for, or
after 1 GiB.

Examples:
  mq-raft message trace A-1
  mq-raft message trace --key A-1 --topic orders --from 2h --scan 10GiB`;

export function addMessageSearch(message: Command, run: Run): void {
  searching(message.command('find'), FOUND_DEFAULT)
    .description('show messages by id, key or time, and their state in each consumer group')
    .addHelpText('after', FIND_HELP)
    .action((word: string | undefined, options: SearchOptions, command: Command) =>
      run(command, (invocation) => find(invocation, word, options)),
    );
  searching(message.command('trace'), TRACED_DEFAULT)
    .description('show when a message was sent, stored, delivered and acknowledged')
    .option('--from <time>', 'skip the log before this date or age')
    .option('--scan <size>', 'read this much of the log, such as 10GiB', parseScan)
    .addHelpText('after', TRACE_HELP)
    .action((word: string | undefined, options: TraceOptions, command: Command) =>
      run(command, (invocation) => trace(invocation, word, options)),
    );
}

function searching(command: Command, limit: number): Command {
  return command
    .argument('[id-or-key]', 'message id, one of its keys, or its ONCE_KEY')
    .option('--id <id>', 'match the message id only')
    .option('--key <key>', 'match only the keys and the ONCE_KEY')
    .option('--time <range>', 'stored in FROM..TO, or since FROM: dates, or ages such as 2h')
    .option('--topic <topic>', 'look in this topic only')
    .addOption(brokerGroupOption())
    .option('--limit <n>', 'maximum number of results', parseCount('--limit', 1, FOUND_MAX), limit);
}

function parseScan(text: string): number {
  const sizeBytes = parseSize(text);
  if (sizeBytes !== null) return sizeBytes;
  throw usageError(`--scan '${text}' is not a size`, 'for example 500MiB or 10GiB');
}

async function find(
  invocation: Invocation,
  word: string | undefined,
  options: SearchOptions,
): Promise<CliExit> {
  const { output, paint, print } = invocation;
  const found = await search(invocation, queryOf(invocation, word, options), options.limit);
  if (output === 'json') print(found.map(foundMessageJson).join(''));
  else print(found.map((each) => foundMessageText(each, paint)).join('\n'));
  if (found.length === options.limit) noteMore(invocation, options.limit);
  return CLI_EXIT.ok;
}

async function trace(
  invocation: Invocation,
  word: string | undefined,
  options: TraceOptions,
): Promise<CliExit> {
  const { environment, output, paint, print, signal } = invocation;
  const { from, limit, scan } = options;
  const nowMs = environment.clock.wallMs();
  const start = from === undefined ? {} : { fromMs: parsePastTime('--from', from, nowMs) };
  const budget = {
    scannedBytesMax: scan ?? SCANNED_BYTES_DEFAULT,
    stopsWhenExplained: scan === undefined,
  };
  const query = { ...queryOf(invocation, word, options), withRemoved: true };
  const originals = originalsOf(await search(invocation, query, FOUND_MAX));
  for (const [at, { brokerGroup, message }] of originals.slice(0, limit).entries()) {
    const { topic, messageId, bornHost, bornTimestampMs } = message;
    const where = brokerGroup === undefined ? {} : { brokerGroup };
    const request = { topic, messageId, bornHost, bornTimestampMs, ...where, ...start };
    const history = await readTrace(
      (position) => invocation.client().tracePage({ ...request, ...position }, { signal }),
      budget,
    );
    const traced = { message, ...where, ...start, ...history };
    if (output === 'json') print(traceJson(traced));
    else print(`${at === 0 ? '' : '\n'}${traceText(traced, paint)}`);
  }
  if (originals.length > limit) noteMore(invocation, limit);
  return CLI_EXIT.ok;
}

function noteMore({ note }: Invocation, limit: number): void {
  note(`stopped at the newest ${limit}: raise --limit or narrow --time to see others`);
}

/** One record for each message and topic. Retries and dead letters count only if their original was not found. */
function originalsOf(
  newestFirst: readonly Located<FoundMessage>[],
): readonly Located<FoundMessage>[] {
  const birthOf = ({ brokerGroup, message }: Located<FoundMessage>): string =>
    [brokerGroup, message.messageId, message.bornHost, message.bornTimestampMs].join(' ');
  const isCopy = ({ message }: FoundMessage): boolean =>
    message.deadLetterOf !== null || message.topic.startsWith('%RETRY%');
  const births = new Set(newestFirst.filter((found) => !isCopy(found)).map(birthOf));
  const kept = newestFirst.filter((found) => !isCopy(found) || !births.has(birthOf(found)));
  return [
    ...new Map(kept.map((found) => [`${found.message.topic} ${birthOf(found)}`, found])).values(),
  ];
}

function queryOf(
  { environment }: Invocation,
  word: string | undefined,
  { id, key, time, topic = '' }: SearchOptions,
): Query {
  const [wanted = '', ...others] = [word, id, key].flatMap((text) => text?.trim() ?? []);
  if (others.length > 0) {
    throw usageError(
      'There is more than one id or key',
      'give one of the argument, --id and --key',
    );
  }
  const range = time === undefined ? {} : rangeOf(time, environment.clock.wallMs());
  if (wanted === '') {
    if (time !== undefined && topic !== '') return { topic, id: '', ...range };
    throw usageError('Nothing to look for', 'give an id or key, or --time together with --topic');
  }
  if (word !== undefined) return { topic, id: wanted, ...range };
  return { topic, id: wanted, by: id === undefined ? 'key' : 'id', ...range };
}

function rangeOf(text: string, nowMs: number): Pick<Query, 'fromMs' | 'toMs'> {
  const [, from = text, to = ''] = /^(.*?)\.\.(.*)$/.exec(text) ?? [];
  const fromMs = from.trim() === '' ? 0 : parsePastTime('--time', from, nowMs);
  if (to.trim() === '') return { fromMs };
  const toMs = parsePastTime('--time', to, nowMs) + restOfNamedMs(to);
  if (fromMs <= toMs) return { fromMs, toMs };
  throw usageError(`--time '${text}' ends before it begins`, 'give the earlier time first: 2h..1h');
}

/** @throws CliError if every broker group has answered and nothing is found */
async function search(
  invocation: Invocation,
  query: Query,
  countMax: number,
): Promise<readonly Located<FoundMessage>[]> {
  const { client, reading, silentGroups, viewing } = invocation;
  const found = await client().findMessages({ ...query, countMax }, { ...reading, ...viewing });
  if (invocation.sawOneGroup()) await requireWholeCluster(invocation);
  if (found.length > 0 || silentGroups.size > 0) return found;
  requireConfirmed(invocation, 'Cannot tell whether there is such a message');
  const { by = 'id or key', id, topic } = query;
  const exit = CLI_EXIT.notFound;
  if (id === '') {
    const what = `Topic ${topic} has no message from that time`;
    throw new CliError({ exit, what, why: null, todo: 'widen --time; without a zone it is UTC' });
  }
  const hints = [
    ...(topic === '' ? [] : ['leave --topic out to look everywhere']),
    ...(query.fromMs === undefined ? [] : ['widen --time']),
    ...(query.withRemoved === true
      ? []
      : ['`message trace` also finds purged, recalled and rolled back messages']),
  ];
  throw new CliError({
    exit,
    what: `No message has the ${by} ${printable(id)}`,
    why: /\s/.test(id)
      ? 'a space separates two keys: look for one of them'
      : 'it was never stored, is older than the log, or has another key',
    todo: hints.length === 0 ? null : hints.join('\n'),
  });
}
