/**
 * Tells a repeated message from another one with the same id, by reading the candidates from the log and comparing them.
 * Once an id is sent a second time, its messages are indexed by sender and contents, so that a thousand producers with
 * equal ids do not read each other's messages.
 *
 * A candidate that cannot be read, or exceeds a limit, counts as a different message: storing twice is better than losing.
 */
import { CorruptionError } from '../../../../base/errors.ts';
import { LruCache } from '../../../../base/lru-cache.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { idTermOf } from '../../../../store/state/tables/messages/index-terms.ts';
import { RECENT_SENDS as LIMITS } from '../../../common/limits/produce.ts';
import {
  identityOfStored,
  isSameMessage,
  originOf,
  printOf,
} from '../../../common/message-identity.ts';
import type { LeaderTime } from '../../core/leader/leader-time.ts';
import { readCarriedAt } from '../../core/messages/message-reader.ts';
import type { TransactionSettings } from '../../core/messages/transaction-limits.ts';
import { firstOutcomesOf, isOfOtherSend, sendOf } from './first-outcome.ts';
import type { Attempt, MessagePlace, PendingSend } from './pending-send.ts';
import { PlaceIndex } from './place-index.ts';

/**
 * The messages of a send that can still match an earlier copy. A bounded number of copies per fingerprint is compared, and
 * each copy matches one message, so searching for further equal messages is pointless.
 */
export function worthLookingFor(attempts: readonly Attempt[]): readonly Attempt[] {
  if (attempts.length <= LIMITS.comparedMax) return attempts;
  // A fingerprint needs the decoded message, and equal messages have equal ids.
  const repeatCount = attempts.length - new Set(attempts.map(({ idHash }) => idHash)).size;
  if (repeatCount < LIMITS.comparedMax) return attempts;
  const countByPrint = new Map<number, number>();
  return attempts.filter(({ print }) => {
    const count = (countByPrint.get(print) ?? 0) + 1;
    countByPrint.set(print, count);
    return count <= LIMITS.comparedMax;
  });
}

export interface RecentSendsOptions {
  readonly replica: Replica;
  readonly time: LeaderTime;
  readonly transactions: TransactionSettings;
}

/**
 * Invariant: the index only suggests candidates. A message counts as a duplicate only after its record was read and
 * compared.
 */
export class RecentSends {
  readonly #options: RecentSendsOptions;
  readonly #replica: Replica;
  readonly #places = new PlaceIndex(LIMITS.indexedMax);
  /** For each id, the place of its newest indexed message, or the load in progress. */
  readonly #indexed = new LruCache<string, PhysicalOffset | Promise<void>>(LIMITS.loadedIdsMax);
  /** Places that `add` has indexed beyond the newest place in `#indexed`. */
  readonly #added = new Set<PhysicalOffset>();

  constructor(options: RecentSendsOptions) {
    this.#options = options;
    this.#replica = options.replica;
  }

