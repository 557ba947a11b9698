/** `mq-raft message peek|tail`. Reading a message does not consume it. */

import type { Command } from 'commander';
import { QueueOffset } from '../../base/units.ts';
import type { Located, OnSilentGroup } from '../../client/every-group.ts';
import { delay } from '../../io/pause.ts';
import type { DeliveredMessage, ResetTarget, TopicDescription } from '../../protocol/broker-api.ts';
import { offsetBefore } from '../../protocol/fork-offsets.ts';
import { brokerGroupOption } from '../change/change-options.ts';
import { usageError } from '../invocation/cli-error.ts';
import { Interrupted } from '../invocation/environment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { type Place, parsePlace, targetOf } from '../invocation/past-time.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { requireConfirmed } from '../invocation/unconfirmed.ts';
import { expandedBody } from './body.ts';
import { addDelayedCommands } from './delayed.ts';
import { messageJson, messageText } from './message-output.ts';
import { addMessageSearch } from './message-search.ts';

/** FOUND.countMax of the broker, which also limits a page of a queue. */
const PAGE_MAX = 64;
const PEEKED_DEFAULT = 10;
const PEEKED_MAX = 1_000_000;
const QUEUE_ID_MAX = 1_023;
const TAIL_PERIOD_MS = 500;

interface PeekOptions {
  readonly from?: Place;
  readonly queue?: number;
  readonly limit: number;
}

interface TailOptions {
  readonly max?: number;
}

export function addMessageCommand(program: Command, run: Run): Command {
  const message = program
    .command('message')
    .description('inspect messages without consuming them; recall delayed ones');
  addMessageSearch(message, run);
  message
    .command('peek')
    .description('print messages of a topic')
    .addOption(brokerGroupOption())
    .argument('<topic>', 'an existing topic')
    .option(
      '--from <place>',
      "latest (the default), earliest, a time, '2h ago', or an offset of --queue",
      parsePlace('--from'),
    )
    .option('--queue <n>', 'only this queue', parseCount('--queue', 0, QUEUE_ID_MAX))
    .option(
      '--limit <n>',
      'maximum number of results',
      parseCount('--limit', 1, PEEKED_MAX),
      PEEKED_DEFAULT,
    )
    .addHelpText('after', PEEK_HELP)
    .action((topic: string, options: PeekOptions, command: Command) =>
      run(command, (invocation) => peek(invocation, topic, options)),
    );
  message
    .command('tail')
    .description('print the latest messages of a topic, then follow new ones until Ctrl-C')
    .addOption(brokerGroupOption())
    .argument('<topic>', 'an existing topic')
    .option(
      '--max <n>',
      'stop after this many messages',
      parseCount('--max', 1, Number.MAX_SAFE_INTEGER),
    )
    .addHelpText('after', '\nExamples:\n  mq-raft message tail orders')
    .action((topic: string, options: TailOptions, command: Command) =>
      run(command, (invocation) => tail(invocation, topic, options)),
    );
  addDelayedCommands(message, run);
  return message;
}

const PEEK_HELP = `
With -o json each line can be sent again: see \`mq-raft send --each json\`.

Examples:
  mq-raft message peek orders
  mq-raft message peek orders --from 2026-11-20T10:03:00Z --limit 100
  mq-raft message peek orders --queue 2 --from 1500`;

type Queue = Located<TopicDescription['queues'][number]>;

/** A fixed queue is read in each broker group that has messages of it. */
function partsOf(queue: Queue): readonly Queue[] {
  if (queue.fixed === undefined || queue.brokerGroup === undefined) return [queue];
  return queue.fixed.holders.map((brokerGroup) => ({ ...queue, brokerGroup }));
}

/** The fields that address a request to one queue. */
function placeOf({ brokerGroup, queueId }: Located<{ readonly queueId: number }>) {
  return { queueId, ...(brokerGroup !== undefined && { brokerGroup }) };
}

interface Cursor {
  /** Absent if the cluster has only one broker group. */
  readonly brokerGroup?: string;
  readonly queueId: number;
  next: number;
}

async function peek(
  invocation: Invocation,
  topic: string,
  { from: place = { kind: 'latest' }, limit, queue }: PeekOptions,
): Promise<CliExit> {
  const from = targetOf(place, Math.floor(invocation.environment.clock.wallMs()));
  if (from.kind === 'offset' && queue === undefined) {
    throw usageError(`--from ${from.offset} is an offset and needs a queue`, 'give --queue too');
  }
  const { queues } = await invocation
    .client()
    .topicDescribe(topic, { ...invocation.reading, ...invocation.viewing });
  const wanted = queues.filter(({ queueId }) => queue === undefined || queueId === queue);
  if (wanted.length === 0 && invocation.silentGroups.size === 0) {
    throw usageError(
      `Topic ${topic} has no queue ${queue}`,
      `its queues are 0 to ${queues.length - 1}`,
    );
  }
  const cursors = await Promise.all(
    wanted.flatMap(partsOf).map(async (each) => {
      const next = await startOf(invocation, topic, each, from, limit);
      return { ...placeOf(each), next };
    }),
  );
  if (from.kind === 'latest') {
    const all = await Promise.all(cursors.map((cursor) => restOf(invocation, topic, cursor)));
    for (const message of byTime(all.flat()).slice(-limit)) show(invocation, message);
    if (all.flat().length === 0) noteNone(invocation, `topic ${topic} is empty`);
    return CLI_EXIT.ok;
  }
  let count = 0;
  for await (const message of inOrder(invocation, topic, cursors)) {
    show(invocation, message);
    await invocation.environment.stdout.drained();
    if (++count >= limit) break;
  }
  if (count === 0) noteNone(invocation, 'no message at or after that position');
  return CLI_EXIT.ok;
}

