/**
 * The receipt handle: names one delivery of one message to one group. Opaque ASCII for clients;
 * inside: version, group, topic, queue, offset, delivery id, checksum. The checksum tells a damaged
 * handle from a real one, it does not prove who made it.
 */
import { assert } from '../../base/assert.ts';
import { ByteBuilder } from '../../base/byte-builder.ts';
import { tryReadU64, viewOf } from '../../base/bytes.ts';
import { crc32, crc32OfRange } from '../../base/crc32.ts';
import { textIn } from '../../base/recent-texts.ts';
import { RepeatedText } from '../../base/repeated-text.ts';
import { QueueOffset } from '../../base/units.ts';

export interface ReceiptHandle {
  readonly group: string;
  readonly topic: string;
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly deliveryId: string;
}

const VERSION = 1;
const VERSION_AT = 0; // u8
const QUEUE_ID_AT = 1; // u32
const QUEUE_OFFSET_AT = 5; // u64
const TEXTS_AT = 13; // three times: length u8, UTF-8
const CRC_SIZE_BYTES = 4; // u32 over everything before it
const ENCODED_LENGTH_MAX = 1024;
const TEXT_SIZE_BYTES_MAX = 0xff;
const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
const DIGITS = Int8Array.from({ length: 128 }, (_, at) =>
  ALPHABET.indexOf(String.fromCharCode(at)),
);

const encoded = new ByteBuilder();
const decoded = Buffer.alloc(ENCODED_LENGTH_MAX);
const decodedView = viewOf(decoded);
const groupText = new RepeatedText();
const topicText = new RepeatedText();

export function encodeReceiptHandle(handle: ReceiptHandle): string {
  encoded.clear().u8(VERSION).u32(handle.queueId).u64(handle.queueOffset);
  for (const text of [handle.group, handle.topic, handle.deliveryId]) {
    const lengthAt = encoded.length;
    const sizeBytes = encoded.u8(0).text(text).length - lengthAt - 1;
    assert(sizeBytes <= TEXT_SIZE_BYTES_MAX, 'a name in a handle fits its length');
    encoded.bytes[lengthAt] = sizeBytes;
  }
  encoded.u32(crc32OfRange(encoded.bytes, 0, encoded.length));
  return encoded.bytes.toString('base64url', 0, encoded.length);
}

/** @returns null for anything that `encodeReceiptHandle` did not make. */
export function decodeReceiptHandle(text: string): ReceiptHandle | null {
  if (text.length > ENCODED_LENGTH_MAX) return null;
  const sizeBytes = decodeBase64(text);
  const view = decodedView;
  const crcAt = sizeBytes - CRC_SIZE_BYTES;
  if (crcAt < TEXTS_AT || view.getUint32(crcAt) !== crc32OfRange(decoded, 0, crcAt)) return null;
  const queueOffset = tryReadU64(view, QUEUE_OFFSET_AT);
  if (view.getUint8(VERSION_AT) !== VERSION || queueOffset === null) return null;
  // Three lengths of one byte cannot lead beyond the buffer.
  const topicAt = TEXTS_AT + 1 + view.getUint8(TEXTS_AT);
  const deliveryIdAt = topicAt + 1 + view.getUint8(topicAt);
  if (deliveryIdAt + 1 + view.getUint8(deliveryIdAt) !== crcAt) return null;
  return {
    group: groupText.read(view, TEXTS_AT + 1, topicAt),
    topic: topicText.read(view, topicAt + 1, deliveryIdAt),
    queueId: view.getUint32(QUEUE_ID_AT),
    queueOffset: QueueOffset(queueOffset),
    deliveryId: textIn(decoded, deliveryIdAt + 1, crcAt),
  };
}

/** Node's own decoder skips invalid characters. @returns the size in `decoded`; 0 unless the text is canonical base64url */
function decodeBase64(text: string): number {
  let [bits, bitCount, sizeBytes] = [0, 0, 0];
  for (let at = 0; at < text.length; at++) {
    const digit = DIGITS[text.charCodeAt(at)] ?? -1;
    if (digit < 0) return 0;
    bits = (bits << 6) | digit;
    bitCount += 6;
    if (bitCount < 8) continue;
    bitCount -= 8;
    decoded[sizeBytes++] = bits >> bitCount;
  }
  return bitCount < 6 && (bits & ((1 << bitCount) - 1)) === 0 ? sizeBytes : 0;
}

const ISSUER_MARK = '@';
const ISSUER_DIGITS = 4;

