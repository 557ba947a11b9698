/**
 * A client's own record of its messages, and what contradicts the promises. `prove` feeds it while it runs, and the fault
 * suite from a history. It is for one consumer group of each topic, and all its times are on one clock.
 *
 * Memory is bounded by the messages that are still open, plus the latest finished ones.
 */

export const FINDING_KINDS = [
  'lost',
  'partial',
  'storedTwice',
  'reordered',
  'early',
  'rolledBack',
  'redelivered',
  'damaged',
  'unsent',
] as const;
export type FindingKind = (typeof FINDING_KINDS)[number];

export interface Finding {
  readonly kind: FindingKind;
  readonly id: string;
  readonly what: string;
}

export interface Sending {
  /** It must not be delivered earlier. */
  readonly dueAtMs?: number | undefined;
  /** The messages of one group are sent one at a time. */
  readonly messageGroup?: string | undefined;
  /** The ids of all messages of its bundle. */
  readonly bundle?: readonly string[] | undefined;
}

/** `aborted`: rolled back, or certainly refused. `unknown`: it may be stored, now or later. */
export type SendOutcome = 'acknowledged' | 'aborted' | 'unknown';

export interface Sighting {
  /** null: some copy of the message. */
  readonly place: string | null;
  /** When the consumer began to ask, and when it had the message. */
  readonly askedAtMs: number;
  readonly atMs: number;
  readonly isIntact: boolean;
}

export interface LedgerOptions {
  readonly onFinding: (finding: Finding) => void;
  /** How many finished messages are remembered. */
  readonly finishedCountMax: number;
  /** The fate of a message that has no entry, because it is forgotten or was never sent. */
  readonly fateOf: (id: string) => 'consumed' | 'aborted' | 'unsent';
}

interface Copy {
  place: string | null;
  confirmedAtMs: number;
}

interface Entry extends Sending {
  readonly sequence: number;
  outcome: SendOutcome | null;
  mayRepeat: boolean;
  /** It was acknowledged, or another part of its bundle has come. */
  isOwed: boolean;
  isDelivered: boolean;
  isFinished: boolean;
  readonly copies: Copy[];
}

export class Ledger {
  readonly counts = {
    sent: 0,
    acknowledged: 0,
    aborted: 0,
    unknown: 0,
    retried: 0,
    /** Messages, however often each came. */
    delivered: 0,
    /** The places at which messages were seen. */
    copies: 0,
    /** Copies whose acknowledgement the server confirmed. */
    confirmed: 0,
    /** Second copies of messages whose send was retried. No promise excludes them. */
    retryCopies: 0,
    /** Known to be stored, and not delivered yet. */
    owed: 0,
  };
  readonly #options: LedgerOptions;
  readonly #entries = new Map<string, Entry>();
  /** Rings of ids. Retried messages have their own, because a second copy may come much later. */
  readonly #finished = { ids: [] as string[], count: 0 };
  readonly #finishedRetries = { ids: [] as string[], count: 0 };
  /** The latest delivered message of each message group. */
  readonly #latest = new Map<string, { readonly id: string; readonly sequence: number }>();

  constructor(options: LedgerOptions) {
    this.#options = options;
  }

  get openCount(): number {
    return this.#entries.size - this.#finished.ids.length - this.#finishedRetries.ids.length;
  }

