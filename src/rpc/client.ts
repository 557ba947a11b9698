/** Calls the methods that src/protocol/nodes declares. Every failure of a call is an RpcError. */
import {
  type CallOptions,
  type ChannelOptions,
  type Client,
  Metadata,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import { nodeClient } from '../io/node-channel.ts';
import type { Method } from '../protocol/nodes/define-method.ts';
import { RpcError } from './rpc-error.ts';

export interface RpcOptions {
  /** Default: no limit. */
  readonly timeoutMs?: number;
  /** Cancels the call. */
  readonly signal?: AbortSignal;
  readonly headers?: Readonly<Record<string, string>>;
}

export function call<Request, Response>(
  client: Client,
  method: Method<Request, Response, false>,
  request: Request,
  options: RpcOptions,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    const pending = client.makeUnaryRequest(
      ...argumentsOf(method, request, options),
      (error, reply) => {
        release();
        if (error !== null) reject(errorOf(error));
        else if (reply !== undefined) resolve(reply.value);
        else reject(new RpcError(status.INTERNAL, 'an empty answer'));
      },
    );
    const release = cancelOnAbort(pending, options.signal);
  });
}

/** The call starts when the first response is requested. Leaving the loop early cancels it. */
export async function* stream<Request, Response>(
  client: Client,
  method: Method<Request, Response, true>,
  request: Request,
  options: RpcOptions,
): AsyncGenerator<Response> {
  const pending = client.makeServerStreamRequest(...argumentsOf(method, request, options));
  const release = cancelOnAbort(pending, options.signal);
  try {
    for await (const { value } of pending) yield value;
  } catch (error) {
    throw isServiceError(error) ? errorOf(error) : error;
  } finally {
    release();
    pending.cancel();
  }
}

/** One connection for each address, opened on first use. */
export class Connections {
  readonly #options: ChannelOptions;
  readonly #clients = new Map<string, Client>();
  #isClosed = false;

  constructor(options: ChannelOptions) {
    this.#options = options;
  }

  /** @throws RpcError after `close` */
  to(address: string): Client {
    if (this.#isClosed) throw new RpcError(status.UNAVAILABLE, 'this node stops');
    const client = this.#clients.get(address) ?? nodeClient(address, this.#options);
    this.#clients.set(address, client);
    return client;
  }

  /** Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }
}

/** Values are boxed, because grpc-js takes null for the end of a stream. */
function argumentsOf<Request, Response>(
  { path, request, response }: Method<Request, Response>,
  value: Request,
  { timeoutMs, headers = {} }: RpcOptions,
) {
  const metadata = new Metadata();
  for (const [name, text] of Object.entries(headers)) metadata.set(name, text);
  // gRPC turns the time of day back into a duration at once, so a later jump of the clock does no harm.
  const options: CallOptions = timeoutMs === undefined ? {} : { deadline: Date.now() + timeoutMs };
  const encode = (box: { readonly value: Request }) => request.encode(box.value);
  const decode = (bytes: Buffer) => ({ value: response.decode(bytes) });
  return [path, encode, decode, { value }, metadata, options] as const;
}

/** @returns a function that removes the listener */
function cancelOnAbort(pending: { cancel(): void }, signal: AbortSignal | undefined): () => void {
  const cancel = (): void => pending.cancel();
  if (signal?.aborted) cancel();
  signal?.addEventListener('abort', cancel, { once: true });
  return () => signal?.removeEventListener('abort', cancel);
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && 'code' in error && 'details' in error;
}

function errorOf(error: ServiceError): RpcError {
  return new RpcError(error.code, error.details, { cause: error });
}