  /** Must run before `find`, in the same turn. One search for all ids costs less than one for each. */
  markKnownIds(sends: readonly Pick<PendingSend, 'topic' | 'attempts'>[]): void {
    const all: Attempt[] = [];
    const topics: string[] = [];
    for (const { topic, attempts } of sends) {
      for (const attempt of attempts) {
        attempt.mayBeKnown = false;
        all.push(attempt);
        topics.push(topic);
      }
    }
    const idHashes = all.map(({ idHash }) => idHash);
    // Each is a position in the list.
    for (const at of this.#replica.state.maybeKnownIds(topics, idHashes))
      all[at]!.mayBeKnown = true;
  }

  /** @returns null if `attempt.first` is valid for this turn; else a promise after which to call again */
  find(attempt: Attempt): Promise<void> | null {
    if (attempt.first !== null) return null;
    attempt.isIdKnown = false;
    if (!attempt.mayBeKnown) return null;
    const { topic, messageId } = attempt.message;
    const [newest] = this.#replica.state.placesOfId(topic, idTermOf(messageId), 1);
    attempt.isIdKnown = newest !== undefined;
    if (newest === undefined) return null;
    const indexedUpTo = this.#indexed.get(attempt.idKey) ?? -1;
    if (typeof indexedUpTo !== 'number') return indexedUpTo;
    const loading =
      indexedUpTo < newest.physicalOffset
        ? this.#load(attempt, indexedUpTo, newest.physicalOffset)
        : null;
    if (loading !== null) return loading;
    const places = this.#placesOf(attempt);
    if (places.every((place) => attempt.compared?.includes(place))) return null;
    // Compare all places again: a hold that was released during the last comparison is valid only together with its
    // queued copy.
    return this.#compare(attempt, places);
  }

  /** Spares `find` the read of a message that was just stored. */
  add(attempt: Attempt, { physicalOffset }: MessagePlace): void {
    if (!attempt.isIdKnown) return;
    if (this.#added.size === LIMITS.loadedIdsMax) this.#added.clear();
    this.#added.add(physicalOffset);
    this.#places.add(attempt.print, physicalOffset);
  }

  /** The places that may hold the message, oldest first. */
  #placesOf(attempt: Attempt): readonly PhysicalOffset[] {
    const places = this.#places;
    const { message, print, sender } = attempt;
    const { dedupWindowStart } = this.#replica.state;
    const found = new Set(places.find(print, LIMITS.comparedMax));
    if (sender !== null) {
      // Version 0.1.0 did not store the sender.
      const nameless = printOf(message, originOf(message));
      for (const place of places.find(nameless, LIMITS.comparedMax)) found.add(place);
    }
    return [...found].filter((place) => place >= dedupWindowStart).sort((a, b) => a - b);
  }

  async #compare(attempt: Attempt, places: readonly PhysicalOffset[]): Promise<void> {
    const copies: StoredMessage[] = [];
    for (const place of places) {
      const stored = await this.#read(place);
      const identity = stored === null ? null : identityOfStored(stored);
      if (stored !== null && identity !== null && isSameMessage(attempt.identity, identity))
        copies.push(stored);
    }
    const { taken } = attempt;
    const { time, transactions } = this.#options;
    const context = { state: this.#replica.state, nowMs: time.nowMs(), transactions };
    const all = firstOutcomesOf(attempt, copies, context);
    // If two separate sends have stored this message, the application resends it on purpose. The log shows that even
    // after the nodes that took the sends have stopped.
    attempt.isRepeat ||= attempt.isClassic && new Set(all.map(sendOf)).size > 1;
    const outcomes = attempt.isRepeat ? all.filter((each) => !isOfOtherSend(each)) : all;
    attempt.first = outcomes.find(({ physicalOffset }) => !taken?.has(physicalOffset)) ?? null;
    if (attempt.first !== null) taken?.add(attempt.first.physicalOffset);
    attempt.compared = places;
  }

  /** Indexes the messages with the id that lie after the offset. @returns null if none had to be read */
  #load({ idKey, message }: Attempt, after: number, newest: PhysicalOffset): Promise<void> | null {
    const newer = this.#replica.state
      .placesOfId(message.topic, idTermOf(message.messageId), LIMITS.sameIdMax, after)
      .filter(({ physicalOffset }) => !this.#added.delete(physicalOffset));
    if (newer.length === 0) {
      this.#indexed.set(idKey, newest);
      return null;
    }
    const loading = this.#index(newer).then(() => this.#indexed.set(idKey, newest));
    this.#indexed.set(idKey, loading);
    return loading;
  }

  async #index(messages: readonly MessagePlace[]): Promise<void> {
    let sizeBytes = 0;
    for (const { physicalOffset: place } of messages) {
      if (sizeBytes > LIMITS.loadSizeBytesMax) return;
      const stored = await this.#read(place);
      const identity = stored === null ? null : identityOfStored(stored);
      if (identity === null) continue;
      sizeBytes += identity.body.length;
      this.#places.add(printOf(identity, identity.sender ?? identity.origin), place);
    }
  }

  /** Returns null if the record is gone or damaged. The scrubber reports damage, which must not fail a send. */
  async #read(place: PhysicalOffset): Promise<StoredMessage | null> {
    try {
      return await readCarriedAt(this.#replica, place);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      return null;
    }
  }
}
