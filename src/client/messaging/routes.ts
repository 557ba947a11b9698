/**
 * Takes a call to the leader of a broker group, and to the other nodes while that fails, until its deadline. Routes are
 * refreshed in the background. Any node that a route has named can be asked for routes, so the seeds may die.
 */
import { randomInt } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { offAbort, onAbort } from '../../base/abort-listeners.ts';
import { delay } from '../../io/pause.ts';
import { ADDRESS_SCHEME } from '../../protocol/grpc-v2/enums.ts';
import { CALLS } from './limits.ts';
import { afterAttempts, closedError, isTransient, MessagingError } from './messaging-error.ts';
import type { Answer, CallLimits, Channel } from './node-channel.ts';
import { Nodes, type NodesOptions } from './nodes.ts';
import {
  addressesOf,
  type BrokerGroup,
  type Route,
  type RouteAnswer,
  routeAt,
  routeIn,
} from './route.ts';

export interface RoutesOptions extends NodesOptions {
  /** host:port of some nodes. */
  readonly seeds: readonly string[];
  /** The time for a call with all its retries. */
  readonly timeoutMs: number;
  /** The seeds are the nodes of this broker group, and calls go only there. */
  readonly brokerGroup?: string | undefined;
  readonly onLeader: (brokerGroup: string, address: string) => void;
}

/** A call over all its attempts. */
export interface Course {
  /** A verb for error messages. */
  readonly what: string;
  readonly topic: string;
  /** Where the call begins, and afterwards where it has ended. Absent: in any broker group. */
  brokerGroup?: string | undefined;
  /** When it must not go on in another broker group. Absent: it always may. */
  readonly stays?: 'always' | 'inDoubt' | undefined;
  /** An attempt may have taken effect. */
  isInDoubt?: boolean;
  /** Monotonic. */
  deadlineAtMs?: number | undefined;
  /** How long the broker may keep each attempt waiting on purpose. */
  readonly waitMs?: number;
  readonly signal?: AbortSignal | undefined;
  readonly onRetry?: (failure: MessagingError) => void;
}

export interface Place {
  readonly address: string;
  readonly brokerGroup: BrokerGroup;
}

type Attempt<Response> = (channel: Channel, limits: CallLimits, place: Place) => Promise<Response>;

export class Routes {
  readonly nodes: Nodes;
  readonly #options: RoutesOptions;
  readonly #known = new Map<string, { readonly route: Route; askedAtMs: number }>();
  readonly #queries = new Map<string, Promise<Route>>();
  /** The name of each broker group's leader, from the latest answer that told it. */
  readonly #leaders = new Map<string, string>();
  /** When each broker group last let a call run out of time. */
  readonly #failedAtMs = new Map<string, number>();
  readonly #closing = new AbortController();
  /** The node that gave the last route, the nodes of that route, and those of earlier ones. */
  #met: readonly string[] = [];
  #rotation = 0;

