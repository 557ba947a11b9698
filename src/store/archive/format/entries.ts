/** The entries of a block, their records, and their times. */
import { viewOf } from '../../../base/bytes.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { decodeEntryHeader, storedSizeBytes } from '../../../protocol/log/entry-codec.ts';
import { newerRecordAt, recordPlaceAt } from '../../../protocol/log/records.ts';
import {
  type MessageIndexFields,
  messageIndexFieldsAt,
} from '../../../protocol/message/message-index-fields.ts';
import { ENTRY_HEADER_SIZE_BYTES, type EntryDesc } from '../../../raft/entry.ts';
import type { Tip } from '../../log/commit-log.ts';
import { tipOf } from '../../log/startup/region.ts';
import { COMMANDS, type Command } from '../../state/features/commands.ts';
import { isPassedOn } from '../../state/features/holds/outbound.ts';

export interface Entry {
  readonly desc: EntryDesc;
  readonly bytes: Uint8Array;
  readonly tip: Tip;
}

/** Decodes the entries of a block whose hash was checked. */
export function* entriesIn(block: Uint8Array): Generator<Entry> {
  for (let at = 0; at < block.length;) {
    const decoded = decodeEntryHeader(block, at);
    if (decoded.kind !== 'header')
      throw new CorruptionError(`A block has no entry at ${at}: ${decoded.kind}`);
    const { desc, headerCrc } = decoded.header;
    const bytes = block.subarray(at, at + storedSizeBytes(desc));
    at += bytes.length;
    yield { desc, bytes, tip: tipOf(desc, headerCrc) };
  }
}

export function payloadOf({ bytes, desc }: Entry): Buffer {
  return Buffer.from(
    bytes.buffer,
    bytes.byteOffset + ENTRY_HEADER_SIZE_BYTES,
    desc.payloadSizeBytes,
  );
}

export interface RecordVisitor {
  onMessage?(fields: MessageIndexFields, payload: Buffer, at: number): void;
  onCommand?(command: Command, physicalOffset: number, endOffset: number): void;
}

/** @throws CorruptionError, NewerRecord */
export function visitRecords(entry: Entry, visitor: RecordVisitor): void {
  if (entry.desc.type !== 'data') return;
  const payload = payloadOf(entry);
  const view = viewOf(payload);
  const start = entry.desc.physicalOffset + ENTRY_HEADER_SIZE_BYTES;
  for (let at = 0; at < payload.length;) {
    const { kind, sizeBytes } = recordPlaceAt(view, at);
    if (kind === 'newer') throw newerRecordAt(view, at);
    if (kind === 'message')
      visitor.onMessage?.(messageIndexFieldsAt(payload, view, at), payload, at);
    else
      visitor.onCommand?.(COMMANDS.decode(payload, at, view), start + at, start + at + sizeBytes);
    at += sizeBytes;
  }
}

/** The command's time; 0 if it has none. The time may be older than the entry, as in a copy from the catalogue. */
export function timeOfCommand(command: Command): number {
  if (command.kind === 'admin') return command.line.atMs;
  return ('atMs' in command && command.atMs) || 0;
}

/** Whether another broker group's log depends on the command, or the command on that log. */
export function isLink(command: Command): boolean {
  if (command.kind === 'holdEnd') return isPassedOn(command.outcome);
  return ['holdOutbound', 'inboundAdvance', 'queueSeal', 'queueAdopt'].includes(command.kind);
}