function noteNone(invocation: Invocation, text: string): void {
  requireConfirmed(invocation, 'Cannot tell whether there is such a message');
  noteAbsence(invocation, text);
}

async function startOf(
  invocation: Invocation,
  topic: string,
  queue: Queue,
  from: ResetTarget,
  limit: number,
): Promise<number> {
  const { minOffset, nextOffset } = queue;
  if (from.kind === 'earliest') return minOffset;
  if (from.kind === 'latest') {
    const back = (queueOffset: QueueOffset, backCount: number) =>
      invocation
        .client()
        .browse(
          { topic, ...placeOf(queue), queueOffset, backCount, countMax: 0 },
          invocation.reading,
        );
    return Math.max(minOffset, await offsetBefore(nextOffset, Math.min(limit, LATEST_MAX), back));
  }
  if (from.kind === 'offset') return from.offset;
  return invocation
    .client()
    .offsetAtTime({ topic, ...placeOf(queue), atMs: from.atMs }, invocation.reading);
}

/** A limit per queue, because `latest` keeps the messages of all queues in memory to sort them. */
const LATEST_MAX = 1_000;

async function restOf(
  invocation: Invocation,
  topic: string,
  cursor: Cursor,
): Promise<readonly DeliveredMessage[]> {
  const found: DeliveredMessage[] = [];
  for (;;) {
    const page = await nextPage(invocation, topic, cursor);
    if (page.length === 0 || found.length >= LATEST_MAX) return found;
    found.push(...page);
  }
}

async function nextPage(
  invocation: Invocation,
  topic: string,
  cursor: Cursor,
): Promise<readonly DeliveredMessage[]> {
  const { reading } = invocation;
  const place = { topic, ...placeOf(cursor), queueOffset: QueueOffset(cursor.next) };
  const page = await invocation.client().browse({ ...place, countMax: PAGE_MAX }, reading);
  cursor.next = page.next;
  return page.messages;
}

/** Merges the queues by store time, with one page of each queue in memory. */
async function* inOrder(
  invocation: Invocation,
  topic: string,
  cursors: readonly Cursor[],
): AsyncGenerator<DeliveredMessage, void> {
  const pages = await Promise.all(
    cursors.map(async (cursor) => ({
      cursor,
      messages: [...(await nextPage(invocation, topic, cursor))],
    })),
  );
  for (;;) {
    let first: (typeof pages)[number] | null = null;
    for (const page of pages) {
      const storedMs = page.messages[0]?.storeTimestampMs ?? Number.POSITIVE_INFINITY;
      const firstMs = first?.messages[0]?.storeTimestampMs ?? Number.POSITIVE_INFINITY;
      if (storedMs < firstMs) first = page;
    }
    const message = first?.messages.shift();
    if (first === null || message === undefined) return;
    yield message;
    if (first.messages.length === 0) {
      first.messages.push(...(await nextPage(invocation, topic, first.cursor)));
    }
  }
}

async function tail(invocation: Invocation, topic: string, { max }: TailOptions): Promise<CliExit> {
  const { environment, signal } = invocation;
  const cursors = new Map<string, Cursor>();
  const onSilentGroup: OnSilentGroup = (brokerGroup, error) => {
    if (!invocation.silentGroups.has(brokerGroup))
      invocation.note(`broker group ${brokerGroup} does not answer`);
    invocation.viewing.onSilentGroup?.(brokerGroup, error);
  };
  const viewing = { ...invocation.viewing, onSilentGroup };
  let count = 0;
  try {
    for (let isFirst = true; ; isFirst = false) {
      const { queues } = await invocation.client().topicDescribe(topic, viewing);
      const found: DeliveredMessage[] = [];
      for (const queue of queues.flatMap(partsOf)) {
        const { nextOffset } = queue;
        const place = placeOf(queue);
        const name = `${place.brokerGroup}/${place.queueId}`;
        const start = await startOf(
          invocation,
          topic,
          queue,
          { kind: isFirst ? 'latest' : 'earliest' },
          PEEKED_DEFAULT,
        );
        const cursor = cursors.get(name) ?? { ...place, next: start };
        cursors.set(name, cursor);
        while (cursor.next < nextOffset) {
          const page = await nextPage(invocation, topic, cursor);
          // A node without a leader may lack the rest.
          if (page.length === 0) break;
          found.push(...page);
        }
      }
      for (const message of byTime(found).slice(isFirst ? -PEEKED_DEFAULT : 0)) {
        show(invocation, message);
        if (++count === max) return CLI_EXIT.ok;
      }
      await environment.stdout.drained();
      await delay(environment.clock, TAIL_PERIOD_MS, signal);
    }
  } catch (error) {
    if (!(error instanceof Interrupted)) throw error;
    return CLI_EXIT.interrupted;
  }
}

function byTime(messages: readonly DeliveredMessage[]): readonly DeliveredMessage[] {
  return messages.toSorted((a, b) => a.storeTimestampMs - b.storeTimestampMs);
}

function show({ environment, output, paint, print }: Invocation, message: DeliveredMessage): void {
  const body = expandedBody(message);
  const { stdout } = environment;
  const columns = stdout.isTty ? stdout.columns : null;
  if (output === 'json') print(messageJson(message, body));
  else print(`${messageText(message, body, paint, columns)}\n`);
}
