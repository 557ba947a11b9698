/**
 * Declares the fields of a record of the log, or of a request: for each its number, its type, and the feature level since
 * which it exists. Codec, types and documentation follow from that.
 *
 *     const fields = { topic: field(1, text), atMs: field(2, u64), note: field(3, text, { since: 4 }) };
 *
 * A number is never reused. A later field is written only when its value differs from its
 * default, and a record that has it needs the field's level (H31).
 */
import { assert } from '../../base/assert.ts';
import { CorruptionError } from '../../base/errors.ts';
import { LogIndex, NODE_ID, NodeId, PhysicalOffset, QueueOffset } from '../../base/units.ts';
import { readerOf } from './compiled-reader.ts';
import {
  type ByteReader,
  type ByteWriter,
  FIXED_32,
  SIZED,
  U32_MAX,
  VARINT,
} from './protobuf-bytes.ts';

/** The level of c32f520, the first program whose records were kept. */
export const FIRST_LEVEL = 1;
/** Names of fields become part of generated code. */
const PLAIN_NAME = /^[a-zA-Z][a-zA-Z0-9]*$/;

/** The members are methods, not function properties, so that a `FieldType<string>` is assignable to a `FieldType<unknown>`. */
export interface FieldType<T> {
  /** The type's name in the documentation. */
  readonly name: string;
  readonly wireType: number;
  /** The value if the field is missing; undefined: the field is required. */
  readonly absent: T | undefined;
  readonly isList?: true;
  /** The field may be absent, and its value is then undefined. */
  readonly isOptional?: true;
  write(writer: ByteWriter, tag: number, value: T): void;
  /** @param before the value read so far; members of a list arrive one by one */
  read(reader: ByteReader, before: T | undefined, tag: number): T;
  /** The tags of a type that spans several. Default: the one tag from the field's number and wire type. */
  readonly tags?: readonly number[];
  /** The highest level of the nested fields that are set; absent if the type has no nested fields. */
  levelOf?(value: T): number;
  /** The highest level of all nested fields. Default: the first level. */
  readonly levelMax?: number;
}

export interface Field<T> {
  readonly number: number;
  readonly type: FieldType<T>;
  readonly since: number;
}

export type Fields = Readonly<Record<string, Field<unknown>>>;
type TypeOf<F> = F extends Field<infer T> ? T : never;
/** The values of a record with these fields. */
export type ValueOf<F extends Fields> = {
  readonly [Name in keyof F as undefined extends TypeOf<F[Name]> ? never : Name]: TypeOf<F[Name]>;
} & {
  readonly [Name in keyof F as undefined extends TypeOf<F[Name]> ? Name : never]?: TypeOf<F[Name]>;
};

export function field<T>(
  number: number,
  type: FieldType<T>,
  { since = FIRST_LEVEL }: { readonly since?: number } = {},
): Field<T> {
  const canBeAbsent = type.absent !== undefined || type.isOptional === true;
  assert(since === FIRST_LEVEL || canBeAbsent, 'a later field can be absent');
  return { number, type, since };
}

function scalar<T>(
  name: string,
  wireType: number,
  absent: T,
  write: (writer: ByteWriter, value: T) => void,
  read: (reader: ByteReader) => T,
): FieldType<T> {
  return {
    name,
    wireType,
    absent,
    read,
    write: (writer, tag, value) => {
      writer.varint(tag);
      write(writer, value);
    },
  };
}

function count<T extends number>(
  name: string,
  unitOf: (value: number) => T,
  max?: number,
): FieldType<T> {
  const write = (writer: ByteWriter, value: T): void => writer.varint(value, max);
  return scalar(name, VARINT, unitOf(0), write, (reader) => unitOf(reader.varint()));
}

