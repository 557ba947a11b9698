/**
 * Places of the records in an entry's payload, which follow each other without padding. A kind of record that
 * is not known comes from a newer program and stops the replica: to skip it would let replicas diverge
 * (hazard H31).
 */
import { viewOf } from '../../base/bytes.ts';
import { CorruptionError } from '../../base/errors.ts';
import {
  emptyLayout,
  MESSAGE_MAGIC_V1,
  MESSAGE_MAGIC_V2,
  messageLayoutAt,
} from '../message/message-record.ts';
import { NewerRecord } from '../wire/newer-record.ts';
import { FIRST_LEVEL } from '../wire/record-fields.ts';
import {
  COMMAND_MAGIC,
  commandLevelAt,
  commandSizeBytesAt,
  hasCommandHeader,
} from './command-header.ts';

/** Place and kind of a record, before anything in it is decoded. */
export interface RecordPlace {
  /** `newer`: an intact record of a kind that this version does not know. */
  readonly kind: 'message' | 'command' | 'newer';
  readonly at: number;
  readonly sizeBytes: number;
}

/** A message record starts with its size, every other one with its magic. */
const MESSAGE_MAGIC_AT = 4;
const PREFIX_SIZE_BYTES = 8;
/** `MQ`: first half of the magic of every record but a message. */
const OWN_MAGIC = 0x4d51;

const layout = emptyLayout();

/** @throws CorruptionError when the bytes at `at` are no record */
export function recordPlaceAt(view: DataView, at: number): RecordPlace {
  if (view.byteLength - at < PREFIX_SIZE_BYTES) {
    throw new CorruptionError(`Record at ${at}: ${view.byteLength - at} bytes are not a record`);
  }
  // A size of 0x4d514331 (1.3 GB) is beyond every limit, so the two kinds cannot be confused.
  if (view.getUint32(at) === COMMAND_MAGIC) {
    return { kind: 'command', at, sizeBytes: commandSizeBytesAt(view, at) };
  }
  if (isMessageAt(view, at)) {
    return { kind: 'message', at, sizeBytes: messageLayoutAt(view, at, layout).sizeBytes };
  }
  // Every kind that comes later has the header of a command, with a magic of its own.
  if (view.getUint16(at) === OWN_MAGIC && hasCommandHeader(view, at)) {
    return { kind: 'newer', at, sizeBytes: commandSizeBytesAt(view, at) };
  }
  const magic = view.getUint32(at + MESSAGE_MAGIC_AT);
  throw new CorruptionError(`Record at ${at}: unknown kind, magic ${magic.toString(16)}`);
}

/** Whether the record claims to be a message. Its reader checks the rest. */
export function isMessageAt(view: DataView, at: number): boolean {
  if (view.byteLength - at < PREFIX_SIZE_BYTES || view.getUint32(at) === COMMAND_MAGIC)
    return false;
  const magic = view.getUint32(at + MESSAGE_MAGIC_AT);
  return magic === MESSAGE_MAGIC_V1 || magic === MESSAGE_MAGIC_V2;
}

/** What to throw where a record of an unknown kind would have to be understood. */
export function newerRecordAt(view: DataView, at: number): NewerRecord {
  return new NewerRecord(commandLevelAt(view, at), 'a kind of record in the log');
}

/** The highest feature level that the records of a payload take. */
export function levelOfRecords(records: Uint8Array): {
  readonly count: number;
  readonly level: number;
} {
  const view = viewOf(records);
  let level = FIRST_LEVEL;
  let count = 0;
  for (let at = 0; at < records.length; count++) {
    const place = recordPlaceAt(view, at);
    if (place.kind !== 'message') level = Math.max(level, commandLevelAt(view, at));
    at += place.sizeBytes;
  }
  return { count, level };
}
