/** Types of fields that requests and answers have, and records of the log do not. */
import { CorruptionError } from '../../base/errors.ts';
import { Term } from '../../base/units.ts';
import {
  type ByteReader,
  type ByteWriter,
  FIXED_64,
  SIZED,
  VARINT,
} from '../wire/protobuf-bytes.ts';
import {
  FIRST_LEVEL,
  type FieldType,
  field,
  message,
  text,
  u32,
  u64,
} from '../wire/record-fields.ts';

/** null is encoded as absence, and differs from an empty text. */
export function orNull<T>(type: FieldType<T>): FieldType<T | null> {
  const { wireType, levelMax = FIRST_LEVEL } = type;
  return {
    name: `${type.name} or none`,
    wireType,
    levelMax,
    absent: null,
    write: (writer, tag, value) => {
      if (value !== null) type.write(writer, tag, value);
    },
    read: (reader, before, tag) => type.read(reader, before ?? undefined, tag),
    levelOf: (value) => (value === null ? FIRST_LEVEL : levelOf(type, value)),
  };
}

/** A property that may be left out. */
export function optional<T>(type: FieldType<T>): FieldType<T | undefined> {
  const { name, wireType, levelMax = FIRST_LEVEL } = type;
  return {
    name,
    wireType,
    levelMax,
    absent: undefined,
    isOptional: true,
    write: (writer, tag, value) => {
      if (value !== undefined) type.write(writer, tag, value);
    },
    read: (reader, before, tag) => type.read(reader, before, tag),
    levelOf: (value) => (value === undefined ? FIRST_LEVEL : levelOf(type, value)),
  };
}

/** A repeated field. Use `list` for messages and `u32List` for numbers. */
export function listOf<T>(type: FieldType<T>): FieldType<readonly T[]> {
  return {
    name: `list of ${type.name}`,
    wireType: type.wireType,
    absent: [],
    isList: true,
    write: (writer, tag, values) => {
      for (const value of values) type.write(writer, tag, value);
    },
    read: (reader, before, tag) => {
      const value = type.read(reader, undefined, tag);
      if (before === undefined || before.length === 0) return [value];
      // The reader made this array for the first member and has not shared it yet.
      (before as T[]).push(value);
      return before;
    },
  };
}

/** A text that is one of the given words. */
export function word<const W extends string>(
  words: readonly W[],
  /** Stands for words that only newer versions know. Absent: they are refused. */
  otherwise?: W,
): FieldType<W> {
  return {
    name: words.join('/'),
    wireType: SIZED,
    absent: undefined,
    write: (writer, tag, value) => writeText(writer, tag, value),
    read: (reader) => {
      const value = reader.text();
      const found = words.find((known) => known === value) ?? otherwise;
      if (found !== undefined) return found;
      throw new CorruptionError(`One of ${words.join(', ')} was expected`);
    },
  };
}

/** Where a refused send belongs (../stored-elsewhere.ts). */
export const elsewhere = optional(
  message({ brokerGroup: field(1, text), epoch: field(2, u32), queueId: field(3, optional(u32)) }),
);

/** A view into the call's buffer; copy it to keep it beyond the call (hazard H32). */
export const body: FieldType<Uint8Array> = {
  name: 'bytes',
  wireType: SIZED,
  absent: new Uint8Array(0),
  write: (writer, tag, value) => {
    writer.varint(tag);
    writer.bytes(value);
  },
  read: (reader) => reader.view(),
};

export const decimal: FieldType<number> = {
  name: 'decimal',
  wireType: FIXED_64,
  absent: 0,
  write: (writer, tag, value) => {
    writer.varint(tag);
    writer.double(value);
  },
  read: (reader) => reader.double(),
};

/** A signed integer, in protobuf's zigzag encoding. */
export const integer: FieldType<number> = {
  name: 'integer',
  wireType: VARINT,
  absent: 0,
  write: (writer, tag, value) => {
    writer.varint(tag);
    writer.varint(value < 0 ? -2 * value - 1 : 2 * value);
  },
  read: (reader) => {
    const value = reader.varint();
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  },
};

/** Remaining milliseconds, written as a whole number of at least 0. */
export const leftMs: FieldType<number> = {
  ...u64,
  write: (writer, tag, value) => u64.write(writer, tag, Math.max(0, Math.floor(value))),
};

export const term: FieldType<Term> = {
  ...u64,
  name: 'term',
  absent: Term(0),
  read: (reader) => Term(reader.varint()),
};

export const isGzip: FieldType<'identity' | 'gzip'> = {
  name: 'bool: gzip',
  wireType: VARINT,
  absent: 'identity',
  write: (writer, tag, value) => {
    writer.varint(tag);
    writer.varint(value === 'gzip' ? 1 : 0);
  },
  read: (reader) => (reader.varint() === 0 ? 'identity' : 'gzip'),
};

const KEY = 8 + SIZED;
const VALUE = 2 * 8 + SIZED;
const NO_PROPERTIES = {};

/** Each property is a message with key and value: a protobuf map may drop a key like `__proto__`. */
export const properties: FieldType<Readonly<Record<string, string>>> = {
  name: 'list of (1 key text, 2 value text)',
  wireType: SIZED,
  absent: NO_PROPERTIES,
  write: (writer, tag, record) => {
    for (const key of Object.keys(record)) {
      writer.varint(tag);
      const start = writer.beginMessage();
      writeText(writer, KEY, key);
      writeText(writer, VALUE, record[key] ?? '');
      writer.endMessage(start);
    }
  },
  read: (reader, before = NO_PROPERTIES) => {
    const record = before === NO_PROPERTIES ? {} : before;
    const [key, value] = readProperty(reader);
    // An assignment to `__proto__` would set no property.
    const property = { value, enumerable: true, configurable: true, writable: true };
    if (key === '__proto__') Object.defineProperty(record, key, property);
    else (record as Record<string, string>)[key] = value;
    return record;
  },
};

/** See ../failure-reason.ts. */
export const failureReason = optional(
  message({ code: field(1, text), values: field(2, properties) }),
);

function readProperty(reader: ByteReader): readonly [key: string, value: string] {
  let [key, value] = ['', ''];
  const end = reader.endOf(reader.varint());
  while (reader.at < end) {
    const tag = reader.varint();
    if (tag === KEY) key = reader.text();
    else if (tag === VALUE) value = reader.text();
    else reader.passOver(tag);
  }
  return [key, value];
}

export function writeText(writer: ByteWriter, tag: number, text: string): void {
  writer.varint(tag);
  writer.text(text);
}

function levelOf<T>(type: FieldType<T>, value: T): number {
  return type.levelOf?.(value) ?? FIRST_LEVEL;
}

/** An optional field that needs the feature level unless it is false or 0, its only value below that level. */
export function optionSince<T extends boolean | number>(
  level: number,
  type: FieldType<T>,
): FieldType<T | undefined> {
  return { ...optional(type), levelMax: level, levelOf: (value) => (value ? level : FIRST_LEVEL) };
}