export const u64 = count('u64', (value) => value);
export const u32 = count(
  'u32',
  (value) => {
    if (value > U32_MAX) throw new CorruptionError('Record: a number out of range');
    return value;
  },
  U32_MAX,
);
export const queueOffset = count('queue offset', QueueOffset);
export const physicalOffset = count('physical offset', PhysicalOffset);
export const logIndex = count('log index', LogIndex);
export const flag = scalar<boolean>(
  'bool',
  VARINT,
  false,
  (writer, value) => writer.varint(value ? 1 : 0),
  (reader) => reader.varint() !== 0,
);
export const fixed32 = scalar<number>(
  'fixed32',
  FIXED_32,
  0,
  (writer, value) => writer.fixed32(value),
  (reader) => reader.fixed32(),
);
export const text = scalar<string>(
  'text',
  SIZED,
  '',
  (writer, value) => writer.text(value),
  (reader) => reader.text(),
);
/** An empty text encodes null. */
export const textOrNull = scalar<string | null>(
  'text or none',
  SIZED,
  null,
  (writer, value) => writer.text(value ?? ''),
  (reader) => reader.text() || null,
);
export const nodeId: FieldType<NodeId> = {
  ...scalar(
    'node id',
    SIZED,
    undefined as unknown as NodeId,
    (writer, value) => writer.text(value),
    (reader) => {
      const value = reader.text();
      if (NODE_ID.test(value)) return NodeId(value);
      throw new CorruptionError('Record: not a node id');
    },
  ),
};
export const bytes = scalar<Uint8Array>(
  'bytes',
  SIZED,
  new Uint8Array(0),
  (writer, value) => writer.bytes(value),
  (reader) => reader.bytes(),
);

/** A field of `sizeBytes` bytes, held in memory as hexadecimal digits. */
export function digest(sizeBytes: number): FieldType<string> {
  return scalar(
    `${sizeBytes} bytes`,
    SIZED,
    undefined as unknown as string,
    (writer, value) => writer.bytes(Buffer.from(value, 'hex')),
    (reader) => {
      const value = reader.bytes();
      if (value.length !== sizeBytes) {
        throw new CorruptionError('Record: a digest of another size');
      }
      return Buffer.from(value.buffer).toString('hex');
    },
  );
}

/** Numbers in one field, one after the other. */
export const u32List: FieldType<readonly number[]> = {
  name: 'u32 list',
  wireType: SIZED,
  absent: [],
  isList: true,
  write: (writer, tag, values) => {
    if (values.length === 0) return;
    writer.varint(tag);
    const start = writer.beginMessage();
    for (const value of values) writer.varint(value, U32_MAX);
    writer.endMessage(start);
  },
  read: (reader, before = []) => {
    // The array is extended in place: copying would take quadratic time for a field that is repeated often.
    const values = before.length === 0 ? [] : (before as number[]);
    const end = reader.endOf(reader.varint());
    while (reader.at < end) values.push(u32.read(reader, 0, 0));
    return values;
  },
};

export function message<F extends Fields>(fields: F): FieldType<ValueOf<F>> {
  const shape = new MessageShape(fields);
  return {
    name: nameOf(fields),
    wireType: SIZED,
    absent: undefined,
    ...(shape.hasLevels && { levelOf: (value) => shape.levelOf(value) }),
    levelMax: shape.levelMax,
    write: (writer, tag, value) => shape.write(writer, tag, value),
    read: (reader) => shape.read(reader) as ValueOf<F>,
  };
}

export function list<F extends Fields>(fields: F): FieldType<readonly ValueOf<F>[]> {
  const shape = new MessageShape(fields);
  return {
    name: `list of ${nameOf(fields)}`,
    wireType: SIZED,
    absent: [],
    isList: true,
    ...(shape.hasLevels && {
      levelOf: (values) =>
        values.reduce(
          (level, value) =>
            level < shape.levelMax ? Math.max(level, shape.levelOf(value)) : level,
          FIRST_LEVEL,
        ),
    }),
    levelMax: shape.levelMax,
    write: (writer, tag, values) => {
      for (const value of values) shape.write(writer, tag, value);
    },
    read: (reader, before) => {
      const value = shape.read(reader) as ValueOf<F>;
      if (before === undefined || before.length === 0) return [value];
      // The reader made this array for the first member and has not shared it yet.
      (before as ValueOf<F>[]).push(value);
      return before;
    },
  };
}

