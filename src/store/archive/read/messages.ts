/** The messages of a topic in a range of time, from all broker groups, in the order of their times. */
import { viewOf } from '../../../base/bytes.ts';
import { messageIndexFieldsAt } from '../../../protocol/message/message-index-fields.ts';
import {
  decodeMessageRecord,
  type StoredMessage,
} from '../../../protocol/message/message-record.ts';
import { liteHomeOf } from '../../../protocol/reserved-topics.ts';
import type { Command } from '../../state/features/commands.ts';
import { recordsOf } from '../../state/features/records.ts';
import type { Archive } from '../archive.ts';
import { visitRecords } from '../format/entries.ts';
import { isAfter, type Piece, streamOf } from '../format/records.ts';
import { TERM } from '../format/terms.ts';
import { TIME_SLACK_MS } from '../limits.ts';
import { entriesOf, piecesFrom } from './chain.ts';
import type { Extent } from './moment.ts';

export interface Range {
  readonly fromMs: number;
  /** The end of the range, exclusive. */
  readonly toMs: number;
  /** The run that begins with this piece follows entries that were never archived. */
  readonly onGap: (piece: Piece) => void;
}

export interface ArchivedMessage {
  readonly message: StoredMessage;
  readonly stream: string;
  /** With its physical offset, this orders the messages of a stream. */
  readonly term: number;
  readonly index: number;
  readonly orderKey: number;
  readonly atMs: number;
}

/** A message's store time, corrected if its clock was far off, so that each message is in only one range of time. */
export function timeIn({ fromMs, untilMs }: Piece, storeTimestampMs: number): number {
  return Math.min(Math.max(storeTimestampMs, fromMs - TIME_SLACK_MS), untilMs);
}

/** Yields the messages that were in a queue. A delayed or transactional one has the time of its release. */
export async function* messagesOf(
  archive: Archive,
  { ends }: Extent,
  topic: string,
  range: Range,
): AsyncGenerator<ArchivedMessage> {
  const heads = [];
  for (const last of ends.values()) {
    const former = [];
    for (const other of ends.values()) {
      if (other.groupId !== last.groupId || other.untilMs >= last.untilMs) continue;
      for await (const first of piecesFrom(archive, streamOf(other), 0)) {
        former.push({ first, last: other });
        break;
      }
    }
    const rest = messagesOfStream(archive, streamOf(last), former, topic, range);
    const { value } = await rest.next();
    if (value !== undefined) heads.push({ rest, value });
  }
  while (heads.length > 0) {
    const head = heads.reduce((a, b) => (b.value.atMs < a.value.atMs ? b : a));
    yield head.value;
    const { value } = await head.rest.next();
    if (value === undefined) heads.splice(heads.indexOf(head), 1);
    else head.value = value;
  }
}

/**
 * The messages whose originals are from before the stream's first entry, and which retention has carried into it (ADR-35).
 * They count as a part of that entry. Each was copied before the log start passed it.
 */
async function olderThanStream(
  archive: Archive,
  stream: string,
  topics: readonly string[],
  { fromMs, toMs }: Omit<Range, 'onGap'>,
): Promise<readonly ArchivedMessage[]> {
  const found = new Map<number, ArchivedMessage>();
  let first: Piece | null = null;
  for await (const piece of piecesFrom(archive, stream, 0)) {
    first ??= piece;
    const { end, index, term } = first.from;
    if (index === 0 || fromMs > first.untilMs) break;
    const onCommand = (command: Command): void => {
      if (command.kind !== 'messagesCarry' || !topics.includes(command.topic)) return;
      const { records } = command;
      const bytes = Buffer.from(records.buffer, records.byteOffset, records.length);
      for (const each of recordsOf(records)) {
        if (each.kind !== 'message') continue;
        const { message } = each;
        const atMs = message.storeTimestampMs;
        if (message.physicalOffset >= end || atMs < fromMs || atMs >= toMs) continue;
        const { orderKey } = messageIndexFieldsAt(bytes, viewOf(bytes), each.at);
        found.set(message.physicalOffset, { message, stream, term, index, orderKey, atMs });
      }
    };
    const numbers = await archive.blocksWith(piece, topics.map(TERM.carried));
    for (const entry of await entriesOf(archive, piece, numbers))
      visitRecords(entry, { onCommand });
    if (piece.logStartOffset >= end) break;
  }
  return [...found].sort(([a], [b]) => a - b).map(([, each]) => each);
}

/** @param former the histories that this one was restored from. It begins with entries that they have too. */
async function* messagesOfStream(
  archive: Archive,
  stream: string,
  former: readonly { readonly first: Piece; readonly last: Piece }[],
  topic: string,
  { fromMs, onGap, toMs }: Range,
): AsyncGenerator<ArchivedMessage, undefined> {
  const topics = [topic, liteHomeOf(topic)];
  if (former.length === 0) yield* await olderThanStream(archive, stream, topics, { fromMs, toMs });
  let seen: Piece['to'] | null = null;
  for await (const piece of piecesFrom(archive, stream, fromMs)) {
    if (piece.fromMs >= toMs + TIME_SLACK_MS) break;
    if (piece.isFirst && piece.previous !== null && piece.fromMs < toMs) onGap(piece);
    const found: ArchivedMessage[] = [];
    const numbers = await archive.blocksWith(piece, topics.map(TERM.topic));
    for (const entry of await entriesOf(archive, piece, numbers)) {
      const { index, term } = entry.tip;
      if (seen !== null && !isAfter(entry.tip, seen)) continue;
      visitRecords(entry, {
        onMessage: (fields, payload, at) => {
          const atMs = timeIn(piece, fields.storeTimestampMs);
          if (fields.isHeld || !topics.includes(fields.topic) || atMs < fromMs || atMs >= toMs)
            return;
          const isFormer = former.some(
            ({ first, last }) =>
              index > first.from.index && index <= last.to.index && atMs <= last.untilMs,
          );
          if (isFormer) return;
          const { orderKey } = fields;
          found.push({
            message: decodeMessageRecord(payload, at),
            stream,
            term,
            index,
            orderKey,
            atMs,
          });
        },
      });
    }
    if (seen === null || isAfter(piece.to, seen)) seen = piece.to;
    yield* found;
  }
}
