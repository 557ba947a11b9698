/**
 * Reads the frame of an ordinary send without making objects or strings, and writes the answer to it.
 *
 * The reader accepts a subset of what frame.ts and requests.ts accept, with the same meaning: a JSON header without white
 * space, whose values are ASCII texts or whole numbers, for one uncompressed message outside a transaction. It refuses nothing:
 * every other frame takes the general path.
 */
import { isBinaryAt } from '../../base/binary-string.ts';
import type { ByteBuilder } from '../../base/byte-builder.ts';
import { viewOf } from '../../base/bytes.ts';
import { PROTOCOL_VERSION, REQUEST_CODE } from './codes.ts';
import { HEADER_AT } from './frame.ts';
import { flagOf } from './header-flags.ts';
import { FRAME_LIMITS } from './limits.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const SLASH = 0x2f;
const ZERO = 0x30;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const LETTER_A = 0x61;
const LETTER_U = 0x75;
const OPEN = 0x7b;
const CLOSE = 0x7d;
const BLANK = 0x20;
const TILDE = 0x7e;
const UNICODE_ESCAPE_LENGTH = 6;

const INT_MAX = 2 ** 31 - 1;
/** Every number with so many digits is below 2^53. */
const DIGITS_MAX = 15;
const HEADER_SIZE_BYTES_MAX = 8_192;
const ONEWAY = flagOf({ isResponse: false, isOneway: true });
const NOT_PLAIN = -1;

/** The long names of the fields, in the order of the letters `a` to `m` that stand for them in the second form. */
const FIELD_NAMES = [
  ...['producerGroup', 'topic', 'defaultTopic', 'defaultTopicQueueNums', 'queueId', 'sysFlag'],
  ...['bornTimestamp', 'flag', 'properties', 'reconsumeTimes', 'unitMode', 'maxReconsumeTimes'],
  'batch',
];
const GROUP = FIELD_NAMES.indexOf('producerGroup');
const TOPIC = FIELD_NAMES.indexOf('topic');
const QUEUE_ID = FIELD_NAMES.indexOf('queueId');
const SYS_FLAG = FIELD_NAMES.indexOf('sysFlag');
const BORN_TIMESTAMP = FIELD_NAMES.indexOf('bornTimestamp');
const USER_FLAG = FIELD_NAMES.indexOf('flag');
const PROPERTIES = FIELD_NAMES.indexOf('properties');
const RECONSUME_TIMES = FIELD_NAMES.indexOf('reconsumeTimes');
const RETRIES_MAX = FIELD_NAMES.indexOf('maxReconsumeTimes');
const IS_BATCH = FIELD_NAMES.indexOf('batch');

const CODE_PREFIX = '{"code":';

/** One object reads all frames. Its members describe the last frame that it accepted. */
export class PlainSendReader {
  opaque = 0;
  isOneway = false;
  /** Negative: any. */
  queueId = 0;
  bornTimestampMs = 0;
  bodyAt = 0;
  /** The values of the fields, without quotes. A field that is absent ends at 0. */
  readonly #from = new Int32Array(FIELD_NAMES.length);
  readonly #to = new Int32Array(FIELD_NAMES.length);
  #hasEscape = false;

  get groupFrom(): number {
    return this.#from[GROUP]!; // indices of fields are within these arrays
  }

  get groupTo(): number {
    return this.#to[GROUP]!;
  }

  get topicFrom(): number {
    return this.#from[TOPIC]!;
  }

  get topicTo(): number {
    return this.#to[TOPIC]!;
  }

