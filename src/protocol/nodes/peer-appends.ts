/**
 * The bodies of the two messages that travel for each entry, without protobufjs. The bytes follow
 * proto/mqraft/peer.proto; a test compares both codecs.
 *
 * The reader knows only the fields that the writer writes, in that order. It leaves every other body to peer-messages.ts.
 */
import { LogIndex, Term } from '../../base/units.ts';
import type { Message } from '../../raft/messages.ts';
import { type ByteReader, type ByteWriter, SIZED, VARINT } from '../wire/protobuf-bytes.ts';

export type AppendMessage = Extract<Message, { kind: 'appendRequest' | 'appendAccepted' }>;

const BODY_TAG = { appendRequest: 14 * 8 + SIZED, appendAccepted: 15 * 8 + SIZED } as const;
const TERM_TAG = 1 * 8 + VARINT;
/** The index of an entry id, and the match index of an answer. */
const INDEX_TAG = 2 * 8 + VARINT;
const PREV_TAG = 2 * 8 + SIZED;
const COMMIT_INDEX_TAG = 3 * 8 + VARINT;

export function isAppendMessage(message: Message): message is AppendMessage {
  return message.kind === 'appendRequest' || message.kind === 'appendAccepted';
}

export function writeAppendBody(writer: ByteWriter, message: AppendMessage): void {
  const isRequest = message.kind === 'appendRequest';
  writer.varint(isRequest ? BODY_TAG.appendRequest : BODY_TAG.appendAccepted);
  const start = writer.beginMessage();
  writeNumber(writer, TERM_TAG, message.term);
  if (isRequest) {
    writer.varint(PREV_TAG);
    const prevStart = writer.beginMessage();
    writeNumber(writer, TERM_TAG, message.prev.term);
    writeNumber(writer, INDEX_TAG, message.prev.index);
    writer.endMessage(prevStart);
    writeNumber(writer, COMMIT_INDEX_TAG, message.commitIndex);
  } else writeNumber(writer, INDEX_TAG, message.matchIndex);
  writer.endMessage(start);
}

/**
 * @returns null for any other body; a request has no entries yet
 * @throws CorruptionError for a number above 2^53
 */
export function readAppendBody(reader: ByteReader, end: number): AppendMessage | null {
  const isRequest = reader.takeTag(BODY_TAG.appendRequest, end);
  if (!isRequest && !reader.takeTag(BODY_TAG.appendAccepted, end)) return null;
  if (reader.varint() + reader.at !== end) return null;
  const term = Term(readNumber(reader, TERM_TAG, end));
  if (!isRequest) {
    const matchIndex = LogIndex(readNumber(reader, INDEX_TAG, end));
    return reader.at === end ? { kind: 'appendAccepted', term, matchIndex } : null;
  }
  if (!reader.takeTag(PREV_TAG, end)) return null;
  const prevEnd = reader.varint() + reader.at;
  const prev = {
    term: Term(readNumber(reader, TERM_TAG, prevEnd)),
    index: LogIndex(readNumber(reader, INDEX_TAG, prevEnd)),
  };
  if (reader.at !== prevEnd) return null;
  const commitIndex = LogIndex(readNumber(reader, COMMIT_INDEX_TAG, end));
  if (reader.at !== end) return null;
  return { kind: 'appendRequest', term, prev, entries: [], memberships: [], commitIndex };
}

function writeNumber(writer: ByteWriter, tag: number, value: number): void {
  writer.varint(tag);
  writer.varint(value);
}

/** Protobuf may leave out a field that is 0. */
function readNumber(reader: ByteReader, tag: number, end: number): number {
  return reader.takeTag(tag, end) ? reader.varint() : 0;
}
