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

interface Message {
  readonly body: Uint8Array;
  /** Where its properties and its id lie among those of all messages. */
  readonly from: number;
  readonly to: number;
  readonly id: PlainProperties;
}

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

/** One object serves all frames. It describes the last one, if `read` accepted that. */
export class PlainMessages {
  /** The properties of all messages. */
  #texts = new ByteBuilder();
  readonly #batchTexts = new ByteBuilder();
  readonly #scratch = new ByteBuilder();
  #messages: Message[] = [];

  get count(): number {
    return this.#messages.length;
  }

  get firstIdCrc(): number {
    const { id } = this.#messages[0]!; // it was accepted
    return crc32OfRange(this.#texts.bytes, id.from, id.to);
  }

  /** The ids, joined by commas. */
  get ids(): string {
    const joined = this.#scratch.clear();
    for (const { id } of this.#messages)
      joined.copy(this.#texts.view, id.from, id.to - id.from).u8(COMMA);
    joined.length--;
    return joined.toString();
  }

  /**
   * Changes the properties of the header.
   * @param body that of the frame, which `view` holds
   * @returns whether all messages are plain
   */
  read(header: PlainSendReader, view: DataView, body: Uint8Array): boolean {
    const { bodyAt, isBatch, properties } = header;
    this.#messages = [];
    this.#texts = isBatch ? this.#batchTexts.clear() : properties;
    if (!isBatch) return this.#add(body, 0);
    const overheadBytes = DRAFT_OVERHEAD_BYTES + header.topicTo - header.topicFrom;
    // For a batch of one, sending.ts looks into the header for the marks of a delivery. A plain header has none.
    return (
      this.#readBatch(view, bodyAt, bodyAt + body.length, overheadBytes) &&
      (this.count > 1 || (this.count === 1 && plainIdOf(properties, 0) !== null))
    );
  }

  write(shared: SharedParts): WrittenDrafts {
    const messages = this.#messages;
    const first = messages[0]!; // it was accepted
    // The leader of another broker group decodes a batch to mark its sender, and then verifies the checksum.
    const needsCrc = messages.length > 1;
    const parts = messages.map((message) => this.#partsOf(message, shared, needsCrc));
    let sizeBytes = 0;
    for (const each of parts) sizeBytes += draftSizeOf(each);
    const { buffer, bytes, view, at } = roomForDraft(sizeBytes);
    let end = at;
    for (const each of parts) end = writeDraft(bytes, view, end, each);
    // The properties end where their draft ends.
    const shift = draftSizeOf(parts[0]!) - shared.added.length - first.to; // one for each message
    const { from, to, messageGroup, isClassic } = first.id;
    const id = { from: from + shift, to: to + shift, messageGroup, isClassic };
    this.#messages = [];
    return { drafts: new Uint8Array(buffer, at, sizeBytes), block: view, at, id };
  }

  #partsOf({ body, from, to }: Message, shared: SharedParts, needsCrc: boolean): DraftParts {
    const { head, queueId, bornTimestampMs, topic, added } = shared;
    const bodyCrc = needsCrc ? bodyCrcOf(body) : 0;
    const properties = { view: this.#texts.view, from, to };
    return { head, queueId, bornTimestampMs, body, bodyCrc, topic, properties, added };
  }

  /** A batch is plain only if it fits in the short form of a call. */
  #readBatch(view: DataView, from: number, to: number, overheadBytes: number): boolean {
    const texts = this.#texts;
    let sizeBytes = to - from;
    for (let at = from; at < to; ) {
      const place = batchedPlaceAt(view, at, to);
      sizeBytes += overheadBytes;
      if (place === null || place.flag !== 0 || sizeBytes > JOINT_CALLS.sizeBytesMax) return false;
      const { bodyAt, bodySizeBytes, propertiesAt, end } = place;
      const textAt = texts.length;
      texts.copy(view, propertiesAt, end - propertiesAt);
      const body = new Uint8Array(view.buffer, view.byteOffset + bodyAt, bodySizeBytes);
      if (!this.#add(body, textAt)) return false;
      at = end;
    }
    return true;
  }

  /** @param from where the message's properties begin; they are the last ones */
  #add(body: Uint8Array, from: number): boolean {
    if (body.length === 0 || body.length > JOINT_CALLS.sendSizeBytesMax) return false;
    const id = plainIdOf(this.#texts, from);
    if (id !== null) this.#messages.push({ body, from, to: this.#texts.length, id });
    return id !== null;
  }
}

/** Ends the last value, which some clients leave open, and removes `WAIT`. @returns null unless the rest is plain */
function plainIdOf(properties: ByteBuilder, from: number): PlainProperties | null {
  if (properties.length === from) return null;
  if (properties.bytes[properties.length - 1] !== VALUE_END_BYTE) properties.u8(VALUE_END_BYTE);
  const { bytes, view, length } = properties;
  for (let at = from; at < length; ) {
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