  /** @param frame whole, with its size in front @returns whether it is an ordinary send */
  read(frame: Buffer): boolean {
    // The first byte of the word is 0 for JSON.
    const headerSizeBytes = frame.readUInt32BE(HEADER_AT - 4);
    const end = HEADER_AT + headerSizeBytes;
    if (headerSizeBytes > HEADER_SIZE_BYTES_MAX || end > frame.length) return false;
    const codeAt = HEADER_AT + CODE_PREFIX.length;
    if (!isBinaryAt(frame, HEADER_AT, codeAt, CODE_PREFIX)) return false;
    const codeEnd = numberEnd(frame, codeAt, end);
    const code = integerAt(frame, codeAt, codeEnd);
    if (code !== REQUEST_CODE.sendMessageV2 && code !== REQUEST_CODE.sendMessage) return false;
    this.bodyAt = end;
    const hasLetters = code === REQUEST_CODE.sendMessageV2;
    return this.#readMembers(frame, codeEnd, hasLetters) && this.#readValues(frame);
  }

  /** Appends the properties without their JSON escapes. */
  writeProperties(frame: Buffer, target: ByteBuilder): void {
    const [from, to] = [this.#from[PROPERTIES]!, this.#to[PROPERTIES]!];
    let next = target.extend(to - from);
    const { bytes } = target;
    for (let at = from; at < to; at++) {
      let byte = frame[at]!; // within the header
      if (byte === BACKSLASH) {
        const isUnicode = frame[at + 1] === LETTER_U;
        byte = isUnicode ? asciiEscapedAt(frame, at) : frame[at + 1]!;
        at += isUnicode ? UNICODE_ESCAPE_LENGTH - 1 : 1;
      }
      bytes[next++] = byte;
    }
    target.length = next;
  }

  #readMembers(frame: Buffer, from: number, hasLetters: boolean): boolean {
    const end = this.bodyAt;
    let hasFields = false;
    let flag = 0;
    this.opaque = 0;
    let at = from;
    while (at > 0 && at < end && frame[at] === COMMA) {
      const nameAt = at + 2;
      const valueAt = this.#valueAfterName(frame, at + 1);
      if (valueAt === NOT_PLAIN) return false;
      const nameEnd = valueAt - 2;
      if (!hasFields && isBinaryAt(frame, nameAt, nameEnd, 'extFields')) {
        hasFields = true;
        at = this.#readFields(frame, valueAt, hasLetters);
      } else if (frame[valueAt] === QUOTE) {
        if (!isTextMember(frame, nameAt, nameEnd)) return false;
        at = this.#textEnd(frame, valueAt);
      } else {
        at = numberEnd(frame, valueAt, end);
        const value = integerAt(frame, valueAt, at);
        if (!(value >= 0 && value <= INT_MAX)) return false;
        if (isBinaryAt(frame, nameAt, nameEnd, 'opaque')) this.opaque = value;
        else if (isBinaryAt(frame, nameAt, nameEnd, 'flag')) flag = value;
        else if (!isBinaryAt(frame, nameAt, nameEnd, 'version')) return false;
      }
    }
    this.isOneway = flag === ONEWAY;
    return hasFields && at === end - 1 && frame[at] === CLOSE && (flag === 0 || this.isOneway);
  }

  /** @returns one past the object */
  #readFields(frame: Buffer, from: number, hasLetters: boolean): number {
    if (frame[from] !== OPEN) return NOT_PLAIN;
    for (let field = 0; field < FIELD_NAMES.length; field++) this.#to[field] = 0;
    for (let at = from, count = 0; count < FRAME_LIMITS.fieldCountMax; count++) {
      const valueAt = this.#valueAfterName(frame, at + 1);
      if (valueAt === NOT_PLAIN) return NOT_PLAIN;
      const field = fieldNamed(frame, at + 2, valueAt - 2, hasLetters);
      const quotes = frame[valueAt] === QUOTE ? 1 : 0;
      at = quotes === 1 ? this.#textEnd(frame, valueAt) : numberEnd(frame, valueAt, this.bodyAt);
      if (at === NOT_PLAIN) return NOT_PLAIN;
      if (field >= 0) {
        if (quotes === 1 && this.#hasEscape && field !== PROPERTIES) return NOT_PLAIN;
        this.#from[field] = valueAt + quotes;
        this.#to[field] = at - quotes;
      }
      if (frame[at] !== COMMA) return frame[at] === CLOSE ? at + 1 : NOT_PLAIN;
    }
    return NOT_PLAIN;
  }

