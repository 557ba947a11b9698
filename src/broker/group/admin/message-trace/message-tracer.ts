/**
 * The history of a message. Every delivery and acknowledgement is a command in the log, so nothing is recorded for
 * traces: a trace reads the log from the message on, one bounded page per request.
 */

import { assert } from '../../../../base/assert.ts';
import { viewOf } from '../../../../base/bytes.ts';
import { advance, LogIndex, PhysicalOffset } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { recordPlaceAt } from '../../../../protocol/log/records.ts';
import { messageIndexFieldsAt } from '../../../../protocol/message/message-index-fields.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { isHeld } from '../../../../protocol/message/message-record.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../../../raft/entry.ts';
import { EntriesGone, type StoredEntry } from '../../../../store/log/commit-log.ts';
import { COMMANDS } from '../../../../store/state/features/commands.ts';
import { CommandEvents, type CopyFacts } from '../../../../store/trace/command-events.ts';
import { eventsOfCopies } from '../../../../store/trace/record-events.ts';
import type {
  AnswerTo,
  MessageTraceRequest,
  TraceCursor,
  TraceEvent,
} from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { isPurged } from '../../core/messages/queues.ts';
import { shownOffsetOf } from '../../core/messages/shown-message.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import { groupsOf } from '../../messaging/query/message-views.ts';
import { copiesOf } from './copies.ts';
import { TRACE_LIMITS as LIMITS } from './limits.ts';

type Page = Omit<AnswerTo<MessageTraceRequest>, 'kind'>;

const PAST_THE_LOG = PhysicalOffset(Number.MAX_SAFE_INTEGER);
const NO_MESSAGE: Page = { events: [], groups: [], isPurged: false, scannedBytes: 0, next: null };

export function traceHandlers(context: GroupContext): Handlers<'messageTrace'> {
  let runningCount = 0;
  return {
    messageTrace: read(async (request) => {
      if (runningCount >= LIMITS.concurrentMax) {
        throw brokerError('tracesBusy', { count: runningCount });
      }
      runningCount++;
      try {
        return { kind: 'messageTraced', ...(await pageOf(context, request)) };
      } catch (error) {
        if (!(error instanceof EntriesGone)) throw error;
        throw brokerError('traceOutrun');
      } finally {
        runningCount--;
      }
    }),
  };
}

async function pageOf(context: GroupContext, request: MessageTraceRequest): Promise<Page> {
  const { state } = context.replica;
  if (state.topic(request.topic) === null) throw topicNotFound(request.topic);
  const copies = await copiesOf(context.replica, request);
  const [first] = copies;
  if (first === undefined) return NO_MESSAGE;
  const known = eventsOfCopies(
    copies.map((copy) => ({ ...copy, queueOffset: shownOffsetOf(state, copy) })),
  );
  const cursor = request.cursor ?? (await startOf(context, first, request.fromMs ?? 0));
  const commands = new CommandEvents(factsOf(context), copies, cursor);
  const { scannedBytes, index } = await scan(context, commands, cursor.index);
  const found = await withoutAcksOfDeaths(context, commands.events, known);
  const events = request.cursor === undefined ? [...known, ...found] : found;
  const queued = copies.findLast((copy) => copy.topic === first.topic && !isHeld(copy));
  const isGone = queued !== undefined && isPurged(state, queued);
  return {
    events: events.toSorted((a, b) => a.physicalOffset - b.physicalOffset),
    groups: queued === undefined || isGone ? [] : await groupsOf(context.clock, state, queued),
    isPurged: isGone,
    scannedBytes,
    next: index === null ? null : { ...commands.cursor, index },
  };
}

function factsOf({ state }: GroupContext): CopyFacts {
  return {
    holdIdOf: ({ topic, physicalOffset }) =>
      state.holds.nameOf(topic, physicalOffset) ?? physicalOffset,
    orderKeyOf: ({ topic, queueId, queueOffset }) =>
      state.queueUnit(topic, queueId, queueOffset)?.orderKey ?? null,
  };
}

