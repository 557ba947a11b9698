/** Writes the frames that json-header.ts would write for the answers to ordinary sends (plain-send.ts). */
import { type ByteBuilder, copyShort, digitCountOf, writeDigits } from '../../base/byte-builder.ts';
import { viewOf } from '../../base/bytes.ts';
import { PROTOCOL_VERSION } from './codes.ts';
import { HEADER_AT } from './frame.ts';
import { flagOf } from './header-flags.ts';

interface Place {
  readonly queueId: number;
  readonly queueOffset: number;
  readonly physicalOffset: number;
}

export interface PlainReceipt {
  readonly opaque: number;
  /** One for each message. The answer has all their physical offsets, and the rest of the first. */
  readonly places: readonly Place[];
  /** Holds the id of the first message, which needs no escape in JSON. */
  readonly ids: DataView;
  readonly idFrom: number;
  readonly idTo: number;
}

/** How many characters each value has. */
interface Lengths {
  readonly queueId: number;
  readonly queueOffset: number;
  readonly id: number;
  readonly opaque: number;
}

/** A frame with room for values of these lengths. */
interface Template {
  readonly frame: Uint8Array;
  readonly physicalOffsetAt: number;
  readonly queueIdAt: number;
  readonly queueOffsetAt: number;
  readonly idAt: number;
  readonly opaqueAt: number;
}

/** Clients choose the lengths of their ids. At this count the writer forgets all templates. */
const TEMPLATE_COUNT_MAX = 256;
const OFFSET_DIGIT_COUNT = 16;
/** A safe integer has at most 16 digits. */
const DIGIT_COUNT_BITS = 5;
const EACH_BYTE = 0x0101_0101;

export class PlainReceiptWriter {
  readonly #hostDigits: string;
  /** What precedes the offset of each further message. */
  readonly #separator: DataView;
  readonly #region: string;
  readonly #templates = new Map<number, Template>();

  /** @param hostDigits the prefix of every offset message id */
  constructor(hostDigits: string, region: string) {
    this.#hostDigits = hostDigits;
    this.#separator = viewOf(new TextEncoder().encode(`,${hostDigits}`));
    this.#region = region;
  }

  write(target: ByteBuilder, receipt: PlainReceipt): void {
    const { places, opaque, idFrom } = receipt;
    const { physicalOffset, queueId, queueOffset } = places[0]!; // a send has a message
    const lengths = {
      queueId: digitCountOf(queueId),
      queueOffset: digitCountOf(queueOffset),
      id: receipt.idTo - idFrom,
      opaque: digitCountOf(opaque),
    };
    const template = this.#templates.get(keyOf(lengths)) ?? this.#addTemplate({ ...lengths });
    const at = target.length;
    const { bytes, view } = target.append(template.frame);
    writeOffset(view, at + template.physicalOffsetAt, physicalOffset);
    writeDigits(bytes, at + template.queueIdAt, lengths.queueId, queueId);
    writeDigits(bytes, at + template.queueOffsetAt, lengths.queueOffset, queueOffset);
    copyShort(receipt.ids, idFrom, view, at + template.idAt, lengths.id);
    writeDigits(bytes, at + template.opaqueAt, lengths.opaque, opaque);
    if (places.length > 1)
      this.#insert(target, at, at + template.physicalOffsetAt + OFFSET_DIGIT_COUNT, places);
  }

  /** Inserts the offset message ids after the first into the last frame of the target. */
  #insert(target: ByteBuilder, frameAt: number, gapAt: number, places: readonly Place[]): void {
    const separator = this.#separator;
    const eachBytes = separator.byteLength + OFFSET_DIGIT_COUNT;
    const gapBytes = (places.length - 1) * eachBytes;
    const end = target.extend(gapBytes);
    const { bytes, view } = target;
    bytes.copyWithin(gapAt + gapBytes, gapAt, end);
    for (let number = 1, at = gapAt; number < places.length; number++, at += eachBytes) {
      copyShort(separator, 0, view, at, separator.byteLength);
      writeOffset(view, at + separator.byteLength, places[number]!.physicalOffset); // below the length
    }
    writeSizes(view, frameAt, target.length - frameAt);
  }

  #addTemplate(lengths: Lengths): Template {
    const flag = flagOf({ isResponse: true, isOneway: false });
    let text = ' '.repeat(HEADER_AT);
    const gapAfter = (constant: string, length: number): number => {
      text += constant + ' '.repeat(length);
      return text.length - length;
    };
    const extras = `"MSG_REGION":"${this.#region}","TRACE_ON":"true"`;
    const start = `{"code":0,"extFields":{"msgId":"${this.#hostDigits}`;
    const template = {
      physicalOffsetAt: gapAfter(start, OFFSET_DIGIT_COUNT),
      queueIdAt: gapAfter('","queueId":"', lengths.queueId),
      queueOffsetAt: gapAfter('","queueOffset":"', lengths.queueOffset),
      idAt: gapAfter('","transactionId":"', lengths.id),
      opaqueAt: gapAfter(
        `",${extras}},"flag":${flag},"language":"OTHER","opaque":`,
        lengths.opaque,
      ),
      frame: new TextEncoder().encode(
        `${text},"serializeTypeCurrentRPC":"JSON","version":${PROTOCOL_VERSION}}`,
      ),
    };
    const { frame } = template;
    writeSizes(viewOf(frame), 0, frame.length);
    if (this.#templates.size === TEMPLATE_COUNT_MAX) this.#templates.clear();
    this.#templates.set(keyOf(lengths), template);
    return template;
  }
}

function keyOf({ queueId, queueOffset, id, opaque }: Lengths): number {
  const bits = DIGIT_COUNT_BITS;
  return (id << (3 * bits)) | (queueId << (2 * bits)) | (queueOffset << bits) | opaque;
}

/** Those of a frame without a body, and of its header. */
function writeSizes(view: DataView, at: number, sizeBytes: number): void {
  view.setUint32(at, sizeBytes - 4);
  view.setUint32(at + 4, sizeBytes - HEADER_AT);
}

function writeOffset(view: DataView, at: number, offset: number): void {
  writeHex(view, at, Math.floor(offset / 2 ** 32));
  writeHex(view, at + OFFSET_DIGIT_COUNT / 2, offset | 0);
}

/** Writes eight hexadecimal digits in upper case. */
function writeHex(view: DataView, at: number, word: number): void {
  view.setInt32(at, hexDigitsOf(word >>> 16));
  view.setInt32(at + 4, hexDigitsOf(word & 0xffff));
}

/** Spreads 16 bits over four bytes. A value above 9 carries when 6 is added, and then needs the 7 more that lead from `:` to `A`. */
function hexDigitsOf(half: number): number {
  const pairs = (half | (half << 8)) & 0x00ff_00ff;
  const values = (pairs | (pairs << 4)) & 0x0f0f_0f0f;
  const letters = ((values + 6 * EACH_BYTE) >> 4) & EACH_BYTE;
  return values + 0x30 * EACH_BYTE + 7 * letters;
}
