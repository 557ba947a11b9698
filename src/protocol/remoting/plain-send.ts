/**
 * Reads the frame of an ordinary send without making objects or strings.
 *
 * The reader accepts a subset of what frame.ts and requests.ts accept, with the same meaning: a JSON header without white
 * space, whose values are whole numbers or texts, for an uncompressed message or batch outside a transaction. Only the properties may
 * go beyond ASCII. It refuses nothing: every other frame is decoded in full.
 *
 * The headers of one client differ in only a few values. The reader keeps the rest of a recent header as a pattern, and
 * parses a header in full only if it does not match.
 */
import { isBinaryAt } from '../../base/binary-string.ts';
import { ByteBuilder } from '../../base/byte-builder.ts';
import { KnownText } from '../../base/byte-scan.ts';
import { bytesOfRange, type FrameRange } from '../../base/frame-splitter.ts';
import { REQUEST_CODE } from './codes.ts';
import { decodeFrame, HEADER_AT } from './frame.ts';
import { flagOf } from './header-flags.ts';
import { FRAME_LIMITS } from './limits.ts';
import { type SortedFields, sortedFieldsOf } from './object-fields.ts';
import { integerAt, literalEnd, NOT_PLAIN, numberEnd, QUOTE, unescapeText } from './plain-json.ts';

const COMMA = 0x2c;
const COLON = 0x3a;
const LETTER_A = 0x61;
const OPEN = 0x7b;
const CLOSE = 0x7d;

const INT_MAX = 2 ** 31 - 1;
const HEADER_SIZE_BYTES_MAX = 8_192;
const ONEWAY = flagOf({ isResponse: false, isOneway: true });
/** Making a pattern costs as much as several full parses, so clients of different kinds must not replace it each time. */
const FULL_PARSES_PER_PATTERN = 64;

