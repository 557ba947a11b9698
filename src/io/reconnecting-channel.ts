/**
 * A gRPC channel that does not wait for a silent address. grpc-js has no time limit for connecting: if packets are
 * dropped it waits for minutes, if the peer accepts but stays silent it waits for ever, and meanwhile it does not resolve the
 * name again. So a machine that comes back at another address would stay unreachable.
 */
import {
  Channel,
  type ChannelCredentials,
  type ChannelInterface,
  type ChannelOptions,
  connectivityState,
} from '@grpc/grpc-js';

export interface ConnectLimits {
  /** If there is no connection after this time, the next call resolves the name and connects again. */
  readonly renewAfterMs: number;
  /** The earlier attempt continues for this long, because a slow resolver or link may still succeed. */
  readonly graceMs: number;
}

const CONNECT_LIMITS: ConnectLimits = { renewAfterMs: 3_000, graceMs: 27_000 };

export class ReconnectingChannel implements ChannelInterface {
  readonly #open: () => Channel;
  readonly #limits: ConnectLimits;
  #current: Channel;
  /** Earlier attempts that are still connecting, each with the timer that ends it. */
  readonly #earlier = new Map<Channel, NodeJS.Timeout>();
  #renewal: NodeJS.Timeout | null = null;

  constructor(
    address: string,
    credentials: ChannelCredentials,
    options: ChannelOptions,
    limits = CONNECT_LIMITS,
  ) {
    // In the shared pool, a new channel would wait for the same stuck connection.
    const own = { ...options, 'grpc.use_local_subchannel_pool': 1 };
    this.#open = () => new Channel(address, credentials, own);
    this.#limits = limits;
    this.#current = this.#open();
  }

  readonly createCall: ChannelInterface['createCall'] = (...given) => {
    const call = this.#best().createCall(...given);
    if (!isReady(this.#current))
      this.#renewal ??= setTimeout(() => this.#renew(), this.#limits.renewAfterMs).unref();
    return call;
  };

  getConnectivityState(tryToConnect: boolean): connectivityState {
    return this.#best().getConnectivityState(tryToConnect);
  }

  readonly watchConnectivityState: ChannelInterface['watchConnectivityState'] = (...given) =>
    this.#best().watchConnectivityState(...given);

  getTarget(): string {
    return this.#current.getTarget();
  }

  getChannelzRef() {
    return this.#current.getChannelzRef();
  }

  close(): void {
    if (this.#renewal !== null) clearTimeout(this.#renewal);
    this.#current.close();
    for (const channel of this.#earlier.keys()) this.#end(channel);
  }

  /** The first attempt that connects wins. Calls that wait for another one fail as unavailable. */
  #best(): Channel {
    if (this.#earlier.size === 0) return this.#current;
    const all = [this.#current, ...this.#earlier.keys()];
    const ready = all.find(isReady);
    if (ready === undefined) return this.#current;
    for (const timer of this.#earlier.values()) clearTimeout(timer);
    this.#earlier.clear();
    for (const channel of all) if (channel !== ready) channel.close();
    this.#current = ready;
    return ready;
  }

  #renew(): void {
    this.#renewal = null;
    const stuck = this.#best();
    const state = stuck.getConnectivityState(false);
    if (state === connectivityState.READY || state === connectivityState.IDLE) return;
    this.#current = this.#open();
    // A channel that has failed stays in that state while it tries again, also at a silent address.
    if (state !== connectivityState.CONNECTING) stuck.close();
    else
      this.#earlier.set(stuck, setTimeout(() => this.#expire(stuck), this.#limits.graceMs).unref());
  }

  #expire(channel: Channel): void {
    if (this.#best() !== channel) this.#end(channel);
  }

  #end(channel: Channel): void {
    clearTimeout(this.#earlier.get(channel));
    this.#earlier.delete(channel);
    channel.close();
  }
}

function isReady(channel: Channel): boolean {
  return channel.getConnectivityState(false) === connectivityState.READY;
}
