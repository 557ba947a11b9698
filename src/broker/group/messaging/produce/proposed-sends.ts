/**
 * The new messages that one turn has admitted. It claims them at once, proposes those of one queue together and in their
 * order, and tells each its place.
 */
import type { Term } from '../../../../base/units.ts';
import type { HostAddress } from '../../../../protocol/message/host-address.ts';
import { type DraftRecord, placedSizeOf } from '../../../../protocol/message-draft.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { ShownQueue } from '../../../../store/state/features/forks/shown-queue.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { BrokerCounters } from '../../../common/counters.ts';
import { JOINT_CALLS } from '../../../common/limits/produce.ts';
import type { QueueAppender } from '../../core/leader/queue-appender.ts';
import type { StandbyLag } from '../../core/standby/standby-lag.ts';
import type { Claims } from './claims.ts';
import { type DelayedSends, placesOfDelayed } from './delayed-sends.ts';
import type { Attempt, MessagePlace, PendingSend } from './pending-send.ts';
import type { RecentSends } from './recent-sends.ts';

export interface ProposedSendsOptions {
  readonly state: DerivedState;
  readonly appender: QueueAppender;
  readonly counters: BrokerCounters;
  readonly standbys: Pick<StandbyLag, 'admit' | 'settle'>;
  readonly claims: Claims;
  readonly recent: RecentSends;
  readonly storeAddress: HostAddress;
}

/** The sends that go into one entry. */
interface Append {
  readonly topic: string;
  readonly queueId: number;
  /** A send with held messages has an append of its own. */
  readonly delayed: DelayedSends | null;
  readonly sends: PendingSend[];
  readonly attempts: Attempt[];
  /** One for each attempt that is not held. */
  readonly records: DraftRecord[];
  sizeBytes: number;
  takenIdCount: number;
  duplicateCount: number;
}

export class ProposedSends {
  readonly #options: ProposedSendsOptions;
  readonly #term: Term;
  readonly #appends: Append[] = [];
  /** The last append of each topic and queue, while it can take another send. */
  readonly #open = new Map<string, (Append | undefined)[]>();
  readonly #settled: Promise<void>;
  #onSettled = (): void => {};

  constructor(options: ProposedSendsOptions, term: Term) {
    this.#options = options;
    this.#term = term;
    this.#settled = new Promise((resolve) => {
      this.#onSettled = resolve;
    });
  }

  /** @param fresh the messages of the send that were not stored before @throws BrokerError */
  add(
    send: PendingSend,
    fresh: readonly Attempt[],
    queueId: number,
    delayed: DelayedSends | null,
  ): void {
    const { claims, standbys, state, storeAddress } = this.#options;
    const queued = delayed === null ? fresh : fresh.filter((each) => !delayed.has(each));
    const records = queued.map((attempt) => attempt.recordIn(state));
    standbys.admit(fresh.length);
    const append = this.#appendFor(send, queueId, delayed);
    append.sends.push(send);
    append.duplicateCount += send.attempts.length - fresh.length;
    for (const attempt of fresh) {
      const wasClaimed = claims.add(attempt, this.#settled);
      if (wasClaimed || attempt.isIdKnown) append.takenIdCount++;
      append.attempts.push(attempt);
    }
    for (const record of records) {
      append.records.push(record);
      append.sizeBytes += placedSizeOf(record.layout, storeAddress);
    }
  }

  async propose(): Promise<void> {
    try {
      await allEnded(this.#appends.map((append) => this.#append(append)));
    } finally {
      this.#onSettled();
    }
  }

  #appendFor(send: PendingSend, queueId: number, delayed: DelayedSends | null): Append {
    const { topic, attempts } = send;
    let queues = this.#open.get(topic);
    if (queues === undefined) {
      queues = [];
      this.#open.set(topic, queues);
    }
    const mayShare =
      delayed === null &&
      attempts.length === 1 &&
      attempts[0]!.bodySizeBytes <= JOINT_CALLS.sendSizeBytesMax;
    const open = queues[queueId];
    if (mayShare && open !== undefined && open.sizeBytes < JOINT_CALLS.sizeBytesMax) return open;
    const append: Append = {
      topic,
      queueId,
      delayed,
      sends: [],
      attempts: [],
      records: [],
      sizeBytes: 0,
      takenIdCount: 0,
      duplicateCount: 0,
    };
    this.#appends.push(append);
    queues[queueId] = mayShare ? append : undefined;
    return append;
  }

  async #append(append: Append): Promise<void> {
    const { appender, claims, counters, recent, standbys, state, storeAddress } = this.#options;
    const { topic, queueId, delayed, sends, attempts, records } = append;
    const commands = delayed === null ? [] : [...delayed.values()].flat();
    const sizeBytes = commands.reduce((sum, { bytes }) => sum + bytes.length, append.sizeBytes);
    const drafts = { records, storeHost: storeAddress };
    const job = { term: this.#term, messages: [], drafts, commands, sizeBytes };
    try {
      const { stored, others } = await appender.append(topic, queueId, job);
      const chosenQueueId = sends[0]?.queueId === undefined ? null : queueId;
      const held = delayed === null ? null : placesOfDelayed(state, delayed, others, chosenQueueId);
      let next = 0;
      const queue = state.shownQueue(topic, queueId);
      for (const attempt of attempts) {
        const place = held?.get(attempt) ?? shownPlaceOf(queue, stored[next++]!); // one for each that is not held
        attempt.place = place;
        recent.add(attempt, place);
      }
      counters.sent += attempts.length;
      counters.sentDuplicates += append.duplicateCount;
      counters.sentWithTakenId += append.takenIdCount;
    } catch (error) {
      for (const send of sends) refuse(send, error);
    } finally {
      standbys.settle(attempts.length);
      for (const attempt of attempts) claims.release(attempt);
    }
  }
}

function shownPlaceOf(queue: ShownQueue, place: MessagePlace): MessagePlace {
  const queueOffset = queue.shown(place.queueOffset);
  if (queueOffset === place.queueOffset) return place;
  return { queueId: place.queueId, queueOffset, physicalOffset: place.physicalOffset };
}

/** @throws the error if it is no refusal: a lost leadership, or a bug */
export function refuse(send: PendingSend, error: unknown): void {
  if (!(error instanceof BrokerError)) throw error;
  send.refusal = error;
}

/** Rejects only after all have ended: a caller that hears of a lost leadership sends everything again. */
export async function allEnded(work: readonly Promise<unknown>[]): Promise<void> {
  for (const result of await Promise.allSettled(work)) {
    if (result.status === 'rejected') throw result.reason;
  }
}
