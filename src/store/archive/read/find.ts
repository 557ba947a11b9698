/** Finds messages by id or key, and follows each until the live log has dropped it. The index says which blocks to read. */
import { PhysicalOffset } from '../../../base/units.ts';
import type { TraceEvent } from '../../../protocol/broker-api.ts';
import { type MessageIndexFields, textAt } from '../../../protocol/message/message-index-fields.ts';
import { MESSAGE_PROPERTY } from '../../../protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  isHeld,
  type StoredMessage,
} from '../../../protocol/message/message-record.ts';
import { topicOfLiteHome } from '../../../protocol/reserved-topics.ts';
import { incarnationOf } from '../../../raft/incarnation.ts';
import type { Command } from '../../state/features/commands.ts';
import { CommandEvents } from '../../trace/command-events.ts';
import { eventsOfCopies, isSameHold } from '../../trace/record-events.ts';
import type { Archive } from '../archive.ts';
import { type Entry, visitRecords } from '../format/entries.ts';
import { isAfter, type Piece } from '../format/records.ts';
import { TERM } from '../format/terms.ts';
import { READS_AT_ONCE_MAX, TIME_SLACK_MS } from '../limits.ts';
import { entriesOf, piecesFrom } from './chain.ts';
import { type Range, timeIn } from './messages.ts';

/** The most records and events of one message. The trace of a message that keeps failing is cut off here. */
const TRACE_LENGTH_MAX = 1_000;

export interface Query extends Range {
  /** A message id or a key. */
  readonly term: string;
  readonly topic: string | null;
  readonly countMax: number;
}

export interface Found {
  readonly message: StoredMessage;
  readonly events: readonly TraceEvent[];
  /** Why no later event can follow; null: one can. `lost`: in a failover. `tooLong`: later events are left out. */
  readonly end: {
    readonly why: 'expired' | 'topicDeleted' | 'lost' | 'tooLong';
    readonly atMs: number;
  } | null;
}

/** @returns the messages found, in log order, and whether more were left out */
export async function findIn(archive: Archive, stream: string, query: Query) {
  const search = new Search(query);
  let batch: Piece[] = [];
  for await (const piece of piecesFrom(archive, stream, query.fromMs)) {
    const isPast = piece.fromMs >= query.toMs + TIME_SLACK_MS || search.hasMore;
    if (isPast && search.traces.every(({ end }) => end !== null) && batch.length === 0) break;
    if (piece.isFirst && piece.previous !== null) query.onGap(piece);
    if (batch.push(piece) < READS_AT_ONCE_MAX) continue;
    await search.read(archive, batch);
    batch = [];
  }
  await search.read(archive, batch);
  return { found: search.traces.map((trace) => trace.found()), hasMore: search.hasMore };
}

class Trace {
  readonly message: StoredMessage;
  readonly copies: StoredMessage[] = [];
  end: Found['end'] = null;
  readonly #commands: CommandEvents;
  readonly #orderKeys = new Map<number, number>();
  /** An entry that stores a dead letter also acknowledges its original. No consumer did that. */
  readonly #deathEntries: (readonly [number, number])[] = [];

  constructor(message: StoredMessage) {
    // A view would keep the whole block.
    this.message = { ...message, body: Uint8Array.from(message.body) };
    const facts = {
      holdIdOf: (copy: StoredMessage) => this.#holdOf(copy).physicalOffset,
      orderKeyOf: ({ physicalOffset }: StoredMessage) =>
        this.#orderKeys.get(physicalOffset) ?? null,
    };
    const cursor = { atMs: message.storeTimestampMs, hasGap: false, tracks: [] };
    this.#commands = new CommandEvents(facts, this.copies, cursor);
  }

  #holdOf(copy: StoredMessage): StoredMessage {
    return this.copies.find((each) => isSameHold(each, copy)) ?? copy;
  }

  /** @returns the terms of the commands about the copy */
  addCopy(copy: StoredMessage, orderKey: number, { desc }: Entry): readonly string[] {
    const { physicalOffset, queueId, queueOffset, topic } = copy;
    this.copies.push({ ...copy, body: new Uint8Array(0) });
    this.#orderKeys.set(physicalOffset, orderKey);
    if (copy.properties.has(MESSAGE_PROPERTY.death))
      this.#deathEntries.push([desc.physicalOffset, desc.physicalOffset + desc.sizeBytes]);
    const own = isHeld(copy)
      ? TERM.hold(this.#holdOf(copy).physicalOffset)
      : TERM.place(topic, queueId, queueOffset);
    return [own, TERM.wholeTopic(topic), TERM.logStart];
  }

  addCommand(command: Command, physicalOffset: number, piece: Piece): void {
    if (this.end !== null) return;
    this.#commands.noteTime(piece.fromMs);
    this.#commands.add(command, PhysicalOffset(physicalOffset));
    const { atMs } = this.#commands.cursor;
    const last = this.copies.at(-1) ?? this.message;
    if (command.kind === 'advanceLogStart' && command.physicalOffset > last.physicalOffset)
      this.end = { why: 'expired', atMs };
    else if (command.kind === 'topicDelete' && command.topic === last.topic)
      this.end = { why: 'topicDeleted', atMs };
    else if (this.copies.length + this.#commands.events.length > TRACE_LENGTH_MAX)
      this.end = { why: 'tooLong', atMs };
  }

  found(): Found {
    const ofCommands = this.#commands.events.filter(
      ({ event, physicalOffset }) =>
        event !== 'acknowledged' ||
        !this.#deathEntries.some(([from, to]) => physicalOffset >= from && physicalOffset < to),
    );
    const events = [...eventsOfCopies(this.copies), ...ofCommands].sort(
      (a, b) => a.physicalOffset - b.physicalOffset,
    );
    return { message: this.message, events, end: this.end };
  }
}

