/**
 * The nodes that serve a topic, refreshed every 30 s and when all of them fail. Calls go to them in turn; a failed call
 * tries the next node until its deadline. Any node that a route has named can be asked for routes, so the seeds may die.
 */
import type { Clock } from '../../io/clock.ts';
import { delay } from '../../io/pause.ts';
import type { MessageQueue } from '../../protocol/grpc-v2/types.ts';
import { failureOf, isTransient, MessagingError, messagingErrorOf } from './messaging-error.ts';
import { type Answer, type CallLimits, type ChannelOptions, NodeChannel } from './node-channel.ts';

/** Official clients refresh their routes at the same age. */
const ROUTE_AGE_MS_MAX = 30_000;
/** After this time without an answer, the next node is tried. */
const ATTEMPT_MS_MAX = 3_000;
/** The pause after all nodes have failed once. */
const ROUND_PAUSE_MS = 200;
/** Nodes that are remembered beside the seeds, to be asked for routes. */
const MET_COUNT_MAX = 16;

export interface Place {
  readonly address: string;
  readonly queue: MessageQueue;
}

export interface RoutesOptions extends ChannelOptions {
  /** host:port of some nodes. */
  readonly seeds: readonly string[];
  readonly timeoutMs: number;
  readonly clock: Clock;
  /** Route queries say which address was dialled. RocketMQ's proxy builds its routes from that. */
  readonly namesAccessPoint?: boolean;
  /** Calls go only to the seeds, if the route has any of them. */
  readonly keepsToSeeds?: boolean;
}

interface KnownRoute {
  readonly places: Promise<readonly Place[]>;
  readonly untilMs: number;
}

interface RouteAnswer extends Answer {
  readonly messageQueues: readonly MessageQueue[];
}

export class Routes {
  readonly #options: RoutesOptions;
  readonly #channels = new Map<string, NodeChannel>();
  readonly #known = new Map<string, KnownRoute>();
  readonly #renewals = new Map<string, Promise<readonly Place[]>>();
  /** The node that gave the last route, the nodes of that route, and those of earlier ones. */
  #met: readonly string[] = [];
  #rotation = 0;

  constructor(options: RoutesOptions) {
    this.#options = options;
  }

