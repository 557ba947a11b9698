/** One name server, seen from a broker or a client. A call either answers or rejects in time. */

import { Client, connectivityState } from '@grpc/grpc-js';
import { nodeCredentials } from '../io/node-channel.ts';
import { ReconnectingChannel } from '../io/reconnecting-channel.ts';
import type { Method } from '../protocol/nodes/define-method.ts';
import {
  type GroupRoute,
  type KeysKnown,
  NAME_SERVER_METHODS,
  type RegisterOutcome,
  type Registration,
  type Routes,
  type Unregistration,
} from '../protocol/nodes/name-server.ts';
import { signaturesOf } from '../protocol/nodes/registration-signature.ts';
import type { KeyRing } from '../protocol/security/key-ring.ts';
import { call, type RpcOptions } from '../rpc/client.ts';
import { RpcError } from '../rpc/rpc-error.ts';
import {
  DIRECT_CHANNEL,
  NAME_SERVER_KEEPALIVE,
  RECONNECT_MS_MAX,
  RECONNECT_MS_MIN,
} from './limits.ts';
import { shortReason } from './short-reason.ts';

/** The name server did not answer, or its answer was invalid. `message` names its address. */
export class NameServerUnavailable extends Error {
  override readonly name = 'NameServerUnavailable';
}

export interface NameServer {
  readonly address: string;
  register(registration: Registration, timeoutMs: number): Promise<RegisterOutcome>;
  unregister(unregistration: Unregistration, timeoutMs: number): Promise<boolean>;
  routes(topics: readonly string[], timeoutMs: number): Promise<Routes>;
  groups(timeoutMs: number): Promise<readonly GroupRoute[]>;
  /** Calls the listener once when the current connection ends, or soon if there is none. Replaces any earlier listener. */
  onceDisconnected?(listener: () => void): void;
  close(): void;
}

/** Only a broker that is registered must notice between its calls that the name server is gone. */
export type NameServerUse = 'register' | 'lookUp';

export class NameServerClient implements NameServer {
  readonly address: string;
  readonly #client: Client;
  readonly #keys: KeyRing | null;
  #onDisconnected: (() => void) | null = null;
  #isClosed = false;

  /** @param keys null: registrations are not signed */
  constructor(address: string, keys: KeyRing | null = null, use: NameServerUse = 'register') {
    this.#keys = keys;
    this.address = address;
    const channelOverride = new ReconnectingChannel(address, nodeCredentials(), {
      'grpc.initial_reconnect_backoff_ms': RECONNECT_MS_MIN,
      'grpc.min_reconnect_backoff_ms': RECONNECT_MS_MIN,
      'grpc.max_reconnect_backoff_ms': RECONNECT_MS_MAX,
      ...NAME_SERVER_KEEPALIVE,
      'grpc.keepalive_permit_without_calls': use === 'register' ? 1 : 0,
      ...DIRECT_CHANNEL,
    });
    // Not `nodeClient`: a name server must not see the headers that authenticate this process to brokers.
    this.#client = new Client(address, nodeCredentials(), { channelOverride });
  }

  register(registration: Registration, timeoutMs: number): Promise<RegisterOutcome> {
    const headers = this.#signatureOf(registration);
    return this.#call(NAME_SERVER_METHODS.register, registration, { timeoutMs, headers });
  }

  unregister(unregistration: Unregistration, timeoutMs: number): Promise<boolean> {
    const headers = this.#signatureOf(unregistration);
    return this.#call(NAME_SERVER_METHODS.unregister, unregistration, { timeoutMs, headers });
  }

  routes(topics: readonly string[], timeoutMs: number): Promise<Routes> {
    return this.#call(NAME_SERVER_METHODS.routes, topics, { timeoutMs });
  }

  groups(timeoutMs: number): Promise<readonly GroupRoute[]> {
    return this.#call(NAME_SERVER_METHODS.groups, null, { timeoutMs });
  }

  keys(fingerprints: readonly string[], timeoutMs: number): Promise<KeysKnown> {
    return this.#call(NAME_SERVER_METHODS.keys, fingerprints, { timeoutMs });
  }

  onceDisconnected(listener: () => void): void {
    const isWatching = this.#onDisconnected !== null;
    this.#onDisconnected = listener;
    if (isWatching || this.#isClosed) return;
    const tell = (): void => {
      const latest = this.#onDisconnected;
      this.#onDisconnected = null;
      if (!this.#isClosed) latest?.();
    };
    const channel = this.#client.getChannel();
    if (channel.getConnectivityState(false) !== connectivityState.READY) queueMicrotask(tell);
    else channel.watchConnectivityState(connectivityState.READY, Number.POSITIVE_INFINITY, tell);
  }

  close(): void {
    this.#isClosed = true;
    this.#client.close();
  }

  #signatureOf(request: Registration | Unregistration): Record<string, string> {
    return this.#keys === null ? {} : signaturesOf(this.#keys.inUse.registration, request);
  }

  async #call<Request, Response>(
    method: Method<Request, Response, false>,
    request: Request,
    options: RpcOptions,
  ): Promise<Response> {
    // A call that is being retried may ask for routes while its process stops.
    if (this.#isClosed)
      throw new NameServerUnavailable(`name server ${this.address}: the connection is closed`);
    try {
      return await call(this.#client, method, request, options);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      const message = `name server ${this.address}: ${shortReason(error.message).message}`;
      throw new NameServerUnavailable(message, { cause: error.cause });
    }
  }
}
