/** The records of one proposal, encoded directly into the buffer that is proposed. */
import { viewOf } from '../../../../base/bytes.ts';
import { KIB } from '../../../../base/sizes.ts';
import { Slab } from '../../../../base/slab.ts';
import { makeKeyed } from '../../../../protocol/message/keyed-record.ts';
import {
  MESSAGE_OVERHEAD_BYTES,
  type MessageLayout,
  placeHeldRecord,
  recordFormOf,
  type StoredMessage,
  writeMessageRecord,
} from '../../../../protocol/message/message-record.ts';
import { type QueuePlace, textsLengthOf } from '../../../../protocol/message-contents.ts';
import {
  type DraftPlace,
  placedSizeOf,
  writePlacedDraft,
} from '../../../../protocol/message-draft.ts';
import type { RecordsProposal } from '../../../../replica/replica.ts';
import type { OutgoingMessage } from '../../../common/broker-api.ts';

/** Allowance for the properties that the broker adds. */
const PROPERTIES_ROUGH_SIZE_BYTES = 256;

/** A proposal is dropped when its entry is applied, or when the leadership ends. */
const slab = new Slab(128 * KIB);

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

export interface DraftLayout extends MessageLayout {
  /** The draft was admitted by its once key. */
  isKeyed?: true;
}

export class RecordBatch {
  readonly #messageRecordAt: number[] = [];
  #bytes: Uint8Array;
  #view: DataView;
  #at = 0;
  #count = 0;

  /** @param sizeBytes the expected total size; too low an estimate costs a copy */
  constructor(sizeBytes: number) {
    this.#bytes = slab.take(sizeBytes);
    this.#view = viewOf(this.#bytes);
  }

  get count(): number {
    return this.#count;
  }

  addMessage(message: StoredMessage): void {
    const form = recordFormOf(message);
    this.#reserve(form.sizeBytes);
    writeMessageRecord(this.#bytes, this.#view, this.#at, message, form);
    this.#messageRecordAt.push(this.#at);
    this.#at += form.sizeBytes;
    this.#count++;
  }

  addDraft(drafts: DataView, draft: DraftLayout, place: DraftPlace): void {
    const sizeBytes = placedSizeOf(draft, place.storeHost);
    this.#reserve(sizeBytes);
    writePlacedDraft({ bytes: this.#bytes, view: this.#view }, this.#at, drafts, draft, place);
    this.#messageRecordAt.push(this.#at);
    this.#at += draft.isKeyed ? makeKeyed(this.#bytes, this.#view, this.#at) : sizeBytes;
    this.#count++;
  }

  /** Adds a copy of a held record, with its place in a queue. */
  addHeld(record: Uint8Array, place: QueuePlace): void {
    const at = this.#at;
    this.add({ kind: 'message', bytes: record });
    placeHeldRecord(this.#view, at, place);
  }

  add({ kind, bytes }: EncodedRecord): void {
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#at);
    if (kind === 'message') this.#messageRecordAt.push(this.#at);
    this.#at += bytes.length;
    this.#count++;
  }

  /** No record may be added afterwards. */
  proposal(): RecordsProposal {
    const bytes = this.#bytes;
    const records = this.#at === bytes.length ? bytes : bytes.subarray(0, this.#at);
    return { records, messageRecordAt: this.#messageRecordAt };
  }

  #reserve(sizeBytes: number): void {
    if (this.#bytes.length - this.#at >= sizeBytes) return;
    const larger = slab.take(2 * (this.#at + sizeBytes));
    larger.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = larger;
    this.#view = viewOf(larger);
  }
}