  async placesOf(topic: string): Promise<readonly Place[]> {
    const nowMs = this.#options.clock.monotonicMs();
    const known = this.#known.get(topic);
    if (known !== undefined && nowMs < known.untilMs) return known.places;
    const deadline = { deadlineAtMs: this.#options.clock.wallMs() + this.#options.timeoutMs };
    const places =
      known === undefined
        ? this.#untilAnswered(deadline, () => this.#ask(topic, deadline))
        : known.places.then((old) => this.#renewed(topic, old, deadline));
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
    let places = await this.placesOf(topic);
    const first = this.#rotation++;
    const deadlineAtMs = this.#options.clock.wallMs() + timeoutMs;
    const deadline = { deadlineAtMs, signal: more.signal };
    return this.#untilAnswered(deadline, async (round) => {
      if (round > 0) places = await this.#renewed(topic, places, deadline);
      const rotated = places.map((_place, at) => places[(first + at) % places.length]!); // within it
      // A node has many queues. If it gives no answer, its other queues fail with it.
      const failed = new Map<string, unknown>();
      return this.#round(rotated, deadline, attemptMs, async (place, limits) => {
        const { address } = place;
        if (failed.has(address)) throw failed.get(address);
        try {
          return await attempt(this.channelTo(address), place, limits);
        } catch (error) {
          failed.set(address, error);
          throw error;
        }
      });
    });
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

  /** Fetches the route again, and keeps the old one if no node tells it. Calls that fail together share one query. */
  #renewed(topic: string, old: readonly Place[], deadline: CallLimits): Promise<readonly Place[]> {
    const renewal =
      this.#renewals.get(topic) ??
      this.#ask(topic, { deadlineAtMs: deadline.deadlineAtMs })
        .then((places) => {
          if (places instanceof MessagingError) return old;
          const untilMs = this.#options.clock.monotonicMs() + ROUTE_AGE_MS_MAX;
          this.#known.set(topic, { places: Promise.resolve(places), untilMs });
          return places;
        })
        .finally(() => this.#renewals.delete(topic));
    this.#renewals.set(topic, renewal);
    return renewal;
  }

  async #ask(topic: string, deadline: CallLimits): Promise<readonly Place[] | MessagingError> {
    const request = { topic: { name: topic } };
    const { keepsToSeeds, namesAccessPoint, seeds } = this.#options;
    const asked = [...new Set([...this.#met, ...seeds])];
    const answer = await this.#round(asked, deadline, ATTEMPT_MS_MAX, async (address, limits) => {
      const query = namesAccessPoint ? { ...request, endpoints: endpointsOf(address) } : request;
      const route = await this.channelTo(address).call<RouteAnswer>('queryRoute', query, limits);
      return { ...route, address };
    });
    if (answer instanceof MessagingError) return answer;
    const places = answer.messageQueues.flatMap((queue) => {
      const [address] = queue.broker?.endpoints?.addresses ?? [];
      return address === undefined ? [] : [{ address: `${address.host}:${address.port}`, queue }];
    });
    const met = [answer.address, ...places.map(({ address }) => address), ...this.#met];
    this.#met = [...new Set(met)].slice(0, MET_COUNT_MAX);
    const near = keepsToSeeds ? places.filter(({ address }) => seeds.includes(address)) : [];
    if (near.length > 0) return near;
    return places.length > 0
      ? places
      : new MessagingError(null, `No node serves topic "${topic}" now`);
  }

  async #untilAnswered<Response>(
    deadline: CallLimits,
    tryAll: (round: number) => Promise<Response | MessagingError>,
  ): Promise<Response> {
    for (let round = 0; ; round++) {
      const outcome = await tryAll(round);
      if (!(outcome instanceof MessagingError)) return outcome;
      if (this.#isFinal(outcome, deadline)) throw outcome;
      await delay(
        this.#options.clock,
        ROUND_PAUSE_MS,
        deadline.signal ?? new AbortController().signal,
      );
    }
  }

  /** Tries each target once. @returns the first answer, or the last failure */
  async #round<Target, Response extends Answer>(
    targets: readonly Target[],
    deadline: CallLimits,
    attemptMs: number,
    attempt: (target: Target, limits: CallLimits) => Promise<Response>,
  ): Promise<Response | MessagingError> {
    const { deadlineAtMs, signal } = deadline;
    for (let at = 0; ; at++) {
      signal?.throwIfAborted();
      const attemptAtMs = Math.min(deadlineAtMs, this.#options.clock.wallMs() + attemptMs);
      // The list is never empty.
      const outcome = await attempt(targets[at]!, { deadlineAtMs: attemptAtMs, signal }).then(
        (answer) => failureOf(answer.status) ?? answer,
        messagingErrorOf,
      );
      if (!(outcome instanceof MessagingError)) return outcome;
      signal?.throwIfAborted();
      if (at === targets.length - 1 || this.#isFinal(outcome, deadline)) return outcome;
    }
  }

  #isFinal(failure: MessagingError, { deadlineAtMs }: CallLimits): boolean {
    return !isTransient(failure) || this.#options.clock.wallMs() + ROUND_PAUSE_MS > deadlineAtMs;
  }
}

function endpointsOf(address: string): object {
  const at = address.lastIndexOf(':');
  const host = address.slice(0, at);
  const scheme = /^[\d.]+$/.test(host) ? IPV4 : DOMAIN_NAME;
  return { scheme, addresses: [{ host, port: Number(address.slice(at + 1)) }] };
}

const [IPV4, DOMAIN_NAME] = [1, 3];

export interface CallTimes {
  readonly timeoutMs?: number;
  readonly attemptMs?: number;
  readonly signal?: AbortSignal | undefined;
}
