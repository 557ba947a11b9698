/** Writes a small story into a ledger, for the tests of the model. */
import type { Copy, CopyEvent, Decision, Reader, Send } from './facts.ts';
import { Ledger } from './ledger.ts';

export const TOPIC = 'orders';
export const ALWAYS = { fromMs: 0, untilMs: 1_000_000 };
export const SIZE_LIMIT = { kind: 'sizeLimit', ...ALWAYS } as const;
export const EXPIRY = { kind: 'expiry', topic: TOPIC, ageMs: 1_000, ...ALWAYS } as const;
export const READER: Reader = {
  name: 'billing',
  group: 'billing',
  topics: [TOPIC],
  order: 'messageGroups',
  isLite: false,
  isBroadcasting: false,
  acknowledgesEach: true,
  accepts: () => true,
};

/** Each step takes a second. */
export class Story {
  readonly ledger: Ledger;
  #nowMs = 0;

  constructor(decisions: readonly Decision[] = [], hasSeveral = false) {
    this.ledger = new Ledger(() => this.#nowMs, hasSeveral);
    this.ledger.readers.push(READER);
    this.ledger.decisions.push(...decisions);
  }

  begin(): Send {
    const token = `m${this.ledger.sends.length}`;
    const send = this.ledger.begin(TOPIC, { token, tag: 'a', amount: 1 });
    send.port = 'grpc';
    send.key = { name: 'alice', by: 'messageGroup' };
    return send;
  }

  /** A try that is stored and gets its OK. */
  store(send: Send, queueOffset: number, brokerGroup = 'broker-a'): Copy {
    this.ledger.tried(send, brokerGroup, null);
    send.okMs = this.step();
    const bornMs = this.ledger.stamp(send, this.#nowMs);
    const copy: Copy = {
      brokerGroup,
      queueId: 0,
      queueOffset,
      role: 'original',
      group: null,
      source: null,
      isHeld: false,
      bornMs,
      storedMs: this.#nowMs,
      events: [],
      handOuts: [],
    };
    send.copies.push(copy);
    return copy;
  }

  happen(copy: Copy, kind: CopyEvent['kind'], group: string | null = null): void {
    copy.events.push({ kind, group, atMs: this.step() });
  }

  deliver(send: Send, copy: Copy) {
    return this.ledger.received(READER, { ...send, bornMs: copy.bornMs }, copy, this.step())!;
  }

  consume(send: Send, copy: Copy): void {
    const delivery = this.deliver(send, copy);
    this.ledger.consumed(delivery);
    this.ledger.acknowledged(delivery);
  }

  bury(send: Send, source: Copy): void {
    const letter = { role: 'letter', group: READER.group, source, storedMs: this.step() } as const;
    send.copies.push({ ...source, ...letter, events: [] });
  }

  verdictOf(judge: (ledger: Ledger) => void): readonly string[] {
    judge(this.ledger);
    return this.ledger.violations.map(({ kind }) => kind);
  }

  step(): number {
    this.#nowMs += 1_000;
    return this.#nowMs;
  }
}