class Search {
  readonly traces: Trace[] = [];
  hasMore = false;
  readonly #query: Query;
  readonly #terms: Set<string>;
  #seen: Piece['to'] | null = null;

  constructor(query: Query) {
    this.#query = query;
    this.#terms = new Set([query.term]);
  }

  async read(archive: Archive, pieces: readonly Piece[]): Promise<void> {
    let termCount = 0;
    let hits = new Map<Piece, readonly number[]>();
    for (const [at, piece] of pieces.entries()) {
      const seen = this.#seen;
      const isForked = seen !== null && incarnationOf(piece.to.term) > incarnationOf(seen.term);
      if (isForked) for (const entry of await entriesOf(archive, piece)) this.#take(piece, entry);
      for (let next = 0; !isForked;) {
        if (termCount !== this.#terms.size) {
          termCount = this.#terms.size;
          const look = async (each: Piece) =>
            [each, await archive.blocksWith(each, this.#terms)] as const;
          hits = new Map(await Promise.all(pieces.slice(at).map(look)));
        }
        const number = hits.get(piece)?.find((each) => each >= next);
        if (number === undefined) break;
        for (const entry of await entriesOf(archive, piece, [number])) this.#take(piece, entry);
        next = number + 1;
      }
      if (this.#seen === null || isAfter(piece.to, this.#seen)) this.#seen = piece.to;
    }
  }

  #take(piece: Piece, entry: Entry): void {
    const seen = this.#seen;
    if (seen !== null && !isAfter(entry.tip, seen)) return;
    for (const trace of this.traces) {
      // The log after a failover writes over this place.
      if (trace.message.physicalOffset >= entry.desc.physicalOffset)
        trace.end ??= { why: 'lost', atMs: piece.untilMs };
    }
    visitRecords(entry, {
      onMessage: (fields, payload, at) => this.#takeMessage(piece, entry, fields, payload, at),
      onCommand: (command, physicalOffset) => {
        for (const trace of this.traces) trace.addCommand(command, physicalOffset, piece);
      },
    });
  }

  #takeMessage(
    piece: Piece,
    entry: Entry,
    fields: MessageIndexFields,
    payload: Buffer,
    at: number,
  ): void {
    const { countMax, fromMs, term, toMs, topic } = this.#query;
    const id = textAt(payload, fields.id);
    if (id !== term && !textAt(payload, fields.keys).split(' ').includes(term)) return;
    const message = decodeMessageRecord(payload, at);
    // The same message can be sent twice. Only a hold, a retry or a dead letter is a further record of one.
    const isNew = (trace: Trace) =>
      !isHeld(message) &&
      trace.copies.some(
        (copy) => !isHeld(copy) && copy.topic === message.topic && originOf(copy) === copy.topic,
      );
    let trace = this.traces.findLast(
      (each) => each.end === null && isSameMessage(each.message, message) && !isNew(each),
    );
    if (trace === undefined) {
      const atMs = timeIn(piece, message.storeTimestampMs);
      const isOfTopic =
        topic === null || topic === originOf(message) || topic === topicOfLiteHome(message.topic);
      if (atMs < fromMs || atMs >= toMs || !isOfTopic) return;
      this.hasMore ||= this.traces.length === countMax;
      if (this.hasMore) return;
      trace = new Trace(message);
      this.traces.push(trace);
    }
    for (const each of trace.addCopy(message, fields.orderKey, entry)) this.#terms.add(each);
  }
}

function originOf({ properties, topic }: StoredMessage): string {
  return (
    properties.get(MESSAGE_PROPERTY.deadLetterOriginTopic) ??
    properties.get(MESSAGE_PROPERTY.retryTopic) ??
    topic
  );
}

function isSameMessage(a: StoredMessage, b: StoredMessage): boolean {
  const idOf = ({ properties }: StoredMessage) => properties.get(MESSAGE_PROPERTY.uniqueKey);
  return (
    idOf(a) === idOf(b) &&
    a.bornHost === b.bornHost &&
    a.bornTimestampMs === b.bornTimestampMs &&
    originOf(a) === originOf(b)
  );
}
