/**
 * The parts of one bundle while the leader decides about them.
 *
 * Invariant: `take` follows a call of `waits` that has returned none, in the same turn. So all parts are judged by one
 * state, and their keys are claimed together or not at all.
 */
import { assert } from '../../../../base/assert.ts';
import { refusalOfPart } from '../../../../protocol/bundles/bundle-body.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import { encodeMessageRecord } from '../../../../protocol/message/message-record.ts';
import { ONCE_PROPERTY } from '../../../../protocol/message/once-key.ts';
import { storedMessageOf } from '../../../../protocol/message-contents.ts';
import { BrokerError, type OutgoingMessage } from '../../../common/broker-api.ts';
import { quoted } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import type { JoinedJob } from '../../core/leader/queue-appender.ts';
import { unqueuedAt } from '../../core/messages/hold-records.ts';
import type { KeyRegister } from '../once/key-register.ts';
import { periodMsOf } from '../once/period.ts';
import { KeyedAttempts } from '../produce/keyed-attempt.ts';
import { KeyedSends } from '../produce/keyed-sends.ts';
import { type PendingSend, pendingSendOf } from '../produce/pending-send.ts';
import type { PartPlaces, PartRecord } from './part-places.ts';

export interface PartsOptions extends GroupContext {
  readonly keys: KeyRegister;
  readonly places: PartPlaces;
}

/** What each part records of its bundle. */
interface Origin {
  readonly sender: string | null;
  readonly key: string | null;
}

export class Parts {
  /** The jobs that `take` has returned. */
  jobs: readonly JoinedJob[] = [];
  readonly #options: PartsOptions;
  readonly #messages: readonly OutgoingMessage[];
  readonly #origin: Origin;
  /** The parts for topics with an idempotency window, by position. Each keeps the results of its key look-ups. */
  readonly #keyed = new Map<number, PendingSend>();
  /** By topic. Valid for one turn. */
  #judges = new Map<string, KeyedSends>();
  /** Thrown only by `take`: the retry of a stored bundle must get its receipt even if a part would now be refused. */
  #refusal: BrokerError | null = null;

  constructor(options: PartsOptions, messages: readonly OutgoingMessage[], origin: Origin) {
    this.#options = options;
    this.#messages = messages;
    this.#origin = origin;
  }

  /** @throws the error if it is no refusal */
  refuse(at: number, error: unknown): void {
    if (!(error instanceof BrokerError)) throw error;
    this.#refusal ??= refusalOfPart(at, error);
  }

  waits(): readonly Promise<unknown>[] {
    const waits: Promise<unknown>[] = [];
    this.#judges = new Map();
    for (const [at, message] of this.#messages.entries()) {
      if (this.#refusal !== null) break;
      try {
        const placing = this.#options.places.waitOf(message);
        const own = placing === null ? this.#searchesOf(at, message) : [placing];
        for (const wait of own) waits.push(wait.catch((error) => this.refuse(at, error)));
      } catch (error) {
        this.refuse(at, error);
      }
    }
    return waits;
  }

  /**
   * Claims the keys until `settle`. A part whose key has an equal message already is left out.
   * @param check applies the rules of a topic that exists
   * @throws BrokerError
   */
  take(check: (message: OutgoingMessage) => void): readonly JoinedJob[] {
    if (this.#refusal !== null) throw this.#refusal;
    const { places, proposer } = this.#options;
    const [records, taken]: [PartRecord[], Set<string>] = [[], new Set()];
    for (const [at, sent] of this.#messages.entries()) {
      try {
        check(sent);
        const message = this.#judges.has(sent.topic) ? this.#claim(at, sent, taken) : sent;
        if (message === undefined) continue;
        records.push({ message, record: this.#recordOf(message) });
      } catch (error) {
        throw error instanceof BrokerError ? refusalOfPart(at, error) : error;
      }
    }
    this.jobs = places.jobsOf(proposer.requireTerm(), records);
    return this.jobs;
  }

  /** Call this when the proposal has ended, or there will be none. */
  settle(): void {
    for (const judge of this.#judges.values()) judge.settle();
  }

  #recordOf(message: OutgoingMessage): Uint8Array {
    const { key, sender } = this.#origin;
    const stored = storedMessageOf(message, sender, unqueuedAt(0), this.#options.storeHost);
    if (key === null) return encodeMessageRecord(stored);
    const properties = new Map(stored.properties).set(MESSAGE_PROPERTY.bundleKey, key);
    return encodeMessageRecord({ ...stored, properties });
  }

  #claim(at: number, { topic, userProperties }: OutgoingMessage, taken: Set<string>) {
    const [judge, send] = [this.#judges.get(topic), this.#keyed.get(at)];
    assert(judge !== undefined && send !== undefined, 'its key was looked up in this turn');
    const key = userProperties[ONCE_PROPERTY.key] ?? '';
    if (taken.has(`${topic} ${key}`)) throw brokerError('bundleKeyTwice', { key: quoted(key) });
    taken.add(`${topic} ${key}`);
    return judge.take(send)[0]?.message;
  }

  /** @throws BrokerError */
  #searchesOf(at: number, message: OutgoingMessage): readonly Promise<void>[] {
    const { fence, state } = this.#options;
    const { topic } = message;
    if (periodMsOf(state, topic) === 0) return [];
    const owner = fence.ownerElsewhere(topic, 0);
    // Between a look-up there and the part's arrival, another message could take the key.
    if (owner?.brokerGroup) {
      const why = brokerError('bundleKeyElsewhere', { topic, brokerGroup: owner.brokerGroup });
      const { code, message: text, reason } = why;
      throw new BrokerError(code, text, { reason, elsewhere: owner });
    }
    const judge =
      this.#judges.get(topic) ?? new KeyedSends(this.#options, new KeyedAttempts(), topic);
    const send = this.#keyed.get(at) ?? pendingSendOf({ messages: [message] });
    this.#judges.set(topic, judge);
    this.#keyed.set(at, send);
    return judge.waitsOf(send);
  }
}
