/**
 * The new messages that one turn has admitted. Claims them at once, proposes those of one queue together and in order,
 * and gives each its place.
 */
import type { Term } from '../../../../base/units.ts';
import type { HostAddress } from '../../../../protocol/message/host-address.ts';
import { type DraftRun, placedSizeOf } from '../../../../protocol/message-draft.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { ShownQueue } from '../../../../store/state/features/forks/shown-queue.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { BrokerCounters } from '../../../common/counters.ts';
import { APPENDS } from '../../../common/limits/produce.ts';
import {
  type Append,
  type Appended,
  type JoinedJob,
  type QueueAppender,
  sizeBytesOfJoined,
} from '../../core/leader/queue-appender.ts';
import type { StandbyLag } from '../../core/standby/standby-lag.ts';
import type { Claims } from './claims.ts';
import { type DelayedSends, placesOfDelayed } from './delayed-sends.ts';
import { type Attempt, type MessagePlace, type PendingSend, runsOf } from './pending-send.ts';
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

/** Sends for one queue that are stored together. */
interface Party {
  readonly topic: string;
  readonly queueId: number;
  /** A send with held messages is a party of its own. */
  readonly delayed: DelayedSends | null;
  readonly sends: PendingSend[];
  readonly attempts: Attempt[];
  /** The drafts of the attempts that are not held. */
  readonly runs: DraftRun[];
  joined: readonly JoinedJob[] | undefined;
  sizeBytes: number;
  takenIdCount: number;
  duplicateCount: number;
}

/**
 * Invariant: a party keeps its claims until its outcome is known. `propose` settles only after every party has ended.
 */
export class ProposedSends {
  readonly #options: ProposedSendsOptions;
  readonly #term: Term;
  readonly #parties: Party[] = [];
  /** The last party of each topic and queue. */
  readonly #last = new Map<string, (Party | undefined)[]>();
  readonly #settled: Promise<void>;
  #onSettled = (): void => {};
  #openCount = 0;
  /** Errors other than refusals that ended a party: a lost leadership, or a bug. */
  readonly #failures: unknown[] = [];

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
    const runs = runsOf(queued, state);
    let sizeBytes = 0;
    for (const run of runs) sizeBytes += placedSizeOf(run, storeAddress);
    const joined = send.bundle?.take();
    standbys.admit(fresh.length);
    const party = this.#partyFor(send.topic, queueId, delayed, sizeBytes);
    // A bundle is decided alone, so it has a party of its own.
    if (joined !== undefined)
      [party.joined, sizeBytes] = [joined, sizeBytes + sizeBytesOfJoined(joined)];
    party.sends.push(send);
    party.sizeBytes += sizeBytes;
    party.duplicateCount += send.attempts.length - fresh.length;
    for (const attempt of fresh) {
      const wasClaimed = claims.add(attempt, this.#settled);
      if (wasClaimed || attempt.isIdKnown) party.takenIdCount++;
      party.attempts.push(attempt);
    }
    party.runs.push(...runs);
  }

  /** Rejects only after all parties have ended: a caller that hears of a lost leadership sends everything again. */
  async propose(): Promise<void> {
    this.#openCount = this.#parties.length;
    if (this.#openCount === 0) return;
    this.#options.appender.appendAll(this.#parties.map((party) => this.#appendOf(party)));
    await this.#settled;
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  #partyFor(
    topic: string,
    queueId: number,
    delayed: DelayedSends | null,
    sizeBytes: number,
  ): Party {
    let queues = this.#last.get(topic);
    if (queues === undefined) {
      queues = [];
      this.#last.set(topic, queues);
    }
    const last = queues[queueId];
    const mayShare = delayed === null && last?.delayed === null;
    if (mayShare && last.sizeBytes + sizeBytes <= APPENDS.jointSizeBytesMax) return last;
    const party: Party = {
      topic,
      queueId,
      delayed,
      sends: [],
      attempts: [],
      runs: [],
      joined: undefined,
      sizeBytes: 0,
      takenIdCount: 0,
      duplicateCount: 0,
    };
    this.#parties.push(party);
    queues[queueId] = party;
    return party;
  }

  #appendOf(party: Party): Append {
    const { topic, queueId, delayed, runs } = party;
    const commands = delayed === null ? [] : [...delayed.values()].flat();
    const sizeBytes = commands.reduce((sum, { bytes }) => sum + bytes.length, party.sizeBytes);
    const drafts = { runs, storeHost: this.#options.storeAddress };
    return {
      topic,
      queueId,
      job: { term: this.#term, messages: [], drafts, commands, sizeBytes, joined: party.joined },
      resolve: (appended) => {
        this.#tellPlaces(party, appended);
        this.#end(party);
      },
      reject: (error) => {
        if (error instanceof BrokerError) for (const send of party.sends) send.refusal = error;
        else this.#failures.push(error);
        this.#end(party);
      },
    };
  }

  #tellPlaces(party: Party, { stored, others }: Appended): void {
    const { counters, recent, state } = this.#options;
    const { topic, queueId, delayed, sends, attempts } = party;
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
    counters.sentDuplicates += party.duplicateCount;
    counters.sentWithTakenId += party.takenIdCount;
  }

  #end({ attempts }: Party): void {
    const { claims, standbys } = this.#options;
    standbys.settle(attempts.length);
    for (const attempt of attempts) claims.release(attempt);
    if (--this.#openCount === 0) this.#onSettled();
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
