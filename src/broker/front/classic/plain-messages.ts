/** Finds the messages in the frame of a plain send, and writes their drafts (ADR-15). It refuses nothing. */
import { ByteBuilder } from '../../../base/byte-builder.ts';
import { indexOfByte, KnownText } from '../../../base/byte-scan.ts';
import { crc32OfRange } from '../../../base/crc32.ts';
import { VALUE_END_BYTE } from '../../../protocol/message/message-properties.ts';
import { bodyCrcOf } from '../../../protocol/message/message-record.ts';
import { type DraftParts, draftSizeOf, writeDraft } from '../../../protocol/message-draft.ts';
import { batchedPlaceAt } from '../../../protocol/remoting/batch-body.ts';
import type { PlainSendReader } from '../../../protocol/remoting/plain-send.ts';
import { roomForDraft } from '../../common/drafts.ts';
import { JOINT_CALLS } from '../../common/limits/produce.ts';
import { type PlainProperties, plainPropertiesOfClient } from '../../common/plain-properties.ts';

/** Java and Go clients add this property to each message. It is not stored. */
const WAIT_PROPERTY = new KnownText('WAIT\x01');
/** More than a draft adds to a message's body and properties: its head and the broker's properties, but not the topic. */
const DRAFT_OVERHEAD_BYTES = 192;
const COMMA = 0x2c;
const NO_BODY: Uint8Array = new Uint8Array(0);

/** The columns of a message: where its body lies in the frame, and its properties and id among those of all messages. */
const COLUMN = { bodyAt: 0, bodySizeBytes: 1, from: 2, to: 3, idFrom: 4, idTo: 5 } as const;
const COLUMN_COUNT = 6;
const MESSAGE_COUNT_MAX = Math.ceil(JOINT_CALLS.sizeBytesMax / DRAFT_OVERHEAD_BYTES);

/** What the drafts of a send have in common. */
export interface SharedParts
  extends Pick<DraftParts, 'head' | 'queueId' | 'bornTimestampMs' | 'topic'> {
  /** The properties that follow each message's own. */
  readonly added: ByteBuilder;
}

export interface WrittenDrafts {
  readonly drafts: Uint8Array;
  /** Holds the drafts, from `at` on. */
  readonly block: DataView;
  readonly at: number;
  /** Where the id of the first message lies in the drafts. */
  readonly id: PlainProperties;
}

/**
 * One object serves all frames.
 *
 * Invariant: it describes the frame of the last call of `read`, and only if that call returned true.
 */
export class PlainMessages {
  /** The properties of all messages. */
  #texts = new ByteBuilder();
  readonly #batchTexts = new ByteBuilder();
  readonly #scratch = new ByteBuilder();
  readonly #rows = new Int32Array(MESSAGE_COUNT_MAX * COLUMN_COUNT);
  count = 0;

  get firstIdCrc(): number {
    return crc32OfRange(
      this.#texts.bytes,
      this.#cell(0, COLUMN.idFrom),
      this.#cell(0, COLUMN.idTo),
    );
  }

