/** Keeps the facts of a run, and checks what can be told at the moment of a delivery. The other checks run at its end. */
import { addressedCopiesOf, hasEvent, isAt, placeOfSeen, queuedCopiesOf } from './copies.ts';
import type { Excuse } from './excuses.ts';
import {
  type Account,
  type Advance,
  ANSWER_MS_MAX,
  type Contents,
  type Copy,
  type Decision,
  type Delivery,
  type Failure,
  type Fault,
  type Fixing,
  type Interval,
  type Lagging,
  type LagReport,
  type LeaderlessPull,
  type Letter,
  type Line,
  type Place,
  type Poll,
  type Reader,
  type Send,
  type Silence,
  SKEW_MS_MAX,
  type Start,
  type Subscription,
  type Violation,
} from './facts.ts';
import { count, type Tally } from './tally.ts';

export type { Delivery };

/** How a message is recognised: sends with the same body differ in their born time. */
export interface Stamp {
  readonly topic: string;
  readonly token: string;
  readonly bornMs: number;
}

export class Ledger {
  readonly sends: Send[] = [];
  readonly readers: Reader[] = [];
  /** By topic: since when it keeps what is unconsumed. */
  readonly keptFromMs = new Map<string, number>();
  /** By topic: since when an operator may have let its unconsumed messages expire. */
  readonly expiringFromMs = new Map<string, number>();
  readonly decisions: Decision[] = [];
  readonly faults: Fault[] = [];
  /** By node: when its replacement ended. */
  readonly replacedMs = new Map<string, number>();
  readonly fixings: Fixing[] = [];
  /** `topic create` or a move opens a spread topic in broker groups that have passed its sends on until then. */
  readonly openings: (Interval & { readonly topic: string })[] = [];
  /** While a broker group copied nothing from the catalogue. No send may fail for that. */
  readonly staleCopies: Interval[] = [];
  /** Broker groups could not reach each other. */
  readonly cuts: (Interval & { readonly parts: (from: string, to: string) => boolean })[] = [];
  readonly laggings: Lagging[] = [];
  readonly silences: Silence[] = [];
  readonly leaderlessPulls: LeaderlessPull[] = [];
  readonly polls: Poll[] = [];
  readonly starts: Start[] = [];
  readonly advances: Advance[] = [];
  readonly subscriptions: Subscription[] = [];
  readonly lagReports: LagReport[] = [];
  /** Faults and decisions, for the story of a message. */
  readonly events: Line[] = [];
  readonly violations: Violation[] = [];
  /** From when a standby heard nothing more until its main site was lost. */
  readonly siteLosses: (Interval & { readonly brokerGroups: readonly string[] })[] = [];
  /** The broker groups that were declared lost, and when each stopped. */
  readonly lostGroups: { readonly name: string; readonly lostMs: number }[] = [];
  readonly tally: Tally = {};
  lastDeliveryMs = 0;
  /** When a reader last failed a message for the first time. Endless retries do not advance it. */
  lastNewFailureMs = 0;
  readonly #failed = new Set<Account>();
  /** From then on, every consumer group has a running member. */
  faultsEndedMs = Infinity;
  readonly nowMs: () => number;
  /** Whether the run has several broker groups. */
  readonly hasSeveral: boolean;
  readonly #stamps = new Map<string, Send>();
  readonly #accounts = new Map<Reader, Map<Send, Account>>();
  readonly #letters = new Map<string, Letter>();

  constructor(nowMs: () => number, hasSeveral: boolean) {
    this.hasSeveral = hasSeveral;
    this.nowMs = nowMs;
  }

  begin(topic: string, { token, tag, amount }: Contents, isLite = false): Send {
    const atMs = this.nowMs();
    const equals = this.sends.filter((each) => each.token === token);
    for (const each of equals) each.isSingle = false;
    const send: Send = {
      isSingle: equals.length === 0,
      name: `${token}#${this.sends.length}`,
      topic,
      token,
      tag,
      amount,
      isLite,
      port: 'classic',
      firstTryMs: atMs,
      lastTryMs: atMs,
      okMs: null,
      dueMs: null,
      transaction: null,
      recall: null,
      mayBeRepetition: false,
      key: null,
      isLate: false,
      asked: [],
      passedOnCount: 0,
      nodes: new Set(),
      failures: [],
      mayBeRefused: false,
      receipt: null,
      places: [],
      triedMs: new Map(),
      copies: [],
      story: [],
    };
    this.sends.push(send);
    return send;
  }

