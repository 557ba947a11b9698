/**
 * `mq-raft archive replay`: stores archived messages in a topic. A file keeps the progress after each batch. An interrupted
 * batch is sent again, and the brokers recognise its messages.
 */

import { join } from 'node:path';
import * as z from 'zod';
import { NoNodesKnown } from '../../client/node-directory.ts';
import { topicIds } from '../../client/removal-calls.ts';
import { deletedSince, type TopicId } from '../../client/with-ids.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { addresseeOf } from '../../protocol/message/addressee.ts';
import { sha256Of } from '../../store/archive/format/seal.ts';
import { type ArchivedMessage, messagesOf } from '../../store/archive/read/messages.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { parsedJson } from '../invocation/dev-record.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { plural } from '../output/text.ts';
import { type KeyOptions, openArchive } from './access.ts';
import { printReplayed } from './replay-output.ts';
import { batchesOf, ReplaySender } from './replay-sender.ts';
import { type RangeOptions, rangeOf } from './time-range.ts';

export interface ReplayOptions extends KeyOptions, RangeOptions {
  readonly into: string;
  readonly again?: true;
  readonly dryRun?: true;
}

const FILE_MODE = 0o600;

const progressForm = z.object({
  runId: z.string(),
  /** The first attempt fixes the range, because a relative time and the end of the archive move. */
  fromMs: z.number(),
  toMs: z.number(),
  /** For each stream, the term and offset of the last message that is sent. */
  ends: z.record(z.string(), z.tuple([z.number(), z.number()])),
  sentCount: z.number(),
  /** Messages that the destination still had. */
  skippedCount: z.number().default(0),
  isDone: z.boolean(),
  /** The ids of the destination. 0.4.0 saved none. */
  intoIds: z
    .array(z.object({ brokerGroup: z.string(), name: z.string(), localId: z.string() }))
    .optional(),
});
type Saved = z.infer<typeof progressForm>;

export async function replay(
  invocation: Invocation,
  url: string,
  topic: string,
  options: ReplayOptions,
): Promise<CliExit> {
  const { environment, note } = invocation;
  const { clock, files, newId, stderr } = environment;
  const { dryRun, into } = options;
  const archive = await openArchive(invocation, url, options);
  const range = await rangeOf(invocation, archive, options);
  const path = await progressPathOf(invocation, url, topic, options);
  const before = options.again || dryRun ? null : await resumable(invocation, path, into);
  const saved: Saved = before ?? {
    runId: newId(),
    fromMs: range.fromMs,
    toMs: range.toMs,
    ends: {},
    sentCount: 0,
    skippedCount: 0,
    isDone: false,
  };
  const save = () => dryRun || files.write(path, `${JSON.stringify(saved)}\n`, FILE_MODE);
  if (before !== null)
    note(
      before.isDone
        ? 'this replay is already complete; --again repeats it'
        : `resuming after ${plural(before.sentCount, 'message')}`,
    );
  if (!dryRun && before === null) await isSameTopic(invocation, into, saved);
  save();
  const sender = new ReplaySender(invocation, { topic, into, runId: saved.runId }, dryRun === true);
  let [mayBeStored, hasCluster] = [before !== null, true];
  const progress = new Progress(stderr, clock, () => `${plural(saved.sentCount, 'message')} ...`);
  try {
    const { fromMs, toMs } = saved;
    const messages = messagesOf(archive, range.extent, topic, { ...range, fromMs, toMs });
    for await (const batch of saved.isDone ? [] : batchesOf(unsentOf(messages, saved))) {
      const sentCount: number | null = hasCluster
        ? await sentOf(invocation, sender.send(batch, mayBeStored), options)
        : null;
      hasCluster = sentCount !== null;
      mayBeStored = false;
      if (!dryRun && !(await isSameTopic(invocation, into, saved))) throw replaced(into);
      for (const { message, stream, term } of batch)
        saved.ends[stream] = [term, message.physicalOffset];
      saved.sentCount += sentCount ?? batch.length;
      saved.skippedCount += batch.length - (sentCount ?? batch.length);
      save();
    }
  } finally {
    progress.stop();
  }
  saved.isDone = true;
  save();
  printReplayed(invocation, { ...saved, topic, into, isDryRun: dryRun === true });
  return range.lacks.size > 0 ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
}

/** @returns null if there is no earlier run, or its messages were deleted with the destination */
async function resumable(
  invocation: Invocation,
  path: string,
  into: string,
): Promise<Saved | null> {
  const saved = savedIn(invocation.environment.files.read(path), path);
  if (saved === null || (await isSameTopic(invocation, into, saved))) return saved;
  invocation.note(`${into} was deleted since the last run; beginning again`);
  return null;
}

/** Whether the destination still is the topic that got the earlier messages. If so, remembers the ids that are new. */
async function isSameTopic({ client, signal }: Invocation, into: string, saved: Saved) {
  // A silent broker group is compared once it answers again.
  const { ids = [] } = await topicIds(client(), into, { signal, onSilentGroup: () => {} });
  const known = saved.intoIds ?? [];
  if (deletedSince(known, ids) !== null) return false;
  const isNew = ({ brokerGroup, localId }: TopicId) =>
    localId !== '' && known.every((each) => each.brokerGroup !== brokerGroup);
  saved.intoIds = [...known, ...ids.filter(isNew)];
  return true;
}

function replaced(into: string): CliError {
  const what = `archive replay: ${into} was deleted meanwhile`;
  return new CliError({
    exit: CLI_EXIT.conflict,
    what,
    why: null,
    todo: 'run it again, to send all messages to the new topic',
  });
}

async function progressPathOf(
  invocation: Invocation,
  url: string,
  topic: string,
  { dryRun, from, into, to }: ReplayOptions,
): Promise<string> {
  const cluster = dryRun
    ? ''
    : (await invocation.client().directory.groupOf(null)).cluster || invocation.where;
  const name = sha256Of(JSON.stringify([url, topic, into, from, to, cluster])).slice(0, 16);
  return join(invocation.environment.configDirectory, 'replays', `${name}.json`);
}

function savedIn(text: string | null, path: string): Saved | null {
  if (text === null) return null;
  const { data } = progressForm.safeParse(parsedJson(text));
  if (data === undefined)
    throw usageError(
      `${path} no longer records the progress of this replay`,
      'begin anew with --again',
    );
  return data;
}

/** Leaves out the copies for one consumer group, since the archive also has their originals. */
async function* unsentOf(
  messages: AsyncIterable<ArchivedMessage>,
  { ends }: Saved,
): AsyncGenerator<ArchivedMessage> {
  for await (const each of messages) {
    const [term = 0, offset = 0] = ends[each.stream] ?? [];
    if (each.term < term || (each.term === term && each.message.physicalOffset <= offset)) continue;
    if (addresseeOf(each.message) === null) yield each;
  }
}

/** A dry run needs no cluster. @returns null if it has none to ask */
async function sentOf(
  { note }: Invocation,
  sending: Promise<number>,
  { dryRun, into }: ReplayOptions,
): Promise<number | null> {
  try {
    return await sending;
  } catch (error) {
    const isSilent =
      error instanceof NoNodesKnown || (error instanceof BrokerError && error.code === 'timeout');
    if (!dryRun || !isSilent) throw error;
    note(`also counting what ${into} still has, because the cluster does not answer`);
    return null;
  }
}
