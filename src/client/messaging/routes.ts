/**
 * The nodes that serve a topic, refreshed every 30 s. Calls go to them in turn; a failed call tries the next node until
 * its deadline.
 */
import type { Clock } from '../../io/clock.ts';
import { delay } from '../../io/pause.ts';
import type { MessageQueue } from '../../protocol/grpc-v2/types.ts';
import { failureOf, isTransient, MessagingError, troubleOf } from './messaging-error.ts';
import { type Answer, type CallLimits, type ChannelOptions, NodeChannel } from './node-channel.ts';

/** As official clients do. */
const ROUTE_AGE_MS_MAX = 30_000;
/** After this time without an answer, the next node is tried. */
const ATTEMPT_MS_MAX = 3_000;
/** After all nodes have failed once. */
const ROUND_PAUSE_MS = 200;

export interface Place {
  readonly address: string;
  readonly queue: MessageQueue;
}

export interface RoutesOptions extends ChannelOptions {
  /** host:port of some nodes. */
  readonly seeds: readonly string[];
  readonly timeoutMs: number;
  readonly clock: Clock;
}

interface KnownRoute {
  readonly places: Promise<readonly Place[]>;
  readonly untilMs: number;
}

export class Routes {
  readonly #options: RoutesOptions;
  readonly #channels = new Map<string, NodeChannel>();
  readonly #known = new Map<string, KnownRoute>();
  #turn = 0;

  constructor(options: RoutesOptions) {
    this.#options = options;
  }

  async placesOf(topic: string): Promise<readonly Place[]> {
    const nowMs = this.#options.clock.monotonicMs();
    const known = this.#known.get(topic);
    if (known !== undefined && nowMs < known.untilMs) return known.places;
    const places = this.#ask(topic);
    this.#known.set(topic, { places, untilMs: nowMs + ROUTE_AGE_MS_MAX });
    try {
      return await places;
    } catch (error) {
      this.#known.delete(topic);
      throw error;
    }
  }

  /** Each call begins with another node. @throws MessagingError */
  async call<Response extends Answer>(
    topic: string,
    attempt: (channel: NodeChannel, place: Place, limits: CallLimits) => Promise<Response>,
    { timeoutMs = this.#options.timeoutMs, attemptMs = ATTEMPT_MS_MAX, ...more }: CallTimes = {},
  ): Promise<Response> {
    const places = await this.placesOf(topic);
    const first = this.#turn++;
    const inTurn = places.map((_place, at) => places[(first + at) % places.length]!); // within it
    const deadlineAtMs = this.#options.clock.wallMs() + timeoutMs;
    const deadline = { deadlineAtMs, signal: more.signal };
    return this.#untilAnswered(inTurn, deadline, attemptMs, (place, limits) =>
      attempt(this.channelTo(place.address), place, limits),
    );
  }

  channelTo(address: string): NodeChannel {
    const known = this.#channels.get(address);
    if (known !== undefined) return known;
    const channel = new NodeChannel(address, this.#options);
    this.#channels.set(address, channel);
    return channel;
  }

  close(): void {
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  async #ask(topic: string): Promise<readonly Place[]> {
    const { clock, seeds, timeoutMs } = this.#options;
    const request = { topic: { name: topic } };
    const deadline = { deadlineAtMs: clock.wallMs() + timeoutMs };
    const answer = await this.#untilAnswered(seeds, deadline, ATTEMPT_MS_MAX, (address, limits) =>
      this.channelTo(address).call<Answer & { readonly messageQueues: readonly MessageQueue[] }>(
        'queryRoute',
        request,
        limits,
      ),
    );
    const places = answer.messageQueues.flatMap((queue) => {
      const [address] = queue.broker?.endpoints?.addresses ?? [];
      return address === undefined ? [] : [{ address: `${address.host}:${address.port}`, queue }];
    });
    if (places.length > 0) return places;
    throw new MessagingError(null, `No node serves topic "${topic}" now`);
  }

  async #untilAnswered<Target, Response extends Answer>(
    targets: readonly Target[],
    { deadlineAtMs, signal = NEVER }: CallLimits,
    attemptMs: number,
    attempt: (target: Target, limits: CallLimits) => Promise<Response>,
  ): Promise<Response> {
    const { clock } = this.#options;
    for (let tries = 1; ; tries++) {
      const target = targets[(tries - 1) % targets.length]!; // never empty
      const attemptAtMs = Math.min(deadlineAtMs, clock.wallMs() + attemptMs);
      const outcome = await attempt(target, { deadlineAtMs: attemptAtMs, signal }).then(
        (answer) => failureOf(answer.status) ?? answer,
        troubleOf,
      );
      if (!(outcome instanceof MessagingError)) return outcome;
      signal.throwIfAborted();
      if (!isTransient(outcome) || clock.wallMs() + ROUND_PAUSE_MS > deadlineAtMs) throw outcome;
      if (tries % targets.length === 0) await delay(clock, ROUND_PAUSE_MS, signal);
    }
  }
}

const NEVER = new AbortController().signal;

export interface CallTimes {
  readonly timeoutMs?: number;
  readonly attemptMs?: number;
  readonly signal?: AbortSignal | undefined;
}
