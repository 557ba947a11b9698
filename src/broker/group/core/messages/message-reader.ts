/** Reads the message that an entry of a consume queue points to. */

import { assert } from '../../../../base/assert.ts';
import { u32At, u64At, viewOf } from '../../../../base/bytes.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import {
  decodeMessageRecord,
  PHYSICAL_OFFSET_AT,
  type StoredMessage,
  SYS_FLAG,
  SYS_FLAG_AT,
  TOTAL_SIZE_AT,
} from '../../../../protocol/message/message-record.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { type CommitLog, EntriesGone } from '../../../../store/log/commit-log.ts';
import type { DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { localPhysicalOf } from './shown-message.ts';
import { warmOffset } from './warm-reads.ts';

const SIZE_FIELD_END = TOTAL_SIZE_AT + 4;

/** The state says where retention has copied a queued message. */
export interface RecordSource {
  readonly log: Pick<CommitLog, 'readRecord'>;
  readonly state: Pick<DerivedState, 'copyOf'>;
}

type Place = Pick<QueueUnit, 'physicalOffset' | 'sizeBytes'>;

/** @returns null if retention has removed the message meanwhile */
export async function readMessage(
  source: RecordSource,
  unit: QueueUnit,
): Promise<StoredMessage | null> {
  const bytes = await readQueued(source, unit);
  return bytes === null ? null : messageOf(bytes, unit);
}

/** One message or null for each unit, read together. */
export async function readMessages(
  source: RecordSource,
  units: readonly QueueUnit[],
): Promise<readonly (StoredMessage | null)[]> {
  const records = await readRecordsUnlessGone(source, units);
  return records.map((bytes, at) => (bytes === null ? null : messageOf(bytes, units[at]!))); // one for each
}

export function messageOf(bytes: Uint8Array, unit: QueueUnit): StoredMessage {
  const message = decodeMessageRecord(bytes);
  assert(message.physicalOffset === unit.physicalOffset, 'the record knows its place', () => ({
    unit,
    found: message.physicalOffset,
  }));
  return message;
}

/** Whether the record can go to a consumer as it is: it is for all consumer groups, and its body is not compressed. */
export function isPlainRecord(record: Uint8Array, unit: QueueUnit): boolean {
  assert(u64At(record, PHYSICAL_OFFSET_AT) === unit.physicalOffset, 'the record knows its place');
  return (u32At(record, SYS_FLAG_AT) & (SYS_FLAG.addressed | SYS_FLAG.bodyCompressed)) === 0;
}

/**
 * Reads a message of which only the physical offset is known.
 * @throws CorruptionError if no intact message is there
 */
export async function readMessageAt(
  log: Pick<CommitLog, 'readRecord'>,
  physicalOffset: PhysicalOffset,
): Promise<StoredMessage | null> {
  const bytes = await readRecordAt(log, physicalOffset);
  return bytes === null ? null : decodeMessageRecord(bytes);
}

/** Like `readMessageAt`, also for a queued message that retention has carried forward. */
export async function readCarriedAt(
  { log, state }: RecordSource,
  physicalOffset: PhysicalOffset,
): Promise<StoredMessage | null> {
  const bytes = await whereverItLies(state, physicalOffset, (at) => readRecordAt(log, at));
  return bytes === null ? null : decodeMessageRecord(bytes);
}

export async function readRecordAt(
  log: Pick<CommitLog, 'readRecord'>,
  physicalOffset: PhysicalOffset,
): Promise<Uint8Array | null> {
  const sizePlace = { physicalOffset, sizeBytes: SIZE_FIELD_END };
  const size = await readRecordUnlessGone(log, sizePlace);
  if (size === null) return null;
  const sizeBytes = viewOf(size).getUint32(TOTAL_SIZE_AT);
  return readRecordUnlessGone(log, { physicalOffset, sizeBytes });
}

/** The message at an offset that a client named; null if there is none, or retention has removed it. */
export async function findMessageAt(
  { log, state }: Pick<Replica, 'log' | 'state'>,
  shown: PhysicalOffset,
): Promise<StoredMessage | null> {
  const physicalOffset = localPhysicalOf(state, shown);
  if (physicalOffset === null) return null;
  const copyOffset = state.copyOf(physicalOffset);
  if (copyOffset !== null) return readMessageAt(log, copyOffset);
  if (physicalOffset < state.logStart.offset) {
    const carriedTo = carriedHoldAt(state, physicalOffset);
    if (carriedTo !== null) return readMessageAt(log, carriedTo);
  }
  // The list proves that a record begins here. The bytes alone could be a body that imitates one.
  await warmOffset(state, physicalOffset);
  const { messageList } = state.tables;
  const number = messageList.numberAt(physicalOffset);
  const isListed =
    number < messageList.next && messageList.physicalOffset(number) === physicalOffset;
  return isListed ? readMessageAt(log, physicalOffset) : null;
}

/** Retention copies a held message forward, and its producer knows only the first offset. */
function carriedHoldAt({ holds }: Replica['state'], holdId: PhysicalOffset): PhysicalOffset | null {
  for (const kind of [HOLD_KIND.transaction, HOLD_KIND.parked, HOLD_KIND.delivery]) {
    for (const topic of holds.topicsDue(kind, Number.MAX_SAFE_INTEGER)) {
      const hold = holds.get(topic, holdId);
      if (hold?.holdKind === kind) return hold.physicalOffset;
    }
  }
  return null;
}

function readQueued({ log, state }: RecordSource, place: Place): Promise<Uint8Array | null> {
  return whereverItLies(state, place.physicalOffset, (physicalOffset) =>
    readRecordUnlessGone(log, { physicalOffset, sizeBytes: place.sizeBytes }),
  );
}

/**
 * Retention may carry the message forward during the read, so read again at its new place. Treating it as gone would
 * skip it.
 */
async function whereverItLies(
  state: RecordSource['state'],
  name: PhysicalOffset,
  read: (at: PhysicalOffset) => Promise<Uint8Array | null>,
): Promise<Uint8Array | null> {
  const placedAt = () => state.copyOf(name) ?? name;
  for (let physicalOffset = placedAt(); ; physicalOffset = placedAt()) {
    const bytes = await read(physicalOffset);
    if (bytes !== null || physicalOffset === placedAt()) return bytes;
  }
}

async function readRecordUnlessGone(
  log: Pick<CommitLog, 'readRecord'>,
  { physicalOffset, sizeBytes }: Place,
): Promise<Uint8Array | null> {
  try {
    return await log.readRecord(physicalOffset, sizeBytes);
  } catch (error) {
    if (!(error instanceof EntriesGone)) throw error;
    return null;
  }
}

/** One record or null for each unit. Adjacent records share an entry, so one read serves them all. */
export async function readRecordsUnlessGone(
  source: RecordSource,
  units: readonly Place[],
): Promise<readonly (Uint8Array | null)[]> {
  const runs: { readonly physicalOffset: PhysicalOffset; sizeBytes: number }[] = [];
  const runNumbers = new Array<number>(units.length);
  // A poll takes the messages of its queues in turn, which is not their order in the log. All indexes are in range.
  const inLogOrder = units
    .map((_, at) => at)
    .sort((a, b) => (units[a]!.physicalOffset < units[b]!.physicalOffset ? -1 : 1));
  for (const at of inLogOrder) {
    const { physicalOffset, sizeBytes } = units[at]!;
    const run = runs.at(-1);
    if (run !== undefined && run.physicalOffset + run.sizeBytes === physicalOffset)
      run.sizeBytes += sizeBytes;
    else runs.push({ physicalOffset, sizeBytes });
    runNumbers[at] = runs.length - 1;
  }
  const read = await Promise.all(runs.map((run) => readRecordUnlessGone(source.log, run)));
  const records = units.map(({ physicalOffset, sizeBytes }, at) => {
    const bytes = read[runNumbers[at]!] ?? null;
    const from = physicalOffset - runs[runNumbers[at]!]!.physicalOffset;
    return bytes === null || bytes.length === sizeBytes
      ? bytes
      : bytes.subarray(from, from + sizeBytes);
  });
  if (!read.includes(null)) return records;
  return Promise.all(units.map((unit, at) => records[at] ?? readQueued(source, unit)));
}

/**
 * A request that still has a broker group's number was not routed. In this log, its offset could name a message that
 * the caller may not read.
 */
export function requireOwnLog({
  groupNumber,
}: {
  readonly groupNumber?: number | undefined;
}): void {
  if (groupNumber === undefined) return;
  throw new BrokerError(
    'badRequest',
    'A request cannot name a broker group both by name and by number.',
  );
}
