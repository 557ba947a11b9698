/**
 * Typed access to the protobuf schemas in proto/: codecs for messages and definitions for gRPC
 * services. Hand-written interfaces name the shapes; this is the one place where bytes become them.
 *
 * Decoded messages have the schema's defaults on their prototype: reading an absent scalar gives
 * its default, `Object.hasOwn(message, 'field')` tells presence. 64-bit integers are numbers.
 * `bytes` fields alias the input: copy one to keep it beyond the call (hazard H32).
 */
import protobuf from 'protobufjs';
import { textIn } from '../base/recent-texts.ts';
import { descriptors } from './generated/descriptors.ts';
import { DirectWriter } from './wire/direct-writer.ts';

// Without Long, protobufjs reads 64-bit integers as numbers: exact up to 2^53, beyond which our
// own fields never go; foreign ones are validated where they are used.
protobuf.util.Long = null as unknown as typeof protobuf.util.Long;
protobuf.configure();

// Not Root.fromJSON: it resolves every type and generates its constructor, and a process uses few of them.
const root = new protobuf.Root().addJSON((descriptors as protobuf.INamespace).nested ?? {});
const resolvedTypes = new Set<protobuf.Type>();

/** Resolves a type and those that it refers to. A nested type inherits features such as presence from its parent. */
function resolved(type: protobuf.Type): protobuf.Type {
  if (resolvedTypes.has(type)) return type;
  resolvedTypes.add(type);
  if (type.parent instanceof protobuf.Type) resolved(type.parent);
  type.resolveAll();
  for (const { resolvedType } of type.fieldsArray) {
    if (resolvedType instanceof protobuf.Type) resolved(resolvedType);
  }
  return type;
}

export interface MessageCodec<T> {
  encode(message: T): Uint8Array;
  /** @throws CodecError when the bytes are not this message. */
  decode(bytes: Uint8Array | protobuf.Reader): T;
}

/** Bytes that are not the message they should be; carries the schema name, never the bytes. */
export class CodecError extends Error {
  override readonly name = 'CodecError';
}

/** Every tag and every length is a varint, so their count bounds the objects that decoding creates. */
class BoundedReader extends protobuf.BufferReader {
  varintCount = 0;
  readonly #varintsMax: number;

  constructor(bytes: Buffer, varintsMax: number) {
    super(bytes);
    this.#varintsMax = varintsMax;
  }

  override uint32(): number {
    if (++this.varintCount > this.#varintsMax) throw new RangeError('too many fields');
    return super.uint32();
  }

  override string(): string {
    const sizeBytes = this.uint32();
    const from = this.pos;
    this.pos = Math.min(from + sizeBytes, this.len);
    return textIn(this.buf as Buffer, from, this.pos);
  }
}

function lazyType(fullName: string): () => protobuf.Type {
  const declared = root.lookupType(fullName);
  let ready: protobuf.Type | null = null;
  return () => {
    ready ??= resolved(declared);
    return ready;
  };
}

/** @param fullName e.g. `mqraft.Command` */
export function messageCodec<T extends object>(fullName: string): MessageCodec<T> {
  const type = lazyType(fullName);
  return {
    encode: (message) =>
      type()
        .encode(message as protobuf.Message)
        .finish(),
    decode: (bytes) => {
      try {
        return type().decode(bytes) as unknown as T;
      } catch (error) {
        // protobufjs throws Error and RangeError for malformed input, nothing else.
        if (!(error instanceof Error)) throw error;
        throw new CodecError(`Cannot decode ${fullName}: ${error.message}`, { cause: error });
      }
    },
  };
}

/** The shape that grpc-js wants for a method, without importing it here. */
export interface MethodDefinition {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestSerialize: (message: object) => Buffer;
  readonly requestDeserialize: (bytes: Buffer) => object;
  readonly responseSerialize: (message: object) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => object;
}

export interface SchemaMethod extends MethodDefinition {
  readonly requestDeserializeBounded: (
    bytes: Buffer,
    varintsMax: number,
  ) => { readonly message: object; readonly varintCount: number };
  /** For RocketMQ's service only. A result of at most `sharedBytesMax` is valid until the next call of any method. */
  readonly responseSerializeShared: (message: object, sharedBytesMax: number) => Uint8Array;
}

const direct = new DirectWriter();

/**
 * Definition of a gRPC service for `new Server().addService` and `makeGenericClientConstructor`.
 * Keys are method names with a lower-case first letter.
 *
 * @param fullName e.g. `apache.rocketmq.v2.MessagingService`
 */
export function serviceDefinition(fullName: string): Readonly<Record<string, SchemaMethod>> {
  const service = root.lookupService(fullName);
  const methods: Record<string, SchemaMethod> = {};
  for (const method of service.methodsArray) {
    const request = messageCodec<object>(typeNameOf(service, method.requestType));
    const response = messageCodec<object>(typeNameOf(service, method.responseType));
    const responseType = lazyType(typeNameOf(service, method.responseType));
    const key = method.name.charAt(0).toLowerCase() + method.name.slice(1);
    methods[key] = {
      path: `/${fullName}/${method.name}`,
      requestStream: method.requestStream === true,
      responseStream: method.responseStream === true,
      requestSerialize: (message) => asBuffer(request.encode(message)),
      requestDeserialize: (bytes) => request.decode(bytes),
      requestDeserializeBounded: (bytes, varintsMax) => {
        const reader = new BoundedReader(bytes, varintsMax);
        return { message: request.decode(reader), varintCount: reader.varintCount };
      },
      responseSerialize: (message) => asBuffer(response.encode(message)),
      responseSerializeShared: (message, sharedBytesMax) => {
        // The generated encoder calls only the methods that its fields need.
        responseType().encode(message, direct.begin() as unknown as protobuf.Writer);
        const { output } = direct;
        return output.sizeBytes <= sharedBytesMax ? output.borrow() : output.take();
      },
      responseDeserialize: (bytes) => response.decode(bytes),
    };
  }
  return methods;
}

function typeNameOf(service: protobuf.Service, typeName: string): string {
  return service.lookupType(typeName).fullName.replace(/^\./, '');
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