/** One of several messages; `kind` tells which. */
export interface Variant<F extends Fields> {
  readonly number: number;
  readonly fields: F;
  readonly since: number;
}

/** A union of these types is narrowed by `kind`. */
export type Kinded<Kind, F extends Fields> = { readonly kind: Kind } & ValueOf<F>;

export type VariantOf<V extends Readonly<Record<string, Variant<Fields>>>> = {
  readonly [Kind in keyof V]: Kinded<Kind, V[Kind]['fields']>;
}[keyof V];

export function variant<F extends Fields>(
  number: number,
  fields: F,
  { since = FIRST_LEVEL }: { readonly since?: number } = {},
): Variant<F> {
  return { number, fields, since };
}

/** Exactly one of the variants is there; each has its own field number. */
export function oneOf<V extends Readonly<Record<string, Variant<Fields>>>>(
  variants: V,
): Field<VariantOf<V>> {
  const byKind = new Map<string, { tag: number; since: number; shape: MessageShape }>();
  const byTag = new Map<number, MessageShape>();
  for (const [kind, { number, fields, since }] of Object.entries<Variant<Fields>>(variants)) {
    const [tag, shape] = [number * 8 + SIZED, new MessageShape(fields, { kind })];
    byKind.set(kind, { tag, since, shape });
    byTag.set(tag, shape);
  }
  const variantOf = ({ kind }: VariantOf<V>) => {
    const found = byKind.get(String(kind));
    assert(found !== undefined, 'a variant is declared', () => ({ kind }));
    return found;
  };
  const names = Object.entries<Variant<Fields>>(variants).map(
    ([kind, { number, fields, since }]) => `${number} ${kind} ${nameOf(fields)}${sinceOf(since)}`,
  );
  const type: FieldType<VariantOf<V>> = {
    name: `one of ${names.join(', ')}`,
    wireType: SIZED,
    absent: undefined,
    tags: [...byTag.keys()],
    levelMax: Math.max(
      ...[...byKind.values()].map(({ since, shape }) => Math.max(since, shape.levelMax)),
    ),
    write: (writer, _tag, value) => {
      const { tag, shape } = variantOf(value);
      shape.write(writer, tag, value);
    },
    // The shape is that of the tag, and puts its kind into the value.
    read: (reader, _before, tag) => byTag.get(tag)?.read(reader) as VariantOf<V>,
    levelOf: (value) => {
      const { since, shape } = variantOf(value);
      return Math.max(since, shape.levelOf(value));
    },
  };
  const number = Math.min(...[...byTag.keys()].map((tag) => Math.floor(tag / 8)));
  return { number, type, since: FIRST_LEVEL };
}

function nameOf(fields: Fields): string {
  const names = Object.entries(fields).map(([name, { number, type, since }]) => {
    return `${number} ${name} ${type.name}${sinceOf(since)}`;
  });
  return `(${names.join(', ')})`;
}

function sinceOf(level: number): string {
  return level > FIRST_LEVEL ? ` (since ${level})` : '';
}

interface Slot extends Field<unknown> {
  readonly name: string;
  readonly tag: number;
  /** The slot's position among the fields of its message. */
  readonly place: number;
}

/**
 * Reads and writes values whose properties are the given fields, and nothing else. The class is untyped: the
 * declarations above and define-command.ts add the types, which is safe because each property was read by the
 * type of its field.
 */
export class MessageShape {
  readonly #slots: readonly Slot[];
  /** The slots that can raise the level. */
  readonly #laterSlots: readonly Slot[];
  readonly #constants: object;
  // Compiled on first use: a process needs few of the declarations.
  #readFields: ReturnType<typeof readerOf> | null = null;
  #writeFields: ReturnType<typeof writerOf> | null = null;
  /** If false, no value needs more than the first feature level. */
  readonly hasLevels: boolean;
  /** The highest level of all fields, including nested ones. */
  readonly levelMax: number;
  /** The bytes that the last message's size took: a guess for the next one. */
  #sizeRoom = 1;