  constructor(options: RoutesOptions) {
    this.#options = options;
    this.nodes = new Nodes(options);
    setMaxListeners(0, this.#closing.signal);
  }

  /** @returns null if the route has yet to be fetched */
  known(topic: string, ageMsMax: number = CALLS.routeAgeMsMax): Route | null {
    const known = this.#known.get(topic);
    const nowMs = this.#options.clock.monotonicMs();
    if (known !== undefined && nowMs - known.askedAtMs >= ageMsMax) {
      known.askedAtMs = nowMs;
      // The old route stays. Calls fail for the same reason, and report it.
      this.#query(topic, false).catch(expectMessagingError);
    }
    return known?.route ?? null;
  }

  /** @throws MessagingError */
  async routeOf(topic: string, signal?: AbortSignal): Promise<Route> {
    return this.known(topic) ?? unlessAborted(this.#query(topic, true), signal);
  }

  /** Each in turn, among those that answer. */
  anyOf(brokerGroups: readonly BrokerGroup[]): BrokerGroup {
    const answering = brokerGroups.filter(({ nodes }) =>
      nodes.some(({ address }) => !this.nodes.isSilent(address)),
    );
    const sinceMs = this.#options.clock.monotonicMs() - CALLS.routeAgeMsMax;
    const fit = answering.filter(
      ({ name, takesSends }) => takesSends && (this.#failedAtMs.get(name) ?? sinceMs) <= sinceMs,
    );
    const choice = [fit, answering].find(({ length }) => length > 0) ?? brokerGroups;
    return choice[this.#rotation++ % choice.length]!; // a route has one
  }

  /** @throws MessagingError, or the reason of the signal */
  async call<Response extends Answer>(
    course: Course,
    attempt: Attempt<Response>,
  ): Promise<Response> {
    const { topic } = course;
    let route = this.known(topic) ?? (await this.routeOf(topic, course.signal));
    course.brokerGroup ??= this.anyOf(route.brokerGroups).name;
    return this.#untilAnswered(course, async (tried, limits) => {
      if (tried.size > 0) route = this.known(topic, CALLS.routeAgeMsMin) ?? route;
      const place = this.#placesOf(route, course).find(({ address }) => !tried.has(address));
      if (place === undefined) return null;
      tried.add(place.address);
      course.brokerGroup = place.brokerGroup.name;
      return this.nodes.attempt(place.address, limits, async (channel) => {
        const answer = await attempt(channel, limits, place);
        this.#noteLeader(topic, place.brokerGroup, answer.status?.leader);
        return answer;
      });
    });
  }

  /** A call that any node of the topic can serve. @throws MessagingError */
  ask<Response extends Answer>(course: Course, method: string, request: object): Promise<Response> {
    return this.call(course, (channel, limits) => channel.call<Response>(method, request, limits));
  }

  close(): void {
    this.#closing.abort(closedError(true));
    this.nodes.close();
  }

  /** Best first. */
  #placesOf({ brokerGroups, hasExtras }: Route, course: Course): readonly Place[] {
    const own = brokerGroups.filter(({ name }) => name === course.brokerGroup);
    const isInDoubt = course.stays === 'inDoubt' && course.isInDoubt === true && hasExtras;
    const stays = own.length > 0 && (course.stays === 'always' || isInDoubt);
    const allowed = stays ? own : new Set([...own, ...brokerGroups]);
    const places = [...allowed].flatMap((brokerGroup) => {
      const leader = this.#leaders.get(brokerGroup.name);
      return brokerGroup.nodes
        .toSorted((a, b) => Number(b.name === leader) - Number(a.name === leader))
        .map(({ address }) => ({ address, brokerGroup }));
    });
    return this.nodes.answeringFirst(places);
  }

  #noteLeader(
    topic: string,
    { name, nodes }: BrokerGroup,
    leader: string | null | undefined,
  ): void {
    if (!leader || leader === this.#leaders.get(name)) return;
    const address = nodes.find((node) => node.name === leader)?.address;
    if (address === undefined) this.known(topic, CALLS.probePeriodMs);
    else {
      this.#leaders.set(name, leader);
      this.#options.onLeader(name, address);
    }
  }

  /** Calls that need the route at the same time share one query. */
  #query(topic: string, isPatient: boolean): Promise<Route> {
    const query =
      this.#queries.get(topic) ??
      this.#fetch(topic, isPatient).finally(() => this.#queries.delete(topic));
    this.#queries.set(topic, query);
    return query;
  }