/** The suffix of each delivery id. It names the issuer, and keeps a handle from matching a delivery of another broker group. */
export function issuerSuffixOf(brokerGroup: string): string {
  return ISSUER_MARK + crc32(Buffer.from(brokerGroup)).toString(36).slice(-ISSUER_DIGITS);
}

/** undefined for a handle that has only a mark. */
export function issuerOfReceipt(text: string, brokerGroups: readonly string[]): string | undefined {
  const base = firstIdOf(decodeReceiptHandle(text)?.deliveryId ?? '');
  return brokerGroups.find((each) => base.endsWith(issuerSuffixOf(each)));
}

const OF_ATTEMPT = '#';

/** A handle for clients that cannot keep one: its mark stands for the delivery id. */
export function handleOfAttempt(place: Omit<ReceiptHandle, 'deliveryId'>, attempt: number): string {
  return encodeReceiptHandle({ ...place, deliveryId: `${OF_ATTEMPT}${attempt}` });
}

/** @returns null if the id is not that of a handle from `handleOfAttempt` */
export function attemptOf(deliveryId: string): number | null {
  return deliveryId.startsWith(OF_ATTEMPT) ? Number(deliveryId.slice(OF_ATTEMPT.length)) : null;
}

/** A classic handle has 20 bits for the mark. A lower number names no delivery. */
const MARKED = { min: 2 ** 12, end: 2 ** 20 } as const;

/** Keeps the marks after a failover away from those of the lost entries, whose indexes are used again. */
const MARKS_PER_INCARNATION = 2 ** 16;

/**
 * The third part of a delivery id, which is all that a classic client keeps of it. Two deliveries of one message are chosen
 * at different applied indexes, so their marks differ unless a multiple of 1,044,480 entries lies between them.
 */
export function deliveryMarkAt(appliedIndex: number, incarnation: number): string {
  const count = appliedIndex + incarnation * MARKS_PER_INCARNATION;
  return (MARKED.min + (count % (MARKED.end - MARKED.min))).toString(36);
}

/** @returns the number by which a classic handle names the delivery; null if no classic client has it */
export function markOf(deliveryId: string): number | null {
  const [, , rest = ISSUER_MARK] = deliveryId.split('.');
  return rest.startsWith(ISSUER_MARK) ? null : Number.parseInt(rest, 36);
}

/**
 * The id after a change of the invisible time. It follows from the old one, so that a repeated change
 * whose first answer was lost can recognise its own effect.
 */
export function successorOf(deliveryId: string): string {
  const [base = '', changes = '0'] = deliveryId.split('~');
  return `${base}~${Number(changes) + 1}`;
}

const PROLONGED = '~p';

/** Like {@link successorOf}, for a change after which the consumer may still be working on the message. */
export function prolongedOf(deliveryId: string): string {
  return successorOf(deliveryId) + PROLONGED;
}

/** Whether a change of the invisible time has certainly taken the message from its consumer. */
export function isGivenBack(deliveryId: string): boolean {
  return !isFirstOfDelivery(deliveryId) && !deliveryId.endsWith(PROLONGED);
}

/** The id or key before any change of the invisible time. */
export function firstIdOf(deliveryId: string): string {
  const [base = ''] = deliveryId.split('~');
  return base;
}

/** Tells one delivery from all others. Its id does not, since the messages that a poll gets from one queue share it. */
export function deliveryKeyOf({
  deliveryId,
  queueOffset,
}: Pick<ReceiptHandle, 'deliveryId' | 'queueOffset'>): string {
  return `${queueOffset} ${deliveryId}`;
}

const CRASHES_MARK = '!';

/** The id's second part for a suspect of several crashes. In the id, their number outlives the leader. */
export function withCrashCount(count: string, crashCount: number): string {
  return crashCount < 2 ? count : `${count}${CRASHES_MARK}${crashCount}`;
}

/** How many consumers have vanished with a suspect before this delivery. */
export function crashCountOf(deliveryId: string): number {
  const at = deliveryId.indexOf(CRASHES_MARK);
  return at < 0 ? 1 : Number.parseInt(deliveryId.slice(at + 1), 10);
}

/** A delivery id begins with the term of its leader. */
export function termOf(deliveryId: string): number {
  return Number.parseInt(deliveryId, 36);
}

/** Its second part, which rises within a term. */
export function numberOf(deliveryId: string): number {
  return Number.parseInt(deliveryId.slice(deliveryId.indexOf('.') + 1), 36);
}

/** Whether the delivery's invisible time has never been changed. */
export function isFirstOfDelivery(deliveryId: string): boolean {
  return !deliveryId.includes('~');
}
