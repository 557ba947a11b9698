/** Calls of RocketMQ 5's protocol to one node, as they are on the wire. */

import {
  type ChannelCredentials,
  type Client,
  type ClientDuplexStream,
  Metadata,
  makeGenericClientConstructor,
  type ServiceError,
} from '@grpc/grpc-js';
import { MIB } from '../../base/sizes.ts';
import type { Signer } from '../../io/node-channel.ts';
import { ReconnectingChannel } from '../../io/reconnecting-channel.ts';
import type { Status } from '../../protocol/grpc-v2/types.ts';
import { serviceDefinition } from '../../protocol/schema.ts';
import { APPLICATION_KEEPALIVE, RESOLVE_AGAIN_MS_MIN } from '../limits.ts';

const SERVICE = 'apache.rocketmq.v2.MessagingService';
const DEFINITION = serviceDefinition(SERVICE);
const ServiceClient = makeGenericClientConstructor(DEFINITION, 'MessagingService');
/** Exceeds the largest body size that a broker can be set to. The default of gRPC is 4 MiB. */
const ANSWER_SIZE_BYTES_MAX = 16 * MIB;

export interface Answer {
  readonly status: Status | null;
}

export interface CallLimits {
  readonly deadlineAtMs: number;
  readonly signal?: AbortSignal | undefined;
}

export interface ChannelOptions {
  readonly clientId: string;
  readonly credentials: ChannelCredentials;
  /** Called for each request. */
  readonly sign: Signer;
}

export class NodeChannel {
  readonly #client: Client;
  readonly #options: ChannelOptions;

  constructor(address: string, options: ChannelOptions) {
    const channelOverride = new ReconnectingChannel(address, options.credentials, {
      'grpc.max_receive_message_length': ANSWER_SIZE_BYTES_MAX,
      'grpc.dns_min_time_between_resolutions_ms': RESOLVE_AGAIN_MS_MIN,
      ...APPLICATION_KEEPALIVE,
    });
    this.#client = new ServiceClient(address, options.credentials, { channelOverride });
    this.#options = options;
  }

  /** @throws ServiceError when no answer comes */
  call<Response extends Answer>(
    method: string,
    request: object,
    { deadlineAtMs, signal }: CallLimits,
  ): Promise<Response> {
    const { path, requestSerialize, responseDeserialize } = methodNamed(method);
    return new Promise((resolve, reject) => {
      const onAnswer = (error: ServiceError | null, response?: object): void => {
        signal?.removeEventListener('abort', onAbort);
        if (error === null) resolve(response as Response);
        else reject(error);
      };
      const options = { deadline: deadlineAtMs };
      const call = this.#client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        this.#metadata(),
        options,
        onAnswer,
      );
      const onAbort = (): void => call.cancel();
      signal?.addEventListener('abort', onAbort, { once: true });
    });
  }

  /** All elements of an answer that is a stream. @throws ServiceError when it breaks */
  collect<Element extends object>(
    method: string,
    request: object,
    { deadlineAtMs, signal }: CallLimits,
  ): Promise<readonly Element[]> {
    const { path, requestSerialize, responseDeserialize } = methodNamed(method);
    const stream = this.#client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request,
      this.#metadata(),
      { deadline: deadlineAtMs },
    );
    const onAbort = (): void => stream.cancel();
    signal?.addEventListener('abort', onAbort, { once: true });
    const elements: Element[] = [];
    return new Promise<readonly Element[]>((resolve, reject) => {
      stream.on('data', (element: Element) => elements.push(element));
      stream.on('error', reject);
      stream.on('end', () => resolve(elements));
    }).finally(() => signal?.removeEventListener('abort', onAbort));
  }

  converse<Question, Reply>(): ClientDuplexStream<Question, Reply> {
    const { path, requestSerialize, responseDeserialize } = methodNamed('telemetry');
    const stream = this.#client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      this.#metadata(),
    );
    return stream as unknown as ClientDuplexStream<Question, Reply>;
  }

  close(): void {
    this.#client.close();
  }

  #metadata(): Metadata {
    const { clientId, sign } = this.#options;
    const metadata = new Metadata();
    metadata.set('x-mq-client-id', clientId);
    for (const [name, value] of Object.entries(sign())) metadata.set(name, value);
    return metadata;
  }
}

function methodNamed(name: string) {
  const method = DEFINITION[name];
  if (method === undefined) throw new Error(`${SERVICE} has no method ${name}`);
  return method;
}