  async #fetch(topic: string, isPatient: boolean): Promise<Route> {
    const { brokerGroup, clock, seeds } = this.#options;
    const course = { what: 'the query for a route', topic };
    const answer = await this.#untilAnswered(course, async (tried, limits) => {
      const asked = [...this.#met, ...seeds].map((address) => ({ address }));
      const { address } =
        this.nodes.answeringFirst(asked).find((each) => !tried.has(each.address)) ?? {};
      if (address === undefined && !isPatient)
        throw new MessagingError(null, 'No node tells the route');
      if (address === undefined) return null;
      tried.add(address);
      // RocketMQ's proxy builds its routes from the address that was dialled.
      const query = { topic: { name: topic }, endpoints: endpointsOf(address) };
      const outcome = await this.nodes.attempt(address, limits, (channel) =>
        channel.call<RouteAnswer>('queryRoute', query, limits),
      );
      if (outcome instanceof MessagingError) return outcome;
      const route = routeIn(outcome);
      if (route.brokerGroups.length > 0) return { address, route };
      return new MessagingError(null, `No node serves topic "${topic}" now`);
    }).catch((error: unknown) => {
      // Nothing of the call that needs the route has left.
      throw afterAttempts(expectMessagingError(error), false);
    });
    const route =
      brokerGroup === undefined ? answer.route : routeAt(answer.route, seeds, brokerGroup);
    const met = [answer.address, ...addressesOf(route), ...this.#met];
    this.#met = [...new Set(met)].slice(0, CALLS.metCountMax);
    this.#known.set(topic, { route, askedAtMs: clock.monotonicMs() });
    for (const each of route.brokerGroups)
      if (each.nodes.some(({ name }) => name === each.leader))
        this.#noteLeader(topic, each, each.leader);
    return route;
  }

  /** @param tryNext makes one attempt at a node that is not in `tried`, and adds it; null if there is none */
  async #untilAnswered<Response>(
    course: Course,
    tryNext: (tried: Set<string>, limits: CallLimits) => Promise<Response | MessagingError | null>,
  ): Promise<Response> {
    const { clock, timeoutMs } = this.#options;
    const { signal, waitMs = 0 } = course;
    course.deadlineAtMs ??= clock.monotonicMs() + timeoutMs + waitMs;
    const { deadlineAtMs } = course;
    const tried = new Set<string>();
    let last = new MessagingError(null, 'No node was tried');
    for (let attemptCount = 0, busyCount = 0; ;) {
      const attemptMs = Math.min(deadlineAtMs - clock.monotonicMs(), CALLS.attemptMsMax + waitMs);
      const outcome = await tryNext(tried, { deadlineAtMs: clock.wallMs() + attemptMs, signal });
      if (outcome !== null && !(outcome instanceof MessagingError)) return outcome;
      let pauseMs: number = CALLS.roundPauseMs;
      if (outcome instanceof MessagingError) {
        attemptCount++;
        last = outcome;
        course.isInDoubt ||= last.isInDoubt;
        pauseMs = last.reason === 'unavailable' ? 0 : busyPauseMs(last, busyCount++);
      }
      const isLate = clock.monotonicMs() + pauseMs + CALLS.attemptMsMin > deadlineAtMs;
      if (isLate && last.reason === 'unavailable') {
        const { brokerGroup, what } = course;
        if (brokerGroup !== undefined) this.#failedAtMs.set(brokerGroup, clock.monotonicMs());
        const message = `No answer to ${what} within ${timeoutMs + waitMs} ms after ${attemptCount} attempts${brokerGroup ? `, through broker group ${brokerGroup}` : ''}: ${last.message}`;
        throw afterAttempts(last, course.isInDoubt === true, message);
      }
      if (isLate || !isTransient(last)) throw afterAttempts(last, course.isInDoubt === true);
      if (outcome !== null) course.onRetry?.(last);
      if (pauseMs === 0) continue;
      // A node that is busy is asked again: the others would only pass the call on to the same leader.
      tried.clear();
      await delay(clock, pauseMs, signal ?? this.#closing.signal);
    }
  }
}

/** The clients that were refused together must not return together. A quota says how long to wait. */
function busyPauseMs({ status }: MessagingError, earlierCount: number): number {
  const ownMs = Math.min(CALLS.busyPauseMsMax, CALLS.busyPauseMsMin * 2 ** earlierCount);
  return Number(status?.values?.['waitMs'] ?? 0) + randomInt(ownMs >> 1, ownMs + 1);
}

/** @throws any other error, which is a bug */
export function expectMessagingError(error: unknown): MessagingError {
  if (error instanceof MessagingError) return error;
  throw error;
}

function unlessAborted<Result>(
  work: Promise<Result>,
  signal: AbortSignal | undefined,
): Promise<Result> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    onAbort(signal, abort);
    work.finally(() => offAbort(signal, abort)).then(resolve, reject);
  });
}

function endpointsOf(address: string): object {
  const at = address.lastIndexOf(':');
  const host = address.slice(0, at);
  const scheme = /^[\d.]+$/.test(host) ? ADDRESS_SCHEME.ipv4 : ADDRESS_SCHEME.domainName;
  return { scheme, addresses: [{ host, port: Number(address.slice(at + 1)) }] };
}