  #readValues(frame: Buffer): boolean {
    this.queueId = this.#integer(frame, QUEUE_ID, Number.NaN);
    this.bornTimestampMs = this.#integer(frame, BORN_TIMESTAMP, Number.NaN);
    return (
      this.groupTo > 0 &&
      this.topicTo > 0 &&
      this.#to[PROPERTIES]! > 0 &&
      Math.abs(this.queueId) <= INT_MAX &&
      this.bornTimestampMs >= 0 &&
      this.#integer(frame, SYS_FLAG, Number.NaN) === 0 &&
      this.#integer(frame, USER_FLAG, 0) === 0 &&
      !Number.isNaN(this.#integer(frame, RECONSUME_TIMES, 0)) &&
      !Number.isNaN(this.#integer(frame, RETRIES_MAX, 0)) &&
      !isBinaryAt(frame, this.#from[IS_BATCH]!, this.#to[IS_BATCH]!, 'true')
    );
  }

  #integer(frame: Buffer, field: number, ifAbsent: number): number {
    const to = this.#to[field]!;
    return to === 0 ? ifAbsent : integerAt(frame, this.#from[field]!, to);
  }

  #valueAfterName(frame: Buffer, from: number): number {
    const at = frame[from] === QUOTE ? this.#textEnd(frame, from) : NOT_PLAIN;
    return at === NOT_PLAIN || this.#hasEscape || frame[at] !== COLON ? NOT_PLAIN : at + 1;
  }

  /** @param from the opening quote @returns one past the closing quote */
  #textEnd(frame: Buffer, from: number): number {
    const end = this.bodyAt;
    this.#hasEscape = false;
    for (let at = from + 1; at < end; at++) {
      const byte = frame[at]!; // below the end
      if (byte === QUOTE) return at + 1;
      if (byte < BLANK || byte > TILDE) return NOT_PLAIN;
      if (byte !== BACKSLASH) continue;
      this.#hasEscape = true;
      const escaped = frame[at + 1];
      if (escaped === QUOTE || escaped === BACKSLASH || escaped === SLASH) at++;
      else if (escaped === LETTER_U && asciiEscapedAt(frame, at) >= 0)
        at += UNICODE_ESCAPE_LENGTH - 1;
      else return NOT_PLAIN;
    }
    return NOT_PLAIN;
  }
}

function isTextMember(frame: Buffer, from: number, to: number): boolean {
  return (
    isBinaryAt(frame, from, to, 'language') ||
    isBinaryAt(frame, from, to, 'serializeTypeCurrentRPC') ||
    isBinaryAt(frame, from, to, 'remark')
  );
}

/** Negative for a field that a send does not read. */
function fieldNamed(frame: Buffer, from: number, to: number, hasLetters: boolean): number {
  if (!hasLetters) return FIELD_NAMES.findIndex((name) => isBinaryAt(frame, from, to, name));
  const field = frame[from]! - LETTER_A; // within the header
  return to - from === 1 && field < FIELD_NAMES.length ? field : -1;
}

/** @returns one past a whole number that JSON allows and `String` writes the same way */
function numberEnd(frame: Buffer, from: number, end: number): number {
  const first = frame[from] === MINUS ? from + 1 : from;
  let at = first;
  while (at < end && isDigit(frame[at]!)) at++; // below the end
  const hasLeadingZero = frame[first] === ZERO && at > from + 1;
  return at === first || at - first > DIGITS_MAX || hasLeadingZero ? NOT_PLAIN : at;
}