/** The entry that stores a dead letter also acknowledges the original. No consumer did that. */
async function withoutAcksOfDeaths(
  { replica: { log } }: GroupContext,
  events: readonly TraceEvent[],
  known: readonly TraceEvent[],
): Promise<readonly TraceEvent[]> {
  let kept = events;
  for (const death of known.filter(({ event }) => event === 'dead')) {
    const entry = await log.readEntryAt(death.physicalOffset);
    if (entry === null) continue;
    const { physicalOffset: start, sizeBytes } = entry.desc;
    kept = kept.filter(({ event, group, physicalOffset }) => {
      const isInEntry = physicalOffset >= start && physicalOffset < start + sizeBytes;
      return !(isInEntry && event === 'acknowledged' && group === death.group);
    });
  }
  return kept;
}

/** The entry of the message, or, by binary search, the one after the last message stored before `fromMs`. */
async function startOf(
  { replica: { log, state } }: GroupContext,
  first: StoredMessage,
  fromMs: number,
): Promise<TraceCursor> {
  const start = (await log.readEntryAt(first.physicalOffset))?.desc.index ?? state.logStart.index;
  // Only messages are indexed by time, so the commands after the newest one are always read.
  const targetMs = Math.min(fromMs, state.storeTimeFrom(PAST_THE_LOG) ?? 0);
  let low = start;
  let high = targetMs > first.storeTimestampMs ? state.appliedIndex : start;
  while (low < high) {
    const middle = LogIndex(Math.floor((low + high) / 2));
    const [entry] = await log.readEntries(middle, middle, 1);
    assert(entry !== undefined, 'a read returns at least one entry');
    if ((state.storeTimeFrom(entry.desc.physicalOffset) ?? 0) >= targetMs) high = middle;
    else low = advance(middle, 1);
  }
  return { index: low, atMs: first.storeTimestampMs, hasGap: low > start, tracks: [] };
}

/** @returns the index to continue at; null at the end of the log */
async function scan(
  { clock, replica: { log, state } }: GroupContext,
  commands: CommandEvents,
  from: LogIndex,
) {
  const last = state.appliedIndex;
  const beganAtMs = clock.monotonicMs();
  let sliceAtMs = beganAtMs;
  let scannedBytes = 0;
  for (let index = LogIndex(Math.max(from, state.logStart.index)); index <= last;) {
    const isFull =
      scannedBytes >= LIMITS.scannedBytesMax || commands.events.length >= LIMITS.eventsMax;
    if (isFull || sliceAtMs - beganAtMs >= LIMITS.pageMsMax) return { scannedBytes, index };
    for (const entry of await log.readEntries(index, last, LIMITS.readSizeBytes)) {
      if (entry.desc.type === 'data') readEntry(entry, commands);
      scannedBytes += entry.bytes.length;
      index = advance(entry.desc.index, 1);
    }
    if (clock.monotonicMs() - sliceAtMs < LIMITS.sliceMsMax) continue;
    await new Promise<void>((resolve) => void clock.setTimer(0, resolve));
    sliceAtMs = clock.monotonicMs();
  }
  return { scannedBytes, index: null };
}

function readEntry({ desc, bytes }: StoredEntry, commands: CommandEvents): void {
  const end = ENTRY_HEADER_SIZE_BYTES + desc.payloadSizeBytes;
  const entry = Buffer.from(bytes.buffer, bytes.byteOffset, end);
  const view = viewOf(entry);
  let hasTime = false;
  for (let at: number = ENTRY_HEADER_SIZE_BYTES; at < end;) {
    const { kind, sizeBytes } = recordPlaceAt(view, at);
    if (kind === 'command')
      commands.add(COMMANDS.decode(entry, at, view), advance(desc.physicalOffset, at));
    if (kind === 'message' && !hasTime) {
      commands.noteTime(messageIndexFieldsAt(entry, view, at).storeTimestampMs);
      hasTime = true;
    }
    at += sizeBytes;
  }
}