/** The long names of the fields, in the order of the letters `a` to `m` that stand for them in the second form. */
const FIELD_NAMES = [
  'producerGroup',
  'topic',
  'defaultTopic',
  'defaultTopicQueueNums',
  'queueId',
  'sysFlag',
  'bornTimestamp',
  'flag',
  'properties',
  'reconsumeTimes',
  'unitMode',
  'maxReconsumeTimes',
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
/** `opaque` is a member of the header itself. The reader keeps its position after those of the fields. */
const OPAQUE = FIELD_NAMES.length;
/** These two fields have the same name in both forms. */
const ACCESS_KEY = OPAQUE + 1;
const SIGNATURE = OPAQUE + 2;
const PLACE_COUNT = SIGNATURE + 1;

const SEND_CODES: ReadonlySet<number> = new Set([
  REQUEST_CODE.sendMessage,
  REQUEST_CODE.sendMessageV2,
  REQUEST_CODE.sendBatchMessage,
]);
const CODE_PREFIX = '{"code":';

/** A header without the values that change from send to send. */
interface HeaderPattern {
  /** The gaps, in the order in which the header has them. */
  readonly gaps: readonly { readonly before: KnownText; readonly field: number }[];
  readonly rest: KnownText;
  readonly isOneway: boolean;
  readonly isBatch: boolean;
  readonly code: number;
  /** The fields in the order of their names; a number stands for the gap of that field. null until it is needed. */
  sorted: {
    readonly names: readonly string[];
    readonly values: readonly (string | number)[];
  } | null;
}

/** One object reads all frames. Its members describe the last frame, if it accepted that one. */
export class PlainSendReader {
  code = 0;
  opaque = 0;
  isOneway = false;
  /** The body holds the messages, each with its own properties (batch-body.ts). */
  isBatch = false;
  /** A negative id means any queue. */
  queueId = 0;
  bornTimestampMs = 0;
  bodyAt = 0;
  /** The properties, with JSON's escapes decoded. The caller may change them. */
  readonly properties = new ByteBuilder();
  /** Where each value starts and ends, without its quotes. An absent value ends at 0. */
  readonly #from = new Int32Array(PLACE_COUNT);
  readonly #to = new Int32Array(PLACE_COUNT);
  /** Receives the texts that a send does not read. */
  readonly #skipped = new ByteBuilder();
  #headerAt = 0;
  #pattern: HeaderPattern | null = null;
  #isMatch = false;
  #fullParseCount = 0;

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

  /** @param view a view of the span's bytes, to which all positions refer @returns whether the frame is an ordinary send */
  read({ bytes, from, to }: FrameRange, view: DataView): boolean {
    this.#headerAt = from + HEADER_AT;
    // The first byte of the word is 0 for JSON.
    const headerSizeBytes = view.getUint32(this.#headerAt - 4);
    if (headerSizeBytes > Math.min(HEADER_SIZE_BYTES_MAX, to - this.#headerAt)) return false;
    this.bodyAt = this.#headerAt + headerSizeBytes;
    this.#isMatch = this.#pattern !== null && this.#match(bytes, view, this.#pattern);
    if (this.#isMatch) return this.#readNumbers(bytes);
    if (!this.#parse(bytes, view) || !this.#isOrdinary(bytes)) return false;
    this.isBatch =
      this.code === REQUEST_CODE.sendBatchMessage ||
      isBinaryAt(bytes, this.#from[IS_BATCH]!, this.#to[IS_BATCH]!, 'true');
    if (this.#fullParseCount++ % FULL_PARSES_PER_PATTERN === 0)
      this.#pattern = this.#patternOf(bytes);
    return this.#readNumbers(bytes);
  }

  /** The fields of the frame that was just read, for its signature. Call it before changing `properties`. */
  sortedFields(frame: FrameRange): SortedFields {
    const pattern = this.#isMatch ? this.#pattern : null;
    if (pattern === null) return sortedFieldsOf(decodeFrame(bytesOfRange(frame)).fields);
    pattern.sorted ??= sortedPatternOf(pattern, frame);
    const headerAt = this.#headerAt;
    const header = frame.bytes.toString('latin1', headerAt, this.bodyAt);
    const { bytes, length } = this.properties;
    const values = pattern.sorted.values.map((value) => {
      if (typeof value === 'string') return value;
      if (value === PROPERTIES) return bytes.toString(undefined, 0, length);
      return header.slice(this.#from[value]! - headerAt, this.#to[value]! - headerAt);
    });
    return { names: pattern.sorted.names, values };
  }

  #match(bytes: Buffer, view: DataView, pattern: HeaderPattern): boolean {
    const { gaps, rest, isOneway, isBatch, code } = pattern;
    const end = this.bodyAt;
    let at = this.#headerAt;
    for (const { before, field } of gaps) {
      if (!before.beginsAt(view, at, end)) return false;
      const from = at + before.length;
      const isText = field !== QUEUE_ID && field !== BORN_TIMESTAMP && field !== OPAQUE;
      at = isText ? this.#textEnd(view, from, field) : numberEnd(bytes, from, end);
      if (at === NOT_PLAIN) return false;
      this.#from[field] = from;
      this.#to[field] = at;
    }
    this.isOneway = isOneway;
    this.isBatch = isBatch;
    this.code = code;
    return rest.isAt(view, at, end);
  }

  #patternOf(bytes: Buffer): HeaderPattern {
    const fields = [GROUP, TOPIC, PROPERTIES, QUEUE_ID, BORN_TIMESTAMP, OPAQUE];
    fields.push(...[ACCESS_KEY, SIGNATURE].filter((field) => this.#isText(bytes, field)));
    let at = this.#headerAt;
    const gaps = fields
      .sort((a, b) => this.#from[a]! - this.#from[b]!)
      .map((field) => {
        const before = new KnownText(bytes.toString('latin1', at, this.#from[field]));
        at = this.#to[field]!;
        return { before, field };
      });
    const rest = new KnownText(bytes.toString('latin1', at, this.bodyAt));
    const { isOneway, isBatch, code } = this;
    return { gaps, rest, isOneway, isBatch, code, sorted: null };
  }

  #parse(bytes: Buffer, view: DataView): boolean {
    const codeAt = this.#headerAt + CODE_PREFIX.length;
    if (!isBinaryAt(bytes, this.#headerAt, codeAt, CODE_PREFIX)) return false;
    const codeEnd = numberEnd(bytes, codeAt, this.bodyAt);
    const code = integerAt(bytes, codeAt, codeEnd);
    if (!SEND_CODES.has(code)) return false;
    this.code = code;
    this.#to.fill(0);
    return this.#parseMembers(bytes, view, codeEnd, code !== REQUEST_CODE.sendMessage);
  }

  #parseMembers(bytes: Buffer, view: DataView, from: number, hasLetters: boolean): boolean {
    const end = this.bodyAt;
    let hasFields = false;
    let flag = 0;
    let at = from;
    while (at > 0 && at < end && bytes[at] === COMMA) {
      const nameAt = at + 2;
      const valueAt = this.#valueAfterName(bytes, view, at + 1);
      if (valueAt === NOT_PLAIN) return false;
      const nameEnd = valueAt - 2;
      if (!hasFields && isBinaryAt(bytes, nameAt, nameEnd, 'extFields')) {
        hasFields = true;
        at = this.#parseFields(bytes, view, valueAt, hasLetters);
      } else if (bytes[valueAt] === QUOTE) {
        if (!isTextMember(bytes, nameAt, nameEnd)) return false;
        at = this.#parseValue(bytes, view, valueAt, NOT_PLAIN);
      } else {
        const isOpaque = isBinaryAt(bytes, nameAt, nameEnd, 'opaque');
        at = this.#parseValue(bytes, view, valueAt, isOpaque ? OPAQUE : NOT_PLAIN);
        const value = integerAt(bytes, valueAt, at);
        if (!(value >= 0 && value <= INT_MAX)) return false;
        if (isBinaryAt(bytes, nameAt, nameEnd, 'flag')) flag = value;
        else if (!isOpaque && !isBinaryAt(bytes, nameAt, nameEnd, 'version')) return false;
      }
    }
    this.isOneway = flag === ONEWAY;
    return at === end - 1 && bytes[at] === CLOSE && (flag === 0 || this.isOneway);
  }

  /** @returns one past the object */
  #parseFields(bytes: Buffer, view: DataView, from: number, hasLetters: boolean): number {
    if (bytes[from] !== OPEN) return NOT_PLAIN;
    for (let at = from, count = 0; count < FRAME_LIMITS.fieldCountMax; count++) {
      const valueAt = this.#valueAfterName(bytes, view, at + 1);
      if (valueAt === NOT_PLAIN) return NOT_PLAIN;
      const field = fieldNamed(bytes, at + 2, valueAt - 2, hasLetters);
      at = this.#parseValue(bytes, view, valueAt, field);
      if (bytes[at] !== COMMA) return bytes[at] === CLOSE ? at + 1 : NOT_PLAIN;
    }
    return NOT_PLAIN;
  }

  /** @param field negative for a value that a send does not read @returns one past the value */
  #parseValue(bytes: Buffer, view: DataView, at: number, field: number): number {
    const quotes = bytes[at] === QUOTE ? 1 : 0;
    const to =
      quotes === 1 ? this.#textEnd(view, at + 1, field) : numberEnd(bytes, at, this.bodyAt);
    if (to === NOT_PLAIN) return NOT_PLAIN;
    if (field >= 0) {
      this.#from[field] = at + quotes;
      this.#to[field] = to;
    }
    return to + quotes;
  }

  /** @returns the place of the closing quote */
  #textEnd(view: DataView, from: number, field: number): number {
    if (field >= 0 && field !== PROPERTIES) return literalEnd(view, from, this.bodyAt);
    const target = field === PROPERTIES ? this.properties : this.#skipped;
    return unescapeText(view, from, this.bodyAt, target.clear(), field !== PROPERTIES);
  }

  #valueAfterName(bytes: Buffer, view: DataView, from: number): number {
    const at = bytes[from] === QUOTE ? literalEnd(view, from + 1, this.bodyAt) : NOT_PLAIN;
    return at === NOT_PLAIN || bytes[at + 1] !== COLON ? NOT_PLAIN : at + 2;
  }

  /** Checks all that stays the same in the headers of one pattern. */
  #isOrdinary(bytes: Buffer): boolean {
    return (
      this.#isText(bytes, GROUP) &&
      this.#isText(bytes, TOPIC) &&
      this.#isText(bytes, PROPERTIES) &&
      Math.min(this.#to[QUEUE_ID]!, this.#to[BORN_TIMESTAMP]!, this.#to[OPAQUE]!) > 0 &&
      this.#integer(bytes, SYS_FLAG, Number.NaN) === 0 &&
      this.#integer(bytes, USER_FLAG, 0) === 0 &&
      !Number.isNaN(this.#integer(bytes, RECONSUME_TIMES, 0)) &&
      !Number.isNaN(this.#integer(bytes, RETRIES_MAX, 0))
    );
  }

  #readNumbers(bytes: Buffer): boolean {
    const queueId = this.#integer(bytes, QUEUE_ID, Number.NaN);
    const opaque = this.#integer(bytes, OPAQUE, Number.NaN);
    // V8 keeps these members unboxed as long as they have held only small integers.
    this.queueId = queueId | 0;
    this.opaque = opaque | 0;
    this.bornTimestampMs = this.#integer(bytes, BORN_TIMESTAMP, Number.NaN);
    return (
      Math.abs(queueId) <= INT_MAX && opaque >= 0 && opaque <= INT_MAX && this.bornTimestampMs >= 0
    );
  }

  #isText(bytes: Buffer, field: number): boolean {
    return this.#to[field]! > 0 && bytes[this.#from[field]! - 1] === QUOTE;
  }

  #integer(bytes: Buffer, field: number, ifAbsent: number): number {
    const to = this.#to[field]!;
    return to === 0 ? ifAbsent : integerAt(bytes, this.#from[field]!, to);
  }
}

/** @param frame one that matches the pattern */
function sortedPatternOf({ gaps, code }: HeaderPattern, frame: FrameRange) {
  const { names, values } = sortedFieldsOf(decodeFrame(bytesOfRange(frame)).fields);
  const hasLetters = code !== REQUEST_CODE.sendMessage;
  const valueOrGap = (value: string, at: number): string | number => {
    const name = Buffer.from(names[at]!); // one for each value
    const field = fieldNamed(name, 0, name.length, hasLetters);
    return gaps.some((gap) => gap.field === field) ? field : value;
  };
  return { names, values: values.map(valueOrGap) };
}

function isTextMember(bytes: Buffer, from: number, to: number): boolean {
  return (
    isBinaryAt(bytes, from, to, 'language') ||
    isBinaryAt(bytes, from, to, 'serializeTypeCurrentRPC') ||
    isBinaryAt(bytes, from, to, 'remark')
  );
}

/** @returns a negative number for a field that a send does not read */
function fieldNamed(bytes: Buffer, from: number, to: number, hasLetters: boolean): number {
  if (isBinaryAt(bytes, from, to, 'AccessKey')) return ACCESS_KEY;
  if (isBinaryAt(bytes, from, to, 'Signature')) return SIGNATURE;
  if (!hasLetters) return FIELD_NAMES.findIndex((name) => isBinaryAt(bytes, from, to, name));
  const field = bytes[from]! - LETTER_A; // within the header
  return to - from === 1 && field < FIELD_NAMES.length ? field : -1;
}
