/**
 * Declares the gRPC methods between nodes with the same fields as records and broker requests. src/rpc calls and
 * serves them. The files in proto/mqraft publish the same layouts, and a test compares the two.
 *
 *     const read = unary('/mqraft.Snapshots/Read', wireMessage({ number: field(3, u32) }), chunk);
 */
import { BadField, CorruptionError } from '../../base/errors.ts';
import { CodecError } from '../schema.ts';
import { ByteReader, ByteWriter, SIZED } from '../wire/protobuf-bytes.ts';
import {
  type Fields,
  type FieldType,
  field,
  MessageShape,
  text,
  type ValueOf,
} from '../wire/record-fields.ts';

/** Names are repeated in logs and refusals. */
const SHORT_TEXT_LENGTH_MAX = 256;

/** A message that is well-formed, but has a value that is not allowed. */
export class InvalidValue extends CodecError {}

/** A request or response. It can also be a field of another message. */
export interface WireMessage<T> extends FieldType<T> {
  encode(value: T): Buffer;
  /** Byte fields are views of `bytes` (H32). @throws CodecError */
  decode(bytes: Uint8Array): T;
  /** The same bytes with another shape in memory. */
  mapped<U>(toWire: (value: U) => T, fromWire: (wire: T) => U): WireMessage<U>;
  /** @param check runs on each decoded value and throws InvalidValue */
  checked(check: (value: T) => void): WireMessage<T>;
}

export type ValueIn<Type> = Type extends FieldType<infer T> ? T : never;

export interface Method<Request, Response, IsStream extends boolean = boolean> {
  readonly path: string;
  readonly request: WireMessage<Request>;
  readonly response: WireMessage<Response>;
  /** One request has any number of responses. */
  readonly isStream: IsStream;
}

export function unary<Request, Response>(
  path: string,
  request: WireMessage<Request>,
  response: WireMessage<Response>,
): Method<Request, Response, false> {
  return { path, request, response, isStream: false };
}

export function streaming<Request, Response>(
  path: string,
  request: WireMessage<Request>,
  response: WireMessage<Response>,
): Method<Request, Response, true> {
  return { path, request, response, isStream: true };
}

export function wireMessage<F extends Fields>(fields: F): WireMessage<ValueOf<F>> {
  // The shape makes values of its fields.
  return messageOf<ValueOf<F>>(
    new MessageShape(fields),
    (value) => value,
    (wire) => wire as ValueOf<F>,
  );
}

const writer = new ByteWriter('call');

function messageOf<T>(
  shape: MessageShape,
  toWire: (value: T) => object,
  fromWire: (wire: object) => T,
): WireMessage<T> {
  return {
    name: 'message',
    wireType: SIZED,
    absent: undefined,
    write: (outer, tag, value) => shape.write(outer, tag, toWire(value)),
    read: (reader) => fromWire(shape.read(reader)),
    encode: (value) => {
      writer.begin();
      shape.writeFields(writer, toWire(value));
      return writer.take();
    },
    decode: ({ buffer, byteOffset, length }) => {
      const reader = new ByteReader(Buffer.from(buffer, byteOffset, length), 0, length, 'call');
      try {
        return fromWire(shape.readFields(reader, length));
      } catch (error) {
        if (error instanceof BadField) throw new InvalidValue(error.message, { cause: error });
        if (!(error instanceof CorruptionError)) throw error;
        throw new CodecError(`Malformed message: ${error.message}`, { cause: error });
      }
    },
    mapped: (toValue, fromValue) =>
      messageOf(
        shape,
        (mapped) => toWire(toValue(mapped)),
        (wire) => fromValue(fromWire(wire)),
      ),
    checked: (check) =>
      messageOf(shape, toWire, (wire) => {
        const value = fromWire(wire);
        check(value);
        return value;
      }),
  };
}

/** A message whose only field, number 1, is the value itself. */
export function single<T>(type: FieldType<T>): WireMessage<T> {
  const shape = new MessageShape({ value: field(1, type) });
  // The shape makes values of its fields.
  return messageOf<T>(
    shape,
    (value) => ({ value }),
    (wire) => (wire as { readonly value: T }).value,
  );
}

export const NOTHING = wireMessage({}).mapped<null>(
  () => ({}),
  () => null,
);

export function requireValid(condition: boolean, problem: string): asserts condition {
  if (!condition) throw new InvalidValue(problem);
}

export function requireEntryRange({
  firstIndex,
  lastIndex,
}: {
  readonly firstIndex: number;
  readonly lastIndex: number;
}): void {
  requireValid(
    firstIndex >= 1 && firstIndex <= lastIndex,
    `Not a range of entries: ${firstIndex} to ${lastIndex}`,
  );
}

export const shortText: FieldType<string> = {
  ...text,
  read: (reader) => {
    const value = reader.text();
    requireValid(value.length <= SHORT_TEXT_LENGTH_MAX, 'A name is too long');
    return value;
  },
};

/** null travels as 0. */
export function zeroAsNull<T extends number>(type: FieldType<T>): FieldType<T | null> {
  return {
    name: `${type.name} or none`,
    wireType: type.wireType,
    absent: null,
    write: (outer, tag, value) => type.write(outer, tag, value ?? (0 as T)),
    read: (reader, _before, tag) => type.read(reader, undefined, tag) || null,
  };
}