  /** The bundle is judged for the retries of its producer, and the part for the copies that one try has made. */
  beginPart(bundle: Send, topic: string, contents: Contents): Send {
    const part = Object.assign(this.begin(topic, contents), { bundle, isSingle: false });
    for (const name of ['port', 'okMs', 'transaction', 'asked'] as const)
      Object.defineProperty(part, name, { get: () => bundle[name] });
    return part;
  }

  tried(send: Send, brokerGroup: string, node: string | null): void {
    if (node !== null) send.nodes.add(node);
    for (const each of [send, ...(send.parts ?? [])]) each.lastTryMs = this.nowMs();
    send.asked.push(brokerGroup);
  }

  /** @returns ends the silence */
  fallsSilent(who: Omit<Silence, keyof Interval>): () => void {
    const silence = { ...who, fromMs: this.nowMs(), untilMs: Infinity };
    this.silences.push(silence);
    return () => {
      silence.untilMs = this.nowMs();
    };
  }

  failed(send: Send, failure: Omit<Failure, 'untilMs'>): void {
    send.failures.push({ ...failure, untilMs: this.nowMs() });
    this.tell(send, `a try of ${failure.host} failed at ${failure.why}`);
  }

  /** @returns the fixing that was in force for the whole time */
  fixingOf(topic: string, fromMs: number, untilMs: number): Fixing | undefined {
    return this.fixings.find(
      (each) =>
        each.topic === topic &&
        each.untilMs <= fromMs &&
        !this.isDeleted(topic, each.untilMs + 1, untilMs),
    );
  }

  /** Whether the topic may have been deleted in that time. */
  isDeleted(topic: string, fromMs: number, untilMs: number): boolean {
    return this.decisions.some(
      (each) =>
        each.kind === 'topicDeletion' &&
        each.topic === topic &&
        each.untilMs >= fromMs &&
        each.fromMs <= untilMs,
    );
  }

  /** @returns the born time for a try or a copy of a send or a batch: the given one, unless another send of such a body has that */
  stamp(sent: Send | readonly Send[], wishedMs: number): number {
    const sends = [sent].flat().flatMap((send) => [send, ...(send.parts ?? [])]);
    let bornMs = wishedMs;
    while (sends.some((send) => (this.find({ ...send, bornMs }) ?? send) !== send)) bornMs++;
    for (const send of sends) {
      send.triedMs.set(bornMs, this.nowMs());
      this.#stamps.set(keyOf({ ...send, bornMs }), send);
    }
    return bornMs;
  }

  find(stamp: Stamp): Send | null {
    return this.#stamps.get(keyOf(stamp)) ?? null;
  }

  accountOf(reader: Reader, send: Send): Account {
    const accounts = this.#accounts.get(reader) ?? new Map<Send, Account>();
    this.#accounts.set(reader, accounts);
    const account = accounts.get(send) ?? {
      deliveries: [],
      receivedMs: [],
      consumedMs: [],
      doneMs: Infinity,
      heldUntilMs: 0,
      letters: [],
      replays: [],
    };
    accounts.set(send, account);
    return account;
  }

  /** @param place null: it is a copy in a retry topic */
  received(reader: Reader, stamp: Stamp, place: Place | null, askedMs: number): Delivery | null {
    const send = this.find(stamp);
    if (send === null) {
      this.violate('unknown', `${reader.name} got ${keyOf(stamp)}`, null, reader);
      return null;
    }
    const receivedMs = this.nowMs();
    this.lastDeliveryMs = receivedMs;
    const isRetry = addressedCopiesOf(send).some(({ bornMs }) => bornMs === stamp.bornMs);
    const stored = place === null || isRetry ? null : placeOfSeen(send, place);
    if (stored !== null) notePlace(send, stored);
    const delivery = { reader, send, place: stored, askedMs, receivedMs, acknowledgedMs: null };
    const account = this.accountOf(reader, send);
    account.deliveries.push(delivery);
    if (account.receivedMs.push(receivedMs) === 1)
      this.judges('a delivery is wanted and due', null);
    const problem = this.#problemOf(reader, send, stamp);
    if (problem !== null) this.violate(problem, `${reader.name} got ${send.name}`, send, reader);
    return delivery;
  }

