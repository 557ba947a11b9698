/** Calls of RocketMQ 5's protocol to one node, as they are on the wire. */

import {
  type ChannelCredentials,
  type Client,
  type ClientDuplexStream,
  Metadata,
  makeGenericClientConstructor,
  type ServiceError,
} from '@grpc/grpc-js';
import { offAbort, onAbort } from '../../base/abort-listeners.ts';
import type { Signer } from '../../io/node-channel.ts';
import { ReconnectingChannel } from '../../io/reconnecting-channel.ts';
import { OWN_AGENT, type Status } from '../../protocol/grpc-v2/types.ts';
import { serviceDefinition } from '../../protocol/schema.ts';
import { APPLICATION_KEEPALIVE, RESOLVE_AGAIN_MS_MIN } from '../limits.ts';
import { CALLS } from './limits.ts';

const SERVICE = 'apache.rocketmq.v2.MessagingService';
const DEFINITION = serviceDefinition(SERVICE);
const ServiceClient = makeGenericClientConstructor(DEFINITION, 'MessagingService');
/** RocketMQ's proxy needs a language that it knows. */
const HEADERS = { 'x-mq-language': 'NODE_JS', 'x-mq-protocol': 'v2' };

export interface Answer {
  readonly status: Status | null;
}

export interface CallLimits {
  readonly deadlineAtMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Replaces the channel's own. */
  readonly clientId?: string;
}

export interface ChannelOptions {
  readonly clientId: string;
  readonly credentials: ChannelCredentials;
  /** Called for each request. */
  readonly sign: Signer;
}

/** Tests have one in memory. */
export type Channel = Pick<NodeChannel, 'call' | 'collect' | 'converse' | 'close'>;

export class NodeChannel {
  readonly #client: Client;
  readonly #options: ChannelOptions;
  /** Each cancels an open call. */
  readonly #cancels = new Set<() => void>();

  constructor(address: string, options: ChannelOptions) {
    const channelOverride = new ReconnectingChannel(address, options.credentials, {
      'grpc.max_receive_message_length': CALLS.answerSizeBytesMax,
      'grpc.dns_min_time_between_resolutions_ms': RESOLVE_AGAIN_MS_MIN,
      'grpc.primary_user_agent': OWN_AGENT,
      // The client has its own retries. Those of gRPC would keep a copy of each request.
      'grpc.enable_retries': 0,
      'grpc.enable_channelz': 0,
      'grpc-node.flow_control_window': CALLS.windowBytes,
      ...APPLICATION_KEEPALIVE,
    });
    this.#client = new ServiceClient(address, options.credentials, { channelOverride });
    this.#options = options;
  }

  /** @param request a Buffer is encoded already @throws ServiceError when no answer comes */
  call<Response extends Answer>(
    method: string,
    request: object,
    limits: CallLimits,
  ): Promise<Response> {
    const { path, requestSerialize, responseDeserialize } = methodNamed(method);
    return this.#cancellable(limits, (resolve, reject) =>
      this.#client.makeUnaryRequest(
        path,
        (given) => (Buffer.isBuffer(given) ? given : requestSerialize(given)),
        responseDeserialize,
        request,
        this.#metadata(limits.clientId),
        { deadline: limits.deadlineAtMs },
        (error: ServiceError | null, response?: object) =>
          error === null ? resolve(response as Response) : reject(error),
      ),
    );
  }

  /** All elements of an answer that is a stream. @throws ServiceError when it breaks */
  collect<Element extends object>(
    method: string,
    request: object,
    limits: CallLimits,
  ): Promise<readonly Element[]> {
    const { path, requestSerialize, responseDeserialize } = methodNamed(method);
    const [metadata, options] = [
      this.#metadata(limits.clientId),
      { deadline: limits.deadlineAtMs },
    ];
    const elements: Element[] = [];
    return this.#cancellable(limits, (resolve, reject) =>
      this.#client
        .makeServerStreamRequest(
          path,
          requestSerialize,
          responseDeserialize,
          request,
          metadata,
          options,
        )
        .on('data', (element: Element) => elements.push(element))
        .on('error', reject)
        .on('end', () => resolve(elements)),
    );
  }

  converse<Question, Reply>(clientId?: string): ClientDuplexStream<Question, Reply> {
    const { path, requestSerialize, responseDeserialize } = methodNamed('telemetry');
    const stream = this.#client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      this.#metadata(clientId),
    );
    return stream as unknown as ClientDuplexStream<Question, Reply>;
  }

  close(): void {
    for (const cancel of this.#cancels) cancel();
    this.#client.close();
  }

  async #cancellable<Result>(
    { signal }: CallLimits,
    begin: (
      resolve: (result: Result) => void,
      reject: (error: Error) => void,
    ) => { cancel(): void },
  ): Promise<Result> {
    let call: { cancel(): void } | undefined;
    const cancel = (): void => call?.cancel();
    this.#cancels.add(cancel);
    if (signal !== undefined) onAbort(signal, cancel);
    try {
      return await new Promise<Result>((resolve, reject) => {
        call = begin(resolve, reject);
      });
    } finally {
      this.#cancels.delete(cancel);
      if (signal !== undefined) offAbort(signal, cancel);
    }
  }

  #metadata(clientId = this.#options.clientId): Metadata {
    const metadata = new Metadata();
    const headers = { ...HEADERS, 'x-mq-client-id': clientId, ...this.#options.sign() };
    for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
    return metadata;
  }
}

/** Protobuf merges requests that follow each other, so the parts of a request can be encoded singly. */
export function encodedRequest(method: string, request: object): Buffer {
  return methodNamed(method).requestSerialize(request);
}

function methodNamed(name: string) {
  const method = DEFINITION[name];
  if (method === undefined) throw new Error(`${SERVICE} has no method ${name}`);
  return method;
}
