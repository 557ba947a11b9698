/** Serves the methods that src/protocol/nodes declares. A handler refuses a call by throwing an RpcError. */
import {
  type Metadata,
  type MethodDefinition,
  type Server,
  ServerCredentials,
  type ServerWritableStream,
  type ServiceDefinition,
  type sendUnaryData,
  status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { FatalError } from '../base/errors.ts';
import { InvalidValue, type Method } from '../protocol/nodes/define-method.ts';
import { RpcError } from './rpc-error.ts';

/** The arguments for `server.addService(definition, implementation)`. */
export interface RpcService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
}

export interface RpcCall {
  /** Aborts when the caller cancels or the connection breaks. */
  readonly signal: AbortSignal;
  readonly metadata: Metadata;
  /** `ip:port` of the caller. */
  readonly peer: string;
}

export interface RpcStream<Response> extends RpcCall {
  /** @returns false when the buffer is full */
  write(response: Response): boolean;
  /** Runs once, when the buffer has room again. */
  onDrain(listener: () => void): void;
}

/** A stream ends when the promise of its handler resolves. */
type Handler<M> =
  M extends Method<infer Request, infer Response, infer IsStream>
    ? IsStream extends true
      ? (request: Request, stream: RpcStream<Response>) => Promise<void>
      : (request: Request, call: RpcCall) => Response | Promise<Response>
    : never;

type AnyMethod = Method<unknown, unknown>;
type AnyHandler = (request: unknown, stream: RpcStream<unknown>) => unknown;
type Decoded = { readonly value: unknown } | InvalidValue;
/** This type also serves for a unary call, which has all the members that are used on it. */
type GrpcCall = ServerWritableStream<Decoded, Buffer>;

/** @param onFatal receives every rejection that is not an RpcError: a bug, or a disk failure */
export function rpcService<Methods extends Readonly<Record<string, AnyMethod>>>(
  methods: Methods,
  handlers: { readonly [Name in keyof Methods]: Handler<Methods[Name]> },
  onFatal: (error: unknown) => void,
): RpcService {
  const definition: Record<string, MethodDefinition<object, Buffer>> = {};
  const implementation: UntypedServiceImplementation = {};
  for (const [name, method] of Object.entries(methods)) {
    const handler = handlers[name] as AnyHandler; // its request is decoded by the same method
    definition[name] = definitionOf(method);
    implementation[name] = (call: GrpcCall, done?: sendUnaryData<Buffer>) =>
      answer(method, handler, call, done)?.catch(onFatal);
  }
  return { definition, implementation };
}

function definitionOf({ path, request, isStream }: AnyMethod): MethodDefinition<object, Buffer> {
  return {
    path,
    requestStream: false,
    responseStream: isStream,
    requestSerialize: asIs,
    requestDeserialize: (bytes): Decoded => {
      try {
        return { value: request.decode(bytes) };
      } catch (error) {
        // grpc-js answers INTERNAL for what is thrown here, which is right for malformed bytes only.
        if (error instanceof InvalidValue) return error;
        throw error;
      }
    },
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
}

/** Responses are encoded before they are written, and a server writes no requests. */
function asIs(bytes: object): Buffer {
  return bytes as Buffer;
}

/** @param done undefined for a stream */
function answer(
  { response }: AnyMethod,
  handler: AnyHandler,
  call: GrpcCall,
  done: sendUnaryData<Buffer> | undefined,
): Promise<void> | null {
  const ending = new AbortController();
  const abort = (): void => ending.abort();
  call.on('cancelled', abort).on('error', abort);
  const refuse = (error: unknown): void => {
    if (!(error instanceof RpcError)) throw error;
    const refusal = { code: error.code, details: error.message };
    if (done === undefined) call.emit('error', refusal);
    else done(refusal);
  };
  const finish = (value: unknown): void => {
    if (done !== undefined) done(null, response.encode(value));
    else if (!ending.signal.aborted) call.end();
  };
  const { request, metadata } = call;
  try {
    if (request instanceof InvalidValue)
      throw new RpcError(status.INVALID_ARGUMENT, request.message);
    const result = handler(request.value, {
      signal: ending.signal,
      metadata,
      peer: call.getPeer(),
      write: (value) => call.write(response.encode(value)),
      onDrain: (listener) => void call.once('drain', listener),
    });
    if (result instanceof Promise) return result.then(finish, refuse);
    finish(result);
  } catch (error) {
    refuse(error);
  }
  return null;
}

/**
 * @param failure the sentence for the operator, given the reason
 * @returns the port
 * @throws FatalError when the address cannot be listened on
 */
export function bind(
  server: Server,
  address: string,
  failure: (why: string) => string,
): Promise<number> {
  return new Promise((resolve, reject) => {
    server.bindAsync(address, ServerCredentials.createInsecure(), (error, port) => {
      if (error === null) resolve(port);
      else reject(new FatalError('addressInUse', failure(error.message), { cause: error }));
    });
  });
}
