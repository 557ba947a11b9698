/** The records of one proposal, encoded directly into the buffer that is proposed. */
import { Loan } from '../../../../base/loan.ts';
import { PhysicalOffset } from '../../../../base/units.ts';
import {
  MESSAGE_OVERHEAD_BYTES,
  patchPhysicalOffset,
  placeHeldRecord,
  recordFormOf,
  type StoredMessage,
  TOTAL_SIZE_AT,
  writeMessageRecord,
} from '../../../../protocol/message/message-record.ts';
import { type QueuePlace, textsLengthOf } from '../../../../protocol/message-contents.ts';
import {
  type DraftPlace,
  type DraftRun,
  placedSizeOf,
  writePlacedRun,
} from '../../../../protocol/message-draft.ts';
import type { RecordsProposal } from '../../../../replica/replica.ts';
import type { OutgoingMessage } from '../../../common/broker-api.ts';

/** Allowance for the properties that the broker adds. */
const PROPERTIES_ROUGH_SIZE_BYTES = 256;

/** An estimate, good enough to bound queues and to size buffers. */
export function roughSizeOf(message: OutgoingMessage | StoredMessage): number {
  const { body, topic } = message;
  const sizeBytes =
    MESSAGE_OVERHEAD_BYTES + body.length + topic.length + PROPERTIES_ROUGH_SIZE_BYTES;
  if (!('properties' in message)) return sizeBytes + textsLengthOf(message);
  let length = 0;
  for (const [name, value] of message.properties) length += name.length + value.length + 2;
  return sizeBytes + length;
}

export interface EncodedRecord {
  readonly kind: 'message' | 'command';
  readonly bytes: Uint8Array;
  /** The command can make a consumer group need messages again. */
  readonly isRewind?: boolean;
}

/** Invariant: `#messageRecordAt` has the start of each message record, ascending. The bytes are invalid after `end`. */
export class RecordBatch {
  readonly #messageRecordAt: number[] = [];
  readonly #records: Loan;
  #count = 0;
  #isEnded = false;

  /** @param sizeBytes the expected total size; too low an estimate costs a copy */
  constructor(sizeBytes: number) {
    this.#records = new Loan(sizeBytes);
  }

  get count(): number {
    return this.#count;
  }

  get messageCount(): number {
    return this.#messageRecordAt.length;
  }

  /** A copy of a message record, without a place in the log; null after `end`. */
  messageCopy(number: number): Buffer | null {
    const at = this.#messageRecordAt[number];
    if (this.#isEnded || at === undefined) return null;
    const { bytes, view } = this.#records;
    const copy = Buffer.from(bytes.subarray(at, at + view.getUint32(at + TOTAL_SIZE_AT)));
    // A released message still has the place of its held record.
    patchPhysicalOffset(copy, 0, PhysicalOffset(0));
    return copy;
  }

  addMessage(message: StoredMessage): void {
    const form = recordFormOf(message);
    const at = this.#extend('message', form.sizeBytes);
    writeMessageRecord(this.#records.bytes, this.#records.view, at, message, form);
  }

  addRun(run: DraftRun, place: DraftPlace): void {
    const records = this.#records;
    const at = records.extend(placedSizeOf(run, place.storeHost));
    records.length = writePlacedRun(records, at, run, place, this.#messageRecordAt);
    this.#count += run.count;
  }

  /** Adds a copy of a held record, with its place in a queue. */
  addHeld(record: Uint8Array, place: QueuePlace): void {
    const at = this.#records.length;
    this.add({ kind: 'message', bytes: record });
    placeHeldRecord(this.#records.view, at, place);
  }

  add({ kind, bytes }: EncodedRecord): void {
    const at = this.#extend(kind, bytes.length);
    this.#records.bytes.set(bytes, at);
  }

  /** No record may be added afterwards. The bytes are valid until `end`. */
  proposal(): RecordsProposal {
    return { records: this.#records.used, messageRecordAt: this.#messageRecordAt };
  }

  /** Call when the proposal has its outcome. The buffer can then be reused, because the log entry is a copy. */
  end(): void {
    this.#isEnded = true;
    this.#records.end();
  }

  #extend(kind: EncodedRecord['kind'], sizeBytes: number): number {
    const at = this.#records.extend(sizeBytes);
    if (kind === 'message') this.#messageRecordAt.push(at);
    this.#count++;
    return at;
  }
}
