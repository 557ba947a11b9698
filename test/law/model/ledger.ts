/** Keeps the facts of a run, and checks what can be told at the moment of a delivery. The rest is in law.ts. */
import {
  type Account,
  type Contents,
  type Decision,
  type Failure,
  type Fault,
  type Fixing,
  type LagReport,
  type Letter,
  type Line,
  type Place,
  type Poll,
  type Reader,
  type Send,
  SKEW_MS_MAX,
  type Span,
  type Violation,
} from './facts.ts';

/** How a message is recognised: sends with the same body differ in their born time. */
export interface Stamp {
  readonly topic: string;
  readonly token: string;
  readonly bornMs: number;
}

export interface Delivery {
  readonly reader: Reader;
  readonly send: Send;
  readonly receivedMs: number;
}

export class Ledger {
  readonly sends: Send[] = [];
  readonly readers: Reader[] = [];
  /** By topic: since when it keeps what is unconsumed. */
  readonly keptFromMs = new Map<string, number>();
  readonly decisions: Decision[] = [];
  readonly faults: Fault[] = [];
  readonly fixings: Fixing[] = [];
  /** `topic create` opens a spread topic in broker groups that have passed its sends on until then. */
  readonly openings: (Span & { readonly topic: string })[] = [];
  /** While a broker group copied nothing from the catalogue. No send may fail for that. */
  readonly staleCopies: Span[] = [];
  /** While a node was cut off from its broker group. */
  readonly cutOffs: (Span & { readonly brokerGroup: string })[] = [];
  /** When a leader was elected. */
  readonly electionsMs: number[] = [];
  readonly polls: Poll[] = [];
  readonly lagReports: LagReport[] = [];
  /** Faults and decisions, for the story of a message. */
  readonly events: Line[] = [];
  readonly violations: Violation[] = [];
  lastDeliveryMs = 0;
  hasLostSite = false;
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
      firstTryMs: atMs,
      lastTryMs: atMs,
      okMs: null,
      dueMs: null,
      transaction: null,
      recall: null,
      mayBeRepetition: false,
      key: null,
      asked: [],
      failures: [],
      mayBeRefused: false,
      receipt: null,
      places: [],
      story: [],
    };
    this.sends.push(send);
    return send;
  }

  tried(send: Send, brokerGroup: string): void {
    send.lastTryMs = this.nowMs();
    send.asked.push(brokerGroup);
  }

  failed(send: Send, failure: Omit<Failure, 'untilMs' | 'brokerGroup'>): void {
    send.failures.push({ ...failure, brokerGroup: send.asked.at(-1) ?? '', untilMs: this.nowMs() });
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

  /** @returns the born time for a try or a copy of the send: the given one, unless another send of its body has that */
  stamp(send: Send, wishedMs: number): number {
    let bornMs = wishedMs;
    while ((this.find({ ...send, bornMs }) ?? send) !== send) bornMs++;
    this.#stamps.set(keyOf({ ...send, bornMs }), send);
    return bornMs;
  }

  find(stamp: Stamp): Send | null {
    return this.#stamps.get(keyOf(stamp)) ?? null;
  }

  accountOf(reader: Reader, send: Send): Account {
    const accounts = this.#accounts.get(reader) ?? new Map<Send, Account>();
    this.#accounts.set(reader, accounts);
    const account = accounts.get(send) ?? {
      receivedMs: [],
      consumedMs: [],
      doneMs: Infinity,
      acknowledged: null,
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
    const isAt = (at: Place) =>
      at.brokerGroup === place?.brokerGroup &&
      at.queueId === place.queueId &&
      at.queueOffset === place.queueOffset;
    if (place !== null && !send.places.some(isAt)) send.places.push(place);
    this.accountOf(reader, send).receivedMs.push(receivedMs);
    const problem = this.#problemOf(reader, send, askedMs);
    if (problem !== null) this.violate(problem, `${reader.name} got ${send.name}`, send, reader);
    return { reader, send, receivedMs };
  }

  consumed({ reader, send, receivedMs }: Delivery): void {
    const account = this.accountOf(reader, send);
    account.consumedMs.push(receivedMs);
    account.doneMs = Math.min(account.doneMs, this.nowMs());
  }

  acknowledged({ reader, send, receivedMs }: Delivery): void {
    this.accountOf(reader, send).acknowledged = { receivedMs, atMs: this.nowMs() };
  }

  /** @param name tells the letter from others of the same send */
  letterSeen(reader: Reader, send: Send, name: string, diedMs: number): Letter {
    const atMs = this.nowMs();
    const key = `${reader.name} ${send.name} ${name}`;
    const letter = this.#letters.get(key) ?? {
      diedMs,
      lastSeenMs: atMs,
      isReplayed: false,
      isGivenUp: false,
    };
    letter.lastSeenMs = atMs;
    if (this.#letters.has(key)) return letter;
    this.#letters.set(key, letter);
    this.accountOf(reader, send).letters.push(letter);
    this.tell(send, `${reader.name} has it as dead letter ${name}`);
    if (this.#isClosed(reader, send, diedMs - SKEW_MS_MAX))
      this.violate('deadAndDone', `${reader.name} lost ${send.name}`, send, reader);
    return letter;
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

  #problemOf(reader: Reader, send: Send, askedMs: number): Violation['kind'] | null {
    const { dueMs, transaction } = send;
    if (!reader.accepts(send) || reader.isLite !== send.isLite) return 'unwanted';
    if (send.recall === 'done' || transaction?.outcome === 'rollback') return 'unwanted';
    if (transaction?.outcome === 'open') return 'early';
    if (dueMs !== null && this.nowMs() < dueMs - SKEW_MS_MAX) return 'early';
    if (this.#isStoredTwice(send)) return 'twice';
    return this.#isClosed(reader, send, askedMs) ? 'again' : null;
  }

  /** A node that is cut off still passes classic sends on, and nobody can ask it whether its answer has arrived. */
  #isRetryInDoubt({ asked, firstTryMs, lastTryMs, places, receipt }: Send): boolean {
    return (
      receipt?.queueId !== null &&
      this.cutOffs.some(
        ({ brokerGroup, fromMs, untilMs }) =>
          fromMs <= lastTryMs &&
          untilMs >= firstTryMs &&
          asked.includes(brokerGroup) &&
          places.every((place) => place.brokerGroup !== brokerGroup),
      )
    );
  }

  /** A retry is a new message if a decision has taken the first one, or a check is soon to come for it. */
  #isStoredTwice(send: Send): boolean {
    const { asked, firstTryMs, isSingle, key, places, topic, transaction } = send;
    if (!isSingle || places.length < 2) return false;
    const untilMs = storedUntilMs(send);
    // In a spread topic, each broker group recognises the retries that its own nodes get.
    const hasOwner =
      key?.by === 'messageGroup' ||
      send.isLite ||
      this.fixingOf(topic, firstTryMs, untilMs) !== undefined;
    const isOpened = this.openings.some(
      (each) => each.topic === topic && each.untilMs >= firstTryMs && each.fromMs <= untilMs,
    );
    if (!hasOwner && (isOpened || places.length <= new Set(asked).size)) return false;
    // A classic retry names its own queue, and is stored again if another broker group owns that.
    const differ = (name: keyof Place) =>
      new Set(places.map((each) => each[name])).size === places.length;
    if (
      send.receipt?.queueId !== null &&
      key === null &&
      differ('queueId') &&
      differ('brokerGroup')
    )
      return false;
    if (this.#isRetryInDoubt(send)) return false;
    if (transaction !== null && untilMs - firstTryMs >= HALF_RETRY_MS - SKEW_MS_MAX) return false;
    // A try that got no answer may still be on its way when a later one has its OK.
    const lateMs = Math.max(untilMs, ...send.failures.map(({ fromMs }) => fromMs + ANSWER_MS_MAX));
    return !this.decisions.some((each) => {
      // The size limit takes a message as soon as it is consumed, which can be before the retry.
      const takesNew = ['purge', 'topicDeletion', 'sizeLimit', 'leftBehind'].includes(each.kind);
      return takesNew && each.untilMs >= firstTryMs && each.fromMs <= lateMs;
    });
  }

  #isClosed(reader: Reader, send: Send, askedMs: number): boolean {
    const { acknowledged, replays } = this.accountOf(reader, send);
    if (!reader.acknowledgesEach || acknowledged === null || send.places.length > 1) return false;
    // Another broker group may have a second copy that this reader has not had yet.
    if (this.hasSeveral && send.asked.length > 1) return false;
    const reopenings = this.decisions.filter(
      (each) => 'group' in each && each.group === reader.group,
    );
    const isReopened = [...replays, ...reopenings].some(
      ({ untilMs }) => untilMs >= acknowledged.receivedMs - ANSWER_MS_MAX,
    );
    return acknowledged.atMs < askedMs && !isReopened;
  }
}

/** An answer is on its way for so long at most. */
const ANSWER_MS_MAX = 10_000;

/** No try of it was stored later. */
export function storedUntilMs({ lastTryMs, okMs }: Send): number {
  return okMs ?? lastTryMs + ANSWER_MS_MAX;
}

/** Half of the time until the first check of a transaction (docs/messages.md#repeated-sends). */
const HALF_RETRY_MS = 3_000;

function keyOf({ topic, token, bornMs }: Stamp): string {
  return `${topic} ${token} ${bornMs}`;
}
