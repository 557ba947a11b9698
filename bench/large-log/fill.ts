/** Fills the directory of a stopped one-node group up to a number of messages, through its commit log and its state machine. */
import { MIB } from '../../src/base/sizes.ts';
import { advance } from '../../src/base/units.ts';
import { committedEntryOf } from '../../src/replica/committed-entry.ts';
import type { StoredEntry } from '../../src/store/log/commit-log.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import { openDerivedState } from '../../src/store/state/open-derived-state.ts';
import { LogAppender } from '../storage/log-appender.ts';
import {
  ALL_QUEUES,
  MessageWriter,
  QUEUE_COUNT,
  QUEUES_PER_TOPIC,
  type Shape,
  TOPICS,
  topicOf,
} from './messages.ts';

export const NODE = 'n1';
/** The age of the first message: a broker with the default retention of 72 hours deletes nothing for some hours. */
export const SPAN_MS = 68 * 3_600_000;
const WRITE_SIZE_BYTES = MIB;
const PROGRESS_LINE_COUNT = 20;

export interface FillPlan {
  readonly directory: string;
  readonly segmentSizeBytes: number;
  readonly messageCount: number;
  readonly messagesPerEntry: number;
  readonly bodySizeBytes: number;
  readonly shape?: Shape;
}

export async function fill(plan: FillPlan): Promise<void> {
  const { directory, shape = ALL_QUEUES } = plan;
  const appender = await LogAppender.open(directory, NODE, plan.segmentSizeBytes);
  const { disk, log, lastIndex } = appender;
  const options = { directory, disk, durableIndexMax: lastIndex, onEvent: console.error };
  const state = await openDerivedState(options);
  // After an interrupted run, derived state is behind the log.
  while (state.appliedIndex < lastIndex) {
    const from = advance(state.appliedIndex, 1);
    await apply(state, await log.readEntries(from, lastIndex, WRITE_SIZE_BYTES));
  }
  if (lastIndex === 0) {
    const atMs = Date.now() - SPAN_MS;
    appender.found(atMs);
    for (const topic of TOPICS.slice(0, shape.queueCount / QUEUES_PER_TOPIC))
      appender.addTopic(topic, QUEUES_PER_TOPIC, atMs);
    await apply(state, await appender.persist());
  }
  await addMessages(appender, state, plan);
  await state.close();
  await appender.close();
}

/** Store times rise evenly from that of the last message to now. */
async function addMessages(appender: LogAppender, state: DerivedState, plan: FillPlan) {
  const { next: first, newestStoreTimestampMs } = state.tables.messageList;
  const fromMs = Math.max(newestStoreTimestampMs, Date.now() - SPAN_MS);
  const stepMs = (Date.now() - fromMs) / (plan.messageCount - first);
  const queueEnds = Float64Array.from(
    { length: QUEUE_COUNT },
    (_, queue) => state.queueRange(topicOf(queue), queue % QUEUES_PER_TOPIC).next,
  );
  const { shape = ALL_QUEUES } = plan;
  const writer = new MessageWriter(plan.bodySizeBytes, shape);
  const report = progressPrinter(first, plan.messageCount);
  let number = first;
  let writing = appender.persist();
  while (number < plan.messageCount) {
    const writeEnd = appender.end + WRITE_SIZE_BYTES;
    while (number < plan.messageCount && appender.end < writeEnd) {
      const sizeBytes =
        Math.min(plan.messagesPerEntry, plan.messageCount - number) * writer.sizeBytes;
      appender.addData(sizeBytes, (bytes, at, payloadOffset) => {
        for (let usedBytes = 0; usedBytes < sizeBytes; usedBytes += writer.sizeBytes, number++) {
          writer.write(bytes, at + usedBytes, {
            number,
            queueOffset: queueEnds[number % shape.queueCount]!++, // by modulo
            physicalOffset: payloadOffset + usedBytes,
            atMs: Math.floor(fromMs + (number - first) * stepMs),
          });
        }
      });
    }
    const durable = await writing;
    writing = appender.persist();
    await apply(state, durable);
    // The log indexes only what it knows to be committed.
    appender.log.noteCommitIndex(state.appliedIndex);
    report(number);
  }
  await apply(state, await writing);
}

async function apply(state: DerivedState, entries: readonly StoredEntry[]): Promise<void> {
  for (const entry of entries) state.apply(committedEntryOf(entry), true);
  if (state.isBatchFull) state.flush();
  await state.flushed();
}

function progressPrinter(first: number, end: number): (number: number) => void {
  let last = { number: first, usage: process.cpuUsage() };
  return (number) => {
    if (number - last.number < (end - first) / PROGRESS_LINE_COUNT) return;
    const { user, system } = process.cpuUsage(last.usage);
    const microsEach = (user + system) / (number - last.number);
    console.error(`filled ${number} of ${end}: ${microsEach.toFixed(1)} us of CPU for each`);
    last = { number, usage: process.cpuUsage() };
  };
}
