/** The sends of one turn to one topic with an idempotency window. Duplicates are recognised by their once keys. */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { KeyHolder } from '../../../../protocol/requests/once-keys.ts';
import { onceTimesOf } from '../../../../store/state/features/messages/once-times.ts';
import { DEDUP_WINDOW_MS } from '../../../../store/state/limits.ts';
import { quoted } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import {
  countedDigestOf,
  describeContents,
  differencesOf,
  differencesText,
} from '../once/contents.ts';
import type { KeyRegister, Ownership } from '../once/key-register.ts';
import { tryNamesOf } from '../once/own-keys.ts';
import { coveredFromMs, periodMsOf } from '../once/period.ts';
import { KeyedAttempt, type KeyedAttempts } from './keyed-attempt.ts';
import type { Attempt, MessagePlace, PendingSend } from './pending-send.ts';

export interface KeyedSendsOptions
  extends Pick<GroupContext, 'bodies' | 'counters' | 'settings' | 'state' | 'time'> {
  readonly keys: KeyRegister;
}

/** Invariant: every key that `take` claims stays claimed until `settle`. */
export class KeyedSends {
  /**
   * The idempotency window was enabled recently, so a retry's first attempt may have been stored without its key. Only
   * a search by id finds that attempt.
   */
  readonly needsIds: boolean;
  readonly #options: KeyedSendsOptions;
  readonly #attempts: KeyedAttempts;
  readonly #ownership: Ownership;
  readonly #nowMs: number;
  readonly #afterMs: number;
  #memoryFromMs: number | null = null;
  readonly #claimed: KeyedAttempt[] = [];
  readonly #settled: Promise<void>;
  #onSettled = (): void => {};

  /** @throws BrokerError unless this broker group owns the topic */
  constructor(options: KeyedSendsOptions, attempts: KeyedAttempts, topic: string) {
    this.#options = options;
    this.#attempts = attempts;
    this.#ownership = options.keys.ownershipOf(topic);
    this.#nowMs = options.time.nowMs();
    this.#afterMs = this.#nowMs - periodMsOf(options.state, topic);
    this.needsIds =
      onceTimesOf(options.state.tables, this.#ownership.topicNumber).uncheckedMs > 0 &&
      coveredFromMs(options.state, topic, this.#nowMs) >
        Math.max(this.#afterMs, this.#nowMs - DEDUP_WINDOW_MS);
    this.#settled = new Promise((resolve) => {
      this.#onSettled = resolve;
    });
  }

  /** Begins the searches, even if the send has to wait behind others. @throws BrokerError */
  waitsOf(send: PendingSend): Promise<void>[] {
    const waits: Promise<void>[] = [];
    for (const attempt of this.#attemptsOf(send)) {
      const wait =
        attempt.comparison ?? this.#options.keys.waitOf(this.#ownership, attempt, this.#afterMs);
      if (wait !== null) waits.push(wait);
    }
    return waits;
  }

  /**
   * Gives the repeats their first receipts, and claims the other keys. Requires that the send has no waits.
   * @returns the messages to store
   * @throws BrokerError
   */
  take(send: PendingSend): readonly Attempt[] {
    const attempts = this.#attemptsOf(send);
    for (const attempt of attempts) this.#judge(attempt, this.#countConflict);
    const fresh: Attempt[] = [];
    for (const attempt of attempts) {
      if (attempt.first !== null) continue;
      this.#options.keys.claim(attempt, this.#settled);
      this.#claimed.push(attempt);
      if (attempt.twin === null) fresh.push(attempt);
    }
    this.#count('repeats', attempts.length - fresh.length);
    return fresh;
  }

  /**
   * Judges the one message of a send as `take` does, but claims and counts nothing.
   * @returns a digest of the contents that count
   * @throws BrokerError
   */
  async rehearse(send: PendingSend): Promise<string> {
    for (let waits = this.waitsOf(send); waits.length > 0; waits = this.waitsOf(send))
      await Promise.all(waits);
    const attempt = this.#attemptsOf(send)[0]!; // a valid send has a message
    this.#judge(attempt, () => {});
    return countedDigestOf(this.#options, attempt.message);
  }

  /** Call this when the proposals of the turn have ended. */
  settle(): void {
    for (const attempt of this.#claimed) {
      this.#options.keys.release(attempt);
      const { twin } = attempt;
      if (twin?.place) attempt.first = { ...twin.place, messageId: twin.messageId, isOfKey: true };
      else if (twin !== null) attempt.first = twin.first;
    }
    this.#onSettled();
  }

  /** @throws BrokerError */
  #judge(attempt: KeyedAttempt, onConflict: () => void): void {
    const holder = attempt.finding?.holder;
    if (holder) attempt.first = this.#receiptFor(attempt, holder, onConflict);
    else if (attempt.first !== null) attempt.first = { ...attempt.first, isOfKey: true };
    else if (attempt.sinceMs !== null) this.#checkSince(attempt.key, attempt.sinceMs);
  }

  readonly #countConflict = (): void => this.#count('conflicts', 1);

  #count(kind: 'repeats' | 'conflicts', count: number): void {
    this.#options.keys.counter.add(this.#ownership.topic, kind, count);
  }