/** NaN unless the bytes are a whole number other than `-0`. */
function integerAt(frame: Buffer, from: number, to: number): number {
  const first = frame[from] === MINUS ? from + 1 : from;
  if (to <= first || to - first > DIGITS_MAX) return Number.NaN;
  let value = 0;
  for (let at = first; at < to; at++) {
    const byte = frame[at]!; // below the end
    if (!isDigit(byte)) return Number.NaN;
    value = value * 10 + byte - ZERO;
  }
  if (first === from) return value;
  return value === 0 ? Number.NaN : -value;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}

/** The character of `\u0000` to `\u007f`; negative for any other escape. */
function asciiEscapedAt(frame: Buffer, at: number): number {
  const high = (frame[at + 4] ?? 0) - ZERO;
  const low = frame[at + 5] ?? 0;
  if (frame[at + 2] !== ZERO || frame[at + 3] !== ZERO || high < 0 || high > 7) return NOT_PLAIN;
  if (isDigit(low)) return 16 * high + low - ZERO;
  const letter = (low | BLANK) - LETTER_A;
  return letter >= 0 && letter < 6 ? 16 * high + 10 + letter : NOT_PLAIN;
}

export interface PlainReceipt {
  readonly opaque: number;
  readonly queueId: number;
  readonly queueOffset: number;
  readonly physicalOffset: number;
  /** Holds the id of the message, which needs no escape in JSON. */
  readonly ids: DataView;
  readonly idFrom: number;
  readonly idTo: number;
}

const HEX_DIGITS = Buffer.from('0123456789ABCDEF');
const BEFORE_QUEUE_ID = partOf('","queueId":"');
const BEFORE_QUEUE_OFFSET = partOf('","queueOffset":"');
const BEFORE_ID = partOf('","transactionId":"');
const AFTER_OPAQUE = partOf(`,"serializeTypeCurrentRPC":"JSON","version":${PROTOCOL_VERSION}}`);

/** Writes the frames that json-header.ts would write for the answers to sends. */
export class PlainReceiptWriter {
  readonly #beforeOffset: DataView;
  readonly #beforeOpaque: DataView;

  /** @param hostDigits with which the id of a place begins */
  constructor(hostDigits: string, region: string) {
    const flag = flagOf({ isResponse: true, isOneway: false });
    this.#beforeOffset = partOf(`{"code":0,"extFields":{"msgId":"${hostDigits}`);
    this.#beforeOpaque = partOf(
      `","MSG_REGION":"${region}","TRACE_ON":"true"},"flag":${flag},"language":"OTHER","opaque":`,
    );
  }

  write(target: ByteBuilder, receipt: PlainReceipt): void {
    const { physicalOffset, idFrom } = receipt;
    const at = target.extend(HEADER_AT);
    append(target, this.#beforeOffset);
    writeHex(target, Math.floor(physicalOffset / 2 ** 32));
    writeHex(target, physicalOffset | 0);
    append(target, BEFORE_QUEUE_ID).decimal(receipt.queueId);
    append(target, BEFORE_QUEUE_OFFSET).decimal(receipt.queueOffset);
    append(target, BEFORE_ID).copy(receipt.ids, idFrom, receipt.idTo - idFrom);
    append(target, this.#beforeOpaque).decimal(receipt.opaque);
    append(target, AFTER_OPAQUE);
    target.view.setUint32(at, target.length - at - 4);
    target.view.setUint32(at + 4, target.length - at - HEADER_AT);
  }
}

function partOf(text: string): DataView {
  return viewOf(new TextEncoder().encode(text));
}

function append(target: ByteBuilder, part: DataView): ByteBuilder {
  return target.copy(part, 0, part.byteLength);
}

function writeHex(target: ByteBuilder, word: number): void {
  const at = target.extend(8);
  for (let digit = 0; digit < 8; digit++) {
    target.bytes[at + digit] = HEX_DIGITS[(word >>> (28 - 4 * digit)) & 0xf]!; // by the mask
  }
}