  /** @param constants properties that each value has, but that are not encoded */
  constructor(fields: Fields, constants: object = {}) {
    const slots = byNumber(fields).map(({ name, field: { number, type, since } }, place) => {
      return { name, number, type, since, place, tag: number * 8 + type.wireType };
    });
    this.#slots = slots;
    this.#constants = constants;
    const names = [...Object.keys(constants), ...Object.keys(fields)];
    for (const name of names) assert(PLAIN_NAME.test(name), 'a field has a plain name');
    this.#laterSlots = slots.filter(({ since, type }) => since > FIRST_LEVEL || type.levelOf);
    this.hasLevels = this.#laterSlots.length > 0;
    this.levelMax = Math.max(
      FIRST_LEVEL,
      ...slots.map(({ since, type }) => Math.max(since, type.levelMax ?? FIRST_LEVEL)),
    );
  }

  write(writer: ByteWriter, messageTag: number, message: object): void {
    writer.varint(messageTag);
    const room = this.#sizeRoom;
    const start = writer.beginMessage(room);
    this.writeFields(writer, message);
    this.#sizeRoom = writer.endMessage(start, room);
  }

  writeFields(writer: ByteWriter, message: object): void {
    this.#writeFields ??= writerOf(this.#slots);
    this.#writeFields(writer, message);
  }

  /** @throws NewerRecord for a field of a record that is not declared */
  read(reader: ByteReader): object {
    const sizeBytes = reader.varint();
    return this.readFields(reader, reader.endOf(sizeBytes));
  }

  readFields(reader: ByteReader, end: number): object {
    this.#readFields ??= readerOf(this.#constants, this.#slots);
    return this.#readFields(reader, end);
  }

  /** The lowest feature level that understands the value. */
  levelOf(message: object): number {
    if (!this.hasLevels) return FIRST_LEVEL;
    const values = message as Values;
    let level = FIRST_LEVEL;
    for (const { name, type, since } of this.#laterSlots) {
      if (level === this.levelMax) break;
      const value = values[name];
      if (since > level && !isAbsent(type, value)) level = since;
      level = Math.max(level, type.levelOf?.(value) ?? FIRST_LEVEL);
    }
    return level;
  }
}

type Values = Readonly<Record<string, unknown>>;

/** One statement for each field, so that V8 sees one name and one type at each place. */
function writerOf(slots: readonly Slot[]): (writer: ByteWriter, message: object) => void {
  const types = slots.map(({ place }) => `const type${place} = slots[${place}].type;`);
  const statements = slots.map(({ name, place, since, tag, type }) => {
    const write = `type${place}.write(writer, ${tag}, message.${name});`;
    if (type.isOptional) return `if (message.${name} !== undefined) ${write}`;
    return since === FIRST_LEVEL ? write : `if (!isAbsent(type${place}, message.${name})) ${write}`;
  });
  const make = new Function(
    'slots',
    'isAbsent',
    `${types.join(' ')} return (writer, message) => { ${statements.join(' ')} };`,
  );
  return make(slots, isAbsent) as ReturnType<typeof writerOf>;
}

function isAbsent({ absent, isList }: FieldType<unknown>, value: unknown): boolean {
  return isList === true ? Array.isArray(value) && value.length === 0 : value === absent;
}

function byNumber(fields: Fields): readonly NamedField[] {
  const named = Object.entries(fields).map(([name, field]) => ({ name, field }));
  const numbers = new Set(named.map(({ field }) => field.number));
  assert(numbers.size === named.length, 'a field has a number of its own');
  return named.sort((a, b) => a.field.number - b.field.number);
}

interface NamedField {
  readonly name: string;
  readonly field: Field<unknown>;
}
