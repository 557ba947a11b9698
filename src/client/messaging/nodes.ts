/**
 * The nodes that the client has called, and whether they answer. Calls avoid a silent node. A probe finds out when it is
 * back, so that no call of the application waits for it.
 */
import type { Clock } from '../../io/clock.ts';
import { CLIENT_TYPE } from '../../protocol/grpc-v2/enums.ts';
import { CALLS } from './limits.ts';
import { closedError, failureOf, MessagingError, messagingErrorOf } from './messaging-error.ts';
import type { Answer, CallLimits, Channel } from './node-channel.ts';

export interface NodesOptions {
  readonly clock: Clock;
  readonly openChannel: (address: string) => Channel;
  /** Called when a node begins or ceases to answer. @param failure null: it answers */
  readonly onContact: (address: string, failure: MessagingError | null) => void;
}

interface Node {
  readonly channel: Channel;
  /** null: no call has ended yet. */
  answers: boolean | null;
  probeAtMs: number;
}

export class Nodes {
  readonly #options: NodesOptions;
  readonly #nodes = new Map<string, Node>();
  #isClosed = false;

  constructor(options: NodesOptions) {
    this.#options = options;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  channelTo(address: string): Channel {
    return this.#nodeAt(address).channel;
  }

  isSilent(address: string): boolean {
    const node = this.#nodes.get(address);
    if (node?.answers !== false) return false;
    if (this.#options.clock.monotonicMs() >= node.probeAtMs) void this.#probe(address, node);
    return true;
  }

  /** Keeps the order, but for the silent ones, which come last. */
  answeringFirst<Place extends { readonly address: string }>(
    places: readonly Place[],
  ): readonly Place[] {
    const silent = places.filter(({ address }) => this.isSilent(address));
    return [...places.filter((place) => !silent.includes(place)), ...silent];
  }

  /** One call to one node. @throws the reason of the signal, or MessagingError if the client is closed */
  async attempt<Response extends Answer>(
    address: string,
    limits: CallLimits,
    call: (channel: Channel, limits: CallLimits) => Promise<Response>,
  ): Promise<Response | MessagingError> {
    limits.signal?.throwIfAborted();
    const node = this.#nodeAt(address);
    try {
      const answer = await call(node.channel, limits);
      this.#note(address, node, null);
      return failureOf(answer.status) ?? answer;
    } catch (error) {
      limits.signal?.throwIfAborted();
      if (this.#isClosed) throw closedError(true);
      const failure = messagingErrorOf(error);
      this.#note(address, node, failure);
      return failure;
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const { channel } of this.#nodes.values()) channel.close();
    this.#nodes.clear();
  }

  #nodeAt(address: string): Node {
    if (this.#isClosed) throw closedError();
    const known = this.#nodes.get(address);
    if (known !== undefined) return known;
    const node = { channel: this.#options.openChannel(address), answers: null, probeAtMs: 0 };
    this.#nodes.set(address, node);
    return node;
  }

  #note(address: string, node: Node, failure: MessagingError | null): void {
    if (node.answers === (failure === null)) return;
    node.answers = failure === null;
    node.probeAtMs = this.#options.clock.monotonicMs() + CALLS.probePeriodMs;
    this.#options.onContact(address, failure);
  }

  async #probe(address: string, node: Node): Promise<void> {
    const { clock } = this.#options;
    node.probeAtMs = Number.POSITIVE_INFINITY;
    try {
      await this.attempt(
        address,
        { deadlineAtMs: clock.wallMs() + CALLS.attemptMsMax },
        (channel, limits) =>
          channel.call('heartbeat', { clientType: CLIENT_TYPE.producer }, limits),
      );
    } catch (error) {
      if (!(error instanceof MessagingError)) throw error;
    }
    node.probeAtMs = clock.monotonicMs() + CALLS.probePeriodMs;
  }
}