  #attemptsOf(send: PendingSend): readonly KeyedAttempt[] {
    if (send.attempts.every(isKeyed)) return send.attempts;
    const attempts = send.attempts.map((each) => this.#attempts.of(each, this.#nowMs));
    send.attempts = attempts;
    if (attempts.length === 1) return attempts;
    const firsts = new Map(attempts.toReversed().map((each) => [each.key, each]));
    for (const attempt of attempts) {
      const twin = firsts.get(attempt.key);
      if (twin === undefined || twin === attempt) continue;
      attempt.twin = twin;
      attempt.comparison = this.#compare(attempt, twin);
      // Avoid an unhandled rejection: the send awaits the comparison only when it is first in its line.
      attempt.comparison.catch(() => {});
    }
    return attempts;
  }

  async #compare(attempt: KeyedAttempt, twin: KeyedAttempt): Promise<void> {
    const first = await describeContents(this.#options, twin.message);
    const found = [
      ...(attempt.type === twin.type ? [] : ['type']),
      ...(await differencesOf(this.#options, first, attempt.message)),
    ];
    if (found.length > 0) {
      this.#count('conflicts', 1);
      const differences = differencesText(found);
      throw brokerError('onceKeyTwice', { key: quoted(attempt.key), differences });
    }
    attempt.comparison = null;
  }

  /** @throws BrokerError */
  #receiptFor(attempt: KeyedAttempt, holder: KeyHolder, onConflict: () => void): MessagePlace {
    const { brokerGroup, groupNumber, messageId, physicalOffset, queueId, queueOffset } = holder;
    const named = { key: quoted(attempt.key), messageId };
    // The first attempt may still roll back, so another sender must neither rely on its transaction nor decide it.
    if (holder.stage === 'undecided' && !isTryOf(attempt, holder))
      throw brokerError('onceUndecided', named);
    if (attempt.finding?.isEqual !== true) {
      onConflict();
      const differences = differencesText(attempt.finding?.differences ?? []);
      throw brokerError('onceKeyConflict', { ...named, differences });
    }
    const { recallHandle = attempt.message.isTransactional ? holder.transactionId : undefined } =
      holder;
    return {
      messageId,
      physicalOffset,
      queueId,
      queueOffset,
      isOfKey: true,
      ...(recallHandle !== undefined && { recallHandle }),
      ...(brokerGroup !== undefined && { brokerGroup, groupNumber: groupNumber ?? 0 }),
    };
  }

  /** @throws BrokerError */
  #checkSince(key: string, sinceMs: number): void {
    const { state } = this.#options;
    const { earlier, topic, topicNumber } = this.#ownership;
    this.#memoryFromMs ??= Math.max(
      coveredFromMs(state, topic, this.#nowMs),
      1 +
        Math.max(
          this.#afterMs,
          earlier.uncheckedMs,
          onceTimesOf(state.tables, topicNumber).uncheckedMs,
        ),
    );
    if (sinceMs >= this.#memoryFromMs) return;
    const [since, from] = [
      new Date(sinceMs).toISOString(),
      new Date(this.#memoryFromMs).toISOString(),
    ];
    throw brokerError('onceSinceTooEarly', { key: quoted(key), since, from });
  }
}

function isKeyed(attempt: Attempt): attempt is KeyedAttempt {
  return attempt instanceof KeyedAttempt;
}

/** A classic application can send one message object in two transactions, so its id proves nothing. */
function isTryOf(
  { finding, isClassic, message, sender }: KeyedAttempt,
  { tries }: KeyHolder,
): boolean {
  if (message.isTransactional !== true || finding?.isEqual !== true) return false;
  const { call, request } = tryNamesOf(message, sender);
  return tries.includes(request) || (!isClassic && tries.includes(call));
}
