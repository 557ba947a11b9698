/**
 * What `mq-raft send` sends: a text, a file, standard input, or one message for each line of these. Lines are read as
 * they are sent, so a file may be larger than memory.
 */
import type { TextDecoder } from 'node:util';
import { excerpt } from '../../base/excerpt.ts';
import { oddCharacterIn } from '../../base/odd-characters.ts';
import { parseTime } from '../../base/quantities.ts';
import { requireText, streamDecoder, TextFileError } from '../../base/text-file.ts';
import { type Members, unknownMembers } from '../../base/unknown-members.ts';
import type { OutgoingMessage } from '../../protocol/broker-api.ts';
import { MESSAGE_MEMBERS } from '../../protocol/message/message-members.ts';
import { oncePropertiesOf } from '../../protocol/message/once-key.ts';
import { usageError } from '../invocation/cli-error.ts';
import type { UserInput } from '../invocation/environment.ts';
import { duplicateMemberIn } from '../invocation/json-duplicates.ts';

interface Piece {
  readonly text: string;
  /** The line on which the piece starts, counted from 1. */
  readonly lineNumber: number;
}

const BETWEEN_OBJECTS = ' \t\r\n,[]';

/** Splits a stream of text into top-level JSON objects: one per line, pretty-printed, or the items of an array. */
class JsonObjects {
  #text = '';
  #startLine = 1;
  #line = 1;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  /** The unfinished object, if any. */
  get rest(): Piece {
    return { text: this.#text, lineNumber: this.#startLine };
  }

  /** Does not validate: text outside an object is returned up to the end of its line, for the parser to refuse. */
  *push(chunk: string): Generator<Piece> {
    for (const character of chunk) {
      if (this.#text === '') this.#startLine = this.#line;
      if (character === '\n') this.#line++;
      if (this.#text === '' && BETWEEN_OBJECTS.includes(character)) continue;
      this.#text += character;
      if (!this.#endsPiece(character)) continue;
      yield this.rest;
      this.#text = '';
    }
  }

  #endsPiece(character: string): boolean {
    if (character === '\n') return this.#depth === 0 || this.#isInString;
    if (this.#isEscaped) this.#isEscaped = false;
    else if (character === '"') this.#isInString = !this.#isInString;
    else if (this.#isInString) this.#isEscaped = character === '\\';
    else if (character === '{') this.#depth++;
    else if (character === '}') return --this.#depth <= 0;
    return false;
  }
}

/** The most that `body-size-bytes-max` of a broker can be. */
export const BODY_SIZE_BYTES_MAX = 6 * 1024 * 1024;

/** The fields that one input message sets; the command's options supply the rest. */
export type SourceMessage = Pick<OutgoingMessage, 'body'> &
  Partial<
    Pick<
      OutgoingMessage,
      'topic' | 'tag' | 'keys' | 'userProperties' | 'messageGroup' | 'priority' | 'deliverAtMs'
    >
  >;

export interface Reading {
  readonly input: UserInput;
  /** Reports ignored JSON members. */
  readonly note: (text: string) => void;
  /** A JSON object may name its topic. Otherwise that member is ignored, as in the output of `consume`. */
  readonly hasTopics?: boolean;
}

/** Whether each line or each JSON object becomes a message. */
export type Each = 'line' | 'json';

/** @returns null if the argument is the body itself */
export function inputNamed(text: string): { readonly path: string | null } | null {
  if (text === '-') return { path: null };
  return text.startsWith('@') && text.length > 1 ? { path: text.slice(1) } : null;
}

/**
 * Yields the messages of each read together, so that a sender need not wait for more input to fill a batch.
 * @throws CliError with the line that cannot be sent, after the lines before it; UserFileError
 */
export async function* messagesOf(
  reading: Reading,
  path: string | null,
  each: Each,
): AsyncGenerator<readonly SourceMessage[], void> {
  const whereOf = ({ lineNumber }: Piece): string =>
    `line ${lineNumber} of ${path ?? 'standard input'}`;
  const splitter = each === 'json' ? new JsonObjects() : new Lines();
  function* messagesIn(pieces: Iterable<Piece>): Generator<readonly SourceMessage[]> {
    const messages: SourceMessage[] = [];
    try {
      for (const piece of pieces) {
        const text = piece.text.replace(/[\r\n]$/, '');
        if (text.trim() === '') continue;
        const message =
          each === 'json' ? fromJson(text, whereOf(piece), reading) : { body: Buffer.from(text) };
        if (message.body.length > BODY_SIZE_BYTES_MAX) throw tooLarge(whereOf(piece));
        messages.push(message);
      }
    } finally {
      yield messages;
    }
  }
  let decoder: TextDecoder | null = null;
  for await (const part of reading.input.open(path)) {
    decoder ??= streamDecoder(part);
    yield* messagesIn(splitter.push(decoded(decoder, part, whereOf(splitter.rest))));
    // Leaves room for base64 and escapes.
    if (splitter.rest.text.length > 2 * BODY_SIZE_BYTES_MAX) throw tooLarge(whereOf(splitter.rest));
  }
  if (decoder !== null) decoded(decoder, undefined, whereOf(splitter.rest));
  const { rest } = splitter;
  // A CR may also be part of a line, as in HL7.
  if (each === 'line' && rest.lineNumber === 1 && /\r[^\r]/.test(rest.text)) {
    throw usageError(
      `${path ?? 'standard input'} has CR line ends and no LF, so it would be one message`,
      "convert it with tr '\\r' '\\n', or leave out --each",
    );
  }
  yield* messagesIn([rest]);
}

/** Reads the whole input as one body. @throws CliError, UserFileError */
export async function wholeOf(input: UserInput, path: string | null): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const part of input.open(path)) {
    parts.push(part);
    sizeBytes += part.length;
    if (sizeBytes > BODY_SIZE_BYTES_MAX) throw tooLarge(path ?? 'standard input');
  }
  if (sizeBytes > 0) return Buffer.concat(parts);
  throw usageError(`${path ?? 'standard input'} is empty`);
}

function tooLarge(where: string) {
  return usageError(
    `${where} has more than ${BODY_SIZE_BYTES_MAX} bytes, the maximum message size`,
    'to send each line as a message: --each line',
  );
}

/** Replacing invalid bytes would silently change the message. @param part undefined: the input has ended */
function decoded(decoder: TextDecoder, part: Uint8Array | undefined, where: string): string {
  try {
    return requireText(decoder.decode(part, { stream: part !== undefined }));
  } catch (error) {
    if (error instanceof TextFileError)
      throw usageError(
        `The input at or after ${where} ${error.message}`,
        'save it as UTF-8, or leave out --each',
      );
    if (!(error instanceof TypeError)) throw error;
    throw usageError(
      `The text at or after ${where} is not valid ${decoder.encoding.toUpperCase()}`,
      'convert it, for example with iconv -f GBK -t UTF-8',
    );
  }
}

class Lines {
  rest: Piece = { text: '', lineNumber: 1 };

  push(chunk: string): readonly Piece[] {
    const { text: start, lineNumber } = this.rest;
    const lines = (start + chunk)
      .split('\n')
      .map((text, i) => ({ text, lineNumber: lineNumber + i }));
    this.rest = lines.pop() ?? this.rest;
    return lines;
  }
}

/** Node would skip other characters silently. */
function fromBase64(text: string, where: string): Uint8Array {
  const digits = text.replace(/\s/g, '').replace(/==?$/, '');
  if (!/[^\w+/-]/.test(digits) && digits.length % 4 !== 1) return Buffer.from(text, 'base64');
  throw usageError(`${where}: "bodyBase64" is not base64`);
}

const JSON_FORM =
  'for example {"body": "hello", "tag": "paid", "keys": ["A-1"], "properties": {"shop": "x"}}';

const MEMBERS: Members = { ...MESSAGE_MEMBERS, bodyBase64: [] };
/** What `consume`, `message` and `dlq` print about the earlier life of a message. */
const HISTORY: ReadonlySet<string> = new Set(
  `apiVersion kind topic brokerGroup queueId queueOffset messageId attempt bornAt
  bornHost storedAt waitsFor waitsUntil deadLetterOf groups group letter attempts
  reason error lastClientId diedAt replayedAt`.split(/\s+/),
);

/** Refuses a misspelled member, which would change the message, and reports the unrelated ones. */
function checkMembers(value: object, where: string, note: Reading['note']): void {
  for (const { name, meant } of unknownMembers(value, MEMBERS)) {
    if (HISTORY.has(name)) continue;
    const shown = excerpt(JSON.stringify(name));
    if (meant !== null) throw usageError(`${where}: ${shown} is unknown`, `write "${meant}"`);
    note(`${shown} is left out: a message has only ${Object.keys(MEMBERS).join(', ')}`);
  }
}

/** A number is refused: it could be seconds or milliseconds. */
function timeOf(object: Record<string, unknown>, name: string, where: string): number | undefined {
  const value = object[name];
  if (isAbsent(value)) return undefined;
  const atMs = typeof value === 'string' ? parseTime(value) : null;
  if (atMs !== null) return atMs;
  throw usageError(`${where}: "${name}" is not a time`, 'for example "2026-11-20T10:03:00Z"');
}

/** Accepts the output of `consume -o json` and `dlq export`, and ignores its positions and times. */
function fromJson(line: string, where: string, { hasTopics, note }: Reading): SourceMessage {
  const value = objectOf(line, where);
  const { body, bodyBase64, tag, keys, properties, messageGroup, priority, onceKey } = value;
  const wrong = (name: string, what: string) =>
    usageError(`${where}: ${name} is ${what}`, JSON_FORM);
  if (typeof body !== 'string' && typeof bodyBase64 !== 'string') {
    throw wrong('"body"', body === undefined ? 'missing' : 'not a string');
  }
  checkMembers(value, where, note);
  if (typeof body === 'string' && /\p{Surrogate}/u.test(body))
    throw wrong('"body"', 'not valid Unicode: it has half of a surrogate pair');
  if (typeof body === 'string' && typeof bodyBase64 === 'string' && bodyBase64 !== '') {
    if (!Buffer.from(body).equals(fromBase64(bodyBase64, where)))
      throw wrong('"body"', 'not the same as "bodyBase64"');
  }
  if (!isAbsent(tag) && typeof tag !== 'string') throw wrong('"tag"', 'not a string');
  if (!isAbsent(messageGroup) && typeof messageGroup !== 'string') {
    throw wrong('"messageGroup"', 'not a string');
  }
  if (!isAbsent(priority) && !isPriority(priority)) {
    throw wrong('"priority"', 'not a non-negative integer');
  }
  const keyList = typeof keys === 'string' ? [keys] : (keys ?? []);
  if (!isTexts(keyList)) throw wrong('"keys"', 'not a list of strings');
  if (!isAbsent(properties) && !(isObject(properties) && isTexts(Object.values(properties)))) {
    throw wrong('"properties"', 'not an object of strings');
  }
  if (!isAbsent(onceKey) && typeof onceKey !== 'string') throw wrong('"onceKey"', 'not a string');
  const { topic } = hasTopics ? value : { topic: null };
  if (!isAbsent(topic) && typeof topic !== 'string') throw wrong('"topic"', 'not a string');
  const once = oncePropertiesOf(onceKey ?? undefined, timeOf(value, 'onceSince', where));
  const deliverAtMs = timeOf(value, 'deliverAt', where);
  return {
    body: typeof body === 'string' ? Buffer.from(body) : fromBase64(String(bodyBase64), where),
    ...(isAbsent(topic) ? {} : { topic }),
    ...(isAbsent(tag) ? {} : { tag }),
    ...(keyList.length > 0 && { keys: keyList }),
    userProperties: { ...(properties as Record<string, string> | undefined), ...once },
    ...(isAbsent(messageGroup) ? {} : { messageGroup }),
    ...(isAbsent(priority) ? {} : { priority }),
    ...(deliverAtMs !== undefined && { deliverAtMs }),
  };
}

const isPriority = (value: unknown): value is number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < 2 ** 31;

function objectOf(line: string, where: string): Record<string, unknown> {
  if (line.endsWith(']') && !line.startsWith('{')) {
    throw usageError(`${where} is not a JSON object`, JSON_FORM);
  }
  let value: unknown;
  try {
    value = JSON.parse(line);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    const odd = oddCharacterIn(line.replace(/"[^"]*"/g, ''));
    throw usageError(
      `${where} is not valid JSON: ${odd === null ? error.message : `it has ${odd}`}`,
      JSON_FORM,
    );
  }
  const twice = duplicateMemberIn(line);
  if (twice !== null)
    throw usageError(`${where} has ${excerpt(JSON.stringify(twice))} twice`, JSON_FORM);
  if (isObject(value)) return value;
  throw usageError(`${where} is not a JSON object`, JSON_FORM);
}

const isAbsent = (value: unknown): value is null | undefined =>
  value === null || value === undefined;

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

const isTexts = (value: unknown): value is readonly string[] =>
  Array.isArray(value) && value.every((each) => typeof each === 'string');
