/**
 * Finds the polls that may get a new message, so that a message costs the same however many others wait. A poll that has found
 * nothing is filed under its filter, or under each of its lite topics. If one poll of a filter finds nothing, so would the rest.
 */

import { advance } from '../../../../base/units.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { STEPS } from '../../../common/limits/consume.ts';
import type { LiteTopics } from '../lite/lite-topics.ts';
import type { Poll } from './poll.ts';
import type { QueueView } from './queue-survey.ts';

export interface IdlePollsOptions {
  readonly group: string;
  readonly topic: string;
  readonly lite: Pick<LiteTopics, 'orderKeysFor' | 'version'>;
}

/**
 * Invariant: a poll is either in `#others`, or in `#filed` and in the lists that its entry there names. No list is
 * empty.
 */
export class IdlePolls {
  readonly #state: DerivedState;
  readonly #options: IdlePollsOptions;
  /** Each list is in the order of filing. */
  readonly #byFilter = new Map<string, Set<Poll>>();
  readonly #byOrderKey = new Map<number, Set<Poll>>();
  readonly #filed = new Map<Poll, string | ReadonlySet<number>>();
  readonly #others = new Set<Poll>();
  /** The version of the lite subscriptions under which the lite polls were filed. */
  #version = '';

  constructor(state: DerivedState, options: IdlePollsOptions) {
    this.#state = state;
    this.#options = options;
  }

  /** From now on each round plans for the poll. */
  activate(poll: Poll): void {
    this.remove(poll);
    this.#others.add(poll);
  }

  file(poll: Poll): void {
    if (!this.#others.has(poll)) return;
    const only = this.#options.lite.orderKeysFor(poll.request);
    if (only !== null && only.size > STEPS.filedLiteTopicsMax) return;
    const filter = `${poll.request.isInQueueOrder === true} ${poll.matcher.name}`;
    this.#others.delete(poll);
    this.#filed.set(poll, only ?? filter);
    if (only === null) addTo(this.#byFilter, filter, poll);
    else for (const orderKey of only) addTo(this.#byOrderKey, orderKey, poll);
  }

  remove(poll: Poll): void {
    const keys = this.#filed.get(poll) ?? [];
    this.#others.delete(poll);
    this.#filed.delete(poll);
    if (typeof keys === 'string') takeFrom(this.#byFilter, keys, poll);
    else for (const orderKey of keys) takeFrom(this.#byOrderKey, orderKey, poll);
  }

  /**
   * @param empty the caller adds each poll whose plan has no message, before it takes the next
   * @returns null if any poll may get something
   */
  worthPlanning(views: readonly QueueView[], empty: ReadonlySet<Poll>): Iterable<Poll> | null {
    const { group, lite } = this.#options;
    const version = `${lite.version} ${this.#state.group(group)?.isWildcard}`;
    if (version !== this.#version)
      for (const [poll, keys] of this.#filed) if (typeof keys !== 'string') this.activate(poll);
    this.#version = version;
    if (views.some(({ due, isCut }) => due.length > 0 || isCut)) return null;
    const offers = this.#byOrderKey.size === 0 ? [] : this.#offersIn(views);
    return offers && distinct(this.#candidates(offers, empty));
  }

  *#candidates(offers: readonly Offer[], empty: ReadonlySet<Poll>): Generator<Poll> {
    for (const polls of [...this.#byFilter.values()]) {
      for (const poll of polls) {
        yield poll;
        if (empty.has(poll)) break;
      }
    }
    for (const [{ order }, orderKey] of offers) {
      for (const poll of this.#byOrderKey.get(orderKey) ?? []) {
        if (!order.mayTake(orderKey)) break;
        yield poll;
      }
    }
    yield* this.#others;
    // Plan one lite poll anyway, to move the consumer group past messages that no poll wants.
    const [first] = this.#filed;
    if (first !== undefined && typeof first[1] !== 'string') yield first[0];
  }

  /** @returns null if planning for all polls is less work, or a message is for all of them */
  #offersIn(views: readonly QueueView[]): readonly Offer[] | null {
    const offers: Offer[] = [];
    for (const view of views) {
      const { end, nextOffset, order, queueId } = view;
      if (offers.length + order.readyCount + end - nextOffset > this.#filed.size) return null;
      for (const { orderKey } of order.ready(null)) offers.push([view, orderKey]);
      for (let at = nextOffset; at < end; at = advance(at, 1)) {
        const orderKey = this.#state.queueUnit(this.#options.topic, queueId, at)?.orderKey;
        if (orderKey === undefined || orderKey === NO_ORDER) return null;
        offers.push([view, orderKey]);
      }
    }
    return offers;
  }
}

/** A lite topic that has a message. */
type Offer = readonly [view: QueueView, orderKey: number];

function* distinct(polls: Iterable<Poll>): Generator<Poll> {
  const seen = new Set<Poll>();
  for (const poll of polls) if (seen.size < seen.add(poll).size) yield poll;
}

function addTo<Key>(lists: Map<Key, Set<Poll>>, key: Key, poll: Poll): void {
  lists.set(key, (lists.get(key) ?? new Set<Poll>()).add(poll));
}

/** Also moves the list to the end of the map, so that filters that match the same messages take turns. */
function takeFrom<Key>(lists: Map<Key, Set<Poll>>, key: Key, poll: Poll): void {
  const polls = lists.get(key);
  lists.delete(key);
  if (polls?.delete(poll) && polls.size > 0) lists.set(key, polls);
}