  /** Call it before the first try. */
  sending(id: string, { bundle, dueAtMs, messageGroup }: Sending = {}): void {
    this.#entries.set(id, {
      bundle,
      isOwed: false,
      dueAtMs,
      messageGroup,
      sequence: this.counts.sent++,
      outcome: null,
      mayRepeat: false,
      isDelivered: false,
      isFinished: false,
      copies: [],
    });
  }

  /** From now on a second copy breaks no promise. */
  retrying(id: string): void {
    const entry = this.#entries.get(id);
    if (entry === undefined || entry.mayRepeat) return;
    entry.mayRepeat = true;
    this.counts.retried++;
  }

  answered(id: string, outcome: SendOutcome): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.outcome = outcome;
    this.counts[outcome]++;
    if (outcome === 'acknowledged') this.#owe(entry);
    if (outcome === 'aborted' && entry.isDelivered) this.#find('rolledBack', id, 'was delivered');
    this.#maybeFinish(id, entry);
  }

  /** A receipt or a disk names a place of the message. */
  placed(id: string, place: string): void {
    const entry = this.#entries.get(id);
    if (entry !== undefined) this.#copyAt(id, entry, place);
  }

  delivered(id: string, sighting: Sighting): void {
    const { askedAtMs, atMs, isIntact, place } = sighting;
    const entry = this.#entries.get(id);
    if (!isIntact) this.#find('damaged', id, 'came with another body');
    if (entry === undefined) {
      const fate = this.#options.fateOf(id);
      if (fate === 'unsent' && isIntact) this.#find('unsent', id, 'came, and nobody sent it');
      if (fate === 'aborted') this.#find('rolledBack', id, 'was delivered');
      if (fate === 'consumed') this.#find('redelivered', id, 'came again long after its end');
      return;
    }
    const { confirmedAtMs } = this.#copyAt(id, entry, place);
    // Without a place, this may be the other copy of a retried send.
    if (confirmedAtMs < askedAtMs && (place !== null || !entry.mayRepeat)) {
      const afterMs = Math.round(atMs - confirmedAtMs);
      this.#find('redelivered', id, `came again ${afterMs} ms after its acknowledgement`);
    }
    if (!entry.isDelivered) this.#onFirstDelivery(id, entry, atMs);
  }

  /** The server has confirmed the consumer's acknowledgement. */
  confirmed(id: string, place: string | null, atMs: number): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    const copy = this.#copyAt(id, entry, place);
    if (copy.confirmedAtMs === Infinity) this.counts.confirmed++;
    copy.confirmedAtMs = Math.min(copy.confirmedAtMs, atMs);
    this.#maybeFinish(id, entry);
  }

  /** The acknowledged messages that nobody has got. They are lost once the consumers have read everything. */
  *owed(): Generator<string> {
    for (const [id, { isDelivered, outcome }] of this.#entries)
      if (outcome === 'acknowledged' && !isDelivered) yield id;
  }

  /** The messages that nobody has got, although another part of their bundle has come. */
  *missingParts(): Generator<string> {
    // A forgotten message was delivered.
    const hasCome = (id: string) => this.#entries.get(id)?.isDelivered !== false;
    for (const [id, { bundle, isDelivered }] of this.#entries)
      if (!isDelivered && bundle?.some(hasCome)) yield id;
  }

  #owe(entry: Entry | undefined): void {
    if (entry === undefined || entry.isOwed || entry.isDelivered) return;
    entry.isOwed = true;
    this.counts.owed++;
  }

  #onFirstDelivery(id: string, entry: Entry, atMs: number): void {
    const { dueAtMs = -Infinity, messageGroup, outcome, sequence } = entry;
    entry.isDelivered = true;
    this.counts.delivered++;
    if (entry.isOwed) this.counts.owed--;
    for (const other of entry.bundle ?? []) this.#owe(this.#entries.get(other));
    if (outcome === 'aborted') this.#find('rolledBack', id, 'was delivered');
    if (atMs < dueAtMs) this.#find('early', id, `came ${Math.ceil(dueAtMs - atMs)} ms too early`);
    if (messageGroup === undefined) return;
    const latest = this.#latest.get(messageGroup);
    if (latest === undefined || latest.sequence < sequence)
      this.#latest.set(messageGroup, { id, sequence });
    // A send without an answer may arrive after later ones.
    else if (outcome === 'acknowledged') this.#find('reordered', id, `came after ${latest.id}`);
  }

  #copyAt(id: string, entry: Entry, place: string | null): Copy {
    const { copies } = entry;
    const known = copies.find((copy) => place === null || (copy.place ?? place) === place);
    if (known !== undefined) {
      known.place ??= place;
      return known;
    }
    const copy = { place, confirmedAtMs: Infinity };
    copies.push(copy);
    this.counts.copies++;
    if (copies.length > 1 && entry.mayRepeat) this.counts.retryCopies++;
    else if (copies.length === 2)
      this.#find('storedTwice', id, `is at ${copies[0]?.place} and ${place}`);
    return copy;
  }

  #maybeFinish(id: string, entry: Entry): void {
    const { copies, isFinished, outcome } = entry;
    const isConsumed = copies.length > 0 && copies.every((copy) => copy.confirmedAtMs < Infinity);
    if (isFinished || outcome === null || !(isConsumed || outcome === 'aborted')) return;
    entry.isFinished = true;
    const ring = entry.mayRepeat ? this.#finishedRetries : this.#finished;
    const at = ring.count++ % this.#options.finishedCountMax;
    const oldest = ring.ids[at];
    if (oldest !== undefined) this.#entries.delete(oldest);
    ring.ids[at] = id;
  }

  #find(kind: FindingKind, id: string, what: string): void {
    this.#options.onFinding({ kind, id, what: `${id} ${what}` });
  }
}
