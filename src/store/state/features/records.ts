/** The records of one entry's payload, decoded. */
import { viewOf } from '../../../base/bytes.ts';
import { newerRecordAt, recordPlaceAt } from '../../../protocol/log/records.ts';
import {
  decodeMessageRecord,
  type StoredMessage,
} from '../../../protocol/message/message-record.ts';
import { type Command, decodeCommandRecord } from './commands.ts';

export type LogRecord =
  | {
      readonly kind: 'message';
      /** Place in the payload. */
      readonly at: number;
      readonly sizeBytes: number;
      readonly message: StoredMessage;
    }
  | {
      readonly kind: 'command';
      readonly at: number;
      readonly sizeBytes: number;
      readonly command: Command;
    };

export type MessageInLog = Extract<LogRecord, { readonly kind: 'message' }>;

/** The copies in a `messagesCarry` command; none for any other record. Each has the physical offset of its original. */
export function carriedIn(record: LogRecord): readonly MessageInLog[] {
  if (record.kind !== 'command' || record.command.kind !== 'messagesCarry') return [];
  const { records } = record.command;
  const firstAt = record.at + record.sizeBytes - records.length;
  return [...recordsOf(records)].flatMap((each) =>
    each.kind === 'message' ? { ...each, at: firstAt + each.at } : [],
  );
}

/**
 * @throws CorruptionError at the first byte that belongs to no record
 * @throws NewerRecord at the first record that a newer program wrote
 */
export function* recordsOf(payload: Uint8Array): Generator<LogRecord> {
  const view = viewOf(payload);
  let at = 0;
  while (at < payload.length) {
    const place = recordPlaceAt(view, at);
    if (place.kind === 'newer') throw newerRecordAt(view, at);
    yield place.kind === 'message'
      ? { ...place, kind: 'message', message: decodeMessageRecord(payload, at) }
      : { ...place, kind: 'command', command: decodeCommandRecord(payload, at) };
    at += place.sizeBytes;
  }
}