  listenerFailed({ reader, send }: Pick<Delivery, 'reader' | 'send'>): void {
    const account = this.accountOf(reader, send);
    if (!this.#failed.has(account)) this.lastNewFailureMs = this.nowMs();
    this.#failed.add(account);
    this.tell(send, `${reader.name} fails it`);
  }

  consumed({ reader, send, receivedMs }: Delivery): void {
    const account = this.accountOf(reader, send);
    account.consumedMs.push(receivedMs);
    account.doneMs = Math.min(account.doneMs, this.nowMs());
  }

  acknowledged(delivery: Delivery, askedMs = this.nowMs()): void {
    delivery.acknowledgingMs ??= askedMs;
    delivery.acknowledgedMs ??= this.nowMs();
  }

  letterSeen(
    reader: Reader,
    send: Send,
    listed: Pick<Letter, 'brokerGroup' | 'letterOffset' | 'diedMs'>,
  ): Letter {
    const atMs = this.nowMs();
    const name = `${listed.letterOffset} in ${listed.brokerGroup} of ${listed.diedMs} ms`;
    const key = `${reader.name} ${send.name} ${name}`;
    const letter = this.#letters.get(key) ?? {
      ...listed,
      lastSeenMs: atMs,
      isReplayed: false,
      isGivenUp: false,
    };
    letter.lastSeenMs = atMs;
    if (this.#letters.has(key)) return letter;
    this.#letters.set(key, letter);
    this.accountOf(reader, send).letters.push(letter);
    this.tell(send, `${reader.name} has it as dead letter ${name}`);
    return letter;
  }

  /**
   * Counts a message that a check concerns.
   *
   * @param excuse why the check does not hold for it, from evidence about this message
   * @returns whether the check is to judge it
   */
  judges(check: string, excuse: Excuse | null): boolean {
    count(this.tally, check, excuse);
    return excuse === null;
  }

  /** @returns the conversion or retirement that had put the copy out of reach by then */
  leavingOf(send: Send, copy: Copy, untilMs = Infinity): Decision | undefined {
    return this.decisions.find(
      (each) =>
        each.kind === 'leftBehind' &&
        (each.topic ?? send.topic) === send.topic &&
        each.brokerGroups.includes(copy.brokerGroup) &&
        copy.storedMs <= each.untilMs &&
        each.fromMs <= untilMs,
    );
  }

  advanced(advance: Omit<Advance, 'untilMs'>): void {
    if (advance.toOffset > advance.fromOffset)
      this.advances.push({ ...advance, untilMs: this.nowMs() });
  }

  /** @param send null: it concerns all messages */
  tell(send: Send | null, text: string): void {
    (send?.story ?? this.events).push({ atMs: this.nowMs(), text });
  }

  violate(
    kind: Violation['kind'],
    what: string,
    send: Send | null,
    reader: Reader | null,
    other: Send | null = null,
  ): void {
    this.violations.push({ kind, sentence: `${what} at ${this.nowMs()} ms`, send, reader, other });
  }

  #problemOf(reader: Reader, send: Send, { bornMs }: Stamp): Violation['kind'] | null {
    const { dueMs, transaction } = send;
    if (!reader.accepts(send) || reader.isLite !== send.isLite) return 'unwanted';
    if (send.recall === 'done' || transaction?.outcome === 'rollback') return 'unwanted';
    // The log knows the outcome of a recall that got no OK, unless a failover has undone it.
    const held = send.copies.filter((copy) => copy.isHeld && copy.bornMs === bornMs);
    const isRecalled =
      held.length > 0 &&
      held.every((copy) => hasEvent(copy, 'recall') && !hasEvent(copy, 'siteLoss'));
    if (isRecalled) return 'unwanted';
    if (transaction?.outcome === 'open') return 'early';
    return dueMs !== null && this.nowMs() < dueMs - SKEW_MS_MAX ? 'early' : null;
  }
}

/** No try of it was stored later. */
export function storedUntilMs({ lastTryMs, okMs }: Send): number {
  return okMs ?? lastTryMs + ANSWER_MS_MAX;
}

/** An answer from a lost log may arrive after the loss, when its place names nothing any more. */
function notePlace(send: Send, place: Place): void {
  const copy = queuedCopiesOf(send).findLast((each) => isAt(each, place));
  if (copy !== undefined && hasEvent(copy, 'siteLoss')) return;
  if (!send.places.some((at) => isAt(at, place))) send.places.push(place);
}

function keyOf({ topic, token, bornMs }: Stamp): string {
  return `${topic} ${token} ${bornMs}`;
}