  /** The ids, joined by commas. */
  get ids(): string {
    const joined = this.#scratch.clear();
    for (let number = 0; number < this.count; number++) {
      const from = this.#cell(number, COLUMN.idFrom);
      joined.copy(this.#texts.view, from, this.#cell(number, COLUMN.idTo) - from).u8(COMMA);
    }
    joined.length--;
    return joined.toString();
  }

  /**
   * Changes the properties of the header.
   * @param view holds the frame, which ends at `to`
   * @returns whether all messages are plain
   */
  read(header: PlainSendReader, view: DataView, to: number): boolean {
    const { bodyAt, isBatch, properties } = header;
    this.count = 0;
    this.#texts = isBatch ? this.#batchTexts.clear() : properties;
    if (!isBatch) return this.#add(bodyAt, to - bodyAt, 0);
    const overheadBytes = DRAFT_OVERHEAD_BYTES + header.topicTo - header.topicFrom;
    // For a batch of one, sending.ts looks into the header for the marks of a delivery. A plain header has none.
    return (
      this.#readBatch(view, bodyAt, to, overheadBytes) &&
      (this.count > 1 || (this.count === 1 && plainIdOf(properties, 0) !== null))
    );
  }

  /** @param frame the view that `read` got */
  write({ buffer: source, byteOffset }: DataView, shared: SharedParts): WrittenDrafts {
    const { head, queueId, bornTimestampMs, topic, added } = shared;
    const properties = { view: this.#texts.view, from: 0, to: 0 };
    const parts = {
      head,
      queueId,
      bornTimestampMs,
      body: NO_BODY,
      bodyCrc: 0,
      topic,
      properties,
      added,
    };
    const sharedBytes = draftSizeOf(parts);
    let sizeBytes = this.count * sharedBytes + this.#texts.length;
    for (let number = 0; number < this.count; number++)
      sizeBytes += this.#cell(number, COLUMN.bodySizeBytes);
    const { buffer, bytes, view, at } = roomForDraft(sizeBytes);
    for (let number = 0, end = at; number < this.count; number++) {
      const bodyAt = byteOffset + this.#cell(number, COLUMN.bodyAt);
      parts.body = new Uint8Array(source, bodyAt, this.#cell(number, COLUMN.bodySizeBytes));
      // The leader of another broker group decodes a batch to mark its sender, and then verifies the checksum.
      if (this.count > 1) parts.bodyCrc = bodyCrcOf(parts.body);
      properties.from = this.#cell(number, COLUMN.from);
      properties.to = this.#cell(number, COLUMN.to);
      end = writeDraft(bytes, view, end, parts);
    }
    // The properties of the first message begin here. A classic client can set no message group.
    const shift = sharedBytes - added.length + this.#cell(0, COLUMN.bodySizeBytes);
    const from = shift + this.#cell(0, COLUMN.idFrom);
    const to = shift + this.#cell(0, COLUMN.idTo);
    const id = { from, to, messageGroup: undefined, isClassic: true };
    return { drafts: new Uint8Array(buffer, at, sizeBytes), block: view, at, id };
  }

  #cell(number: number, column: number): number {
    return this.#rows[number * COLUMN_COUNT + column]!; // below the count
  }

  /** A batch is plain only if it fits in the short form of a call. */
  #readBatch(view: DataView, from: number, to: number, overheadBytes: number): boolean {
    const texts = this.#texts;
    let sizeBytes = to - from;
    for (let at = from; at < to;) {
      const place = batchedPlaceAt(view, at, to);
      sizeBytes += overheadBytes;
      if (place === null || place.flag !== 0 || sizeBytes > JOINT_CALLS.sizeBytesMax) return false;
      const { bodyAt, bodySizeBytes, propertiesAt, end } = place;
      const textAt = texts.length;
      texts.copy(view, propertiesAt, end - propertiesAt);
      if (!this.#add(bodyAt, bodySizeBytes, textAt)) return false;
      at = end;
    }
    return true;
  }

  /** @param from where the message's properties begin; they are the last ones */
  #add(bodyAt: number, bodySizeBytes: number, from: number): boolean {
    if (bodySizeBytes === 0 || bodySizeBytes > JOINT_CALLS.sendSizeBytesMax) return false;
    const id = plainIdOf(this.#texts, from);
    if (id === null) return false;
    const rows = this.#rows;
    const row = this.count++ * COLUMN_COUNT;
    rows[row + COLUMN.bodyAt] = bodyAt;
    rows[row + COLUMN.bodySizeBytes] = bodySizeBytes;
    rows[row + COLUMN.from] = from;
    rows[row + COLUMN.to] = this.#texts.length;
    rows[row + COLUMN.idFrom] = id.from;
    rows[row + COLUMN.idTo] = id.to;
    return true;
  }
}

/** Ends the last value, which some clients leave open, and removes `WAIT`. @returns null unless the rest is plain */
function plainIdOf(properties: ByteBuilder, from: number): PlainProperties | null {
  if (properties.length === from) return null;
  if (properties.bytes[properties.length - 1] !== VALUE_END_BYTE) properties.u8(VALUE_END_BYTE);
  const { bytes, view, length } = properties;
  for (let at = from; at < length;) {
    const next = indexOfByte(view, VALUE_END_BYTE, at, length) + 1;
    if (WAIT_PROPERTY.beginsAt(view, at, next)) {
      if (next < length) bytes.copyWithin(at, next, length);
      properties.length -= next - at;
      break;
    }
    at = next;
  }
  return plainPropertiesOfClient(properties, from);
}
