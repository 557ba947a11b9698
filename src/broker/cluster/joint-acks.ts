/**
 * Combines the acknowledgements of one turn of the event loop into one call for each consumer group, topic and issuer, which
 * shares one deadline, one trip to the leader and one wait for the log. Each keeps its own outcome.
 */

import { InFlightMap } from '../../base/in-flight-map.ts';
import { distinctAuthorizedUsers } from '../common/authorized-users.ts';
import {
  type AckRequest,
  BrokerError,
  type BrokerErrorCode,
  type BrokerResponse,
  type CallContext,
  settle,
  type Waiter,
} from '../common/broker-api.ts';
import { NEVER } from '../common/call-scope.ts';
import { JOINT_CALLS as LIMITS } from '../common/limits/produce.ts';

interface Batch {
  readonly group: string;
  readonly topic: string;
  readonly issuer: string;
  /** One for each waiter. */
  readonly handles: string[];
  readonly waiters: Waiter[];
  readonly firstDeadlineMs: number;
  sizeBytes: number;
}

export interface JointAcksOptions {
  readonly soon: (run: () => void) => void;
  /** Tells broker groups apart, because one that is down must not fail the acknowledgements of the others. */
  readonly issuerOf: (handle: string) => string;
  /** Counts a refused call as one failure. */
  readonly call: (request: AckRequest, context: CallContext) => Promise<BrokerResponse>;
  /** Counts each further acknowledgement in a refused call. */
  readonly onRefusal: (code: BrokerErrorCode) => void;
}

const ACKED = { kind: 'acked', outcomes: ['ok'] } as const;

/** Invariant: an open batch has one consumer group, topic and issuer. `#last` never refers to a batch that was sent. */
export class JointAcks {
  readonly #options: JointAcksOptions;
  readonly #open = new InFlightMap<string, Batch>();
  /** The open batch that was used last. The next acknowledgement usually belongs there too. */
  #last: Batch | undefined;

  constructor(options: JointAcksOptions) {
    this.#options = options;
  }

  add(request: AckRequest, waiter: Waiter): void {
    const { group, topic, handles } = request;
    const handle = handles[0];
    if (handle === undefined || handles.length > 1) {
      settle(waiter, this.#options.call(request, waiter));
      return;
    }
    const issuer = this.#options.issuerOf(handle);
    let batch = this.#last;
    if (batch?.group !== group || batch.topic !== topic || batch.issuer !== issuer)
      batch = this.#open.get(keyOf(request, issuer));
    if (batch === undefined || !fits(batch, handle, waiter))
      batch = this.#begin(request, issuer, waiter);
    batch.handles.push(handle);
    batch.waiters.push(waiter);
    batch.sizeBytes += handle.length;
    this.#last = batch;
  }

  #begin(request: AckRequest, issuer: string, first: Waiter): Batch {
    const { group, topic } = request;
    const firstDeadlineMs = first.deadlineAtMonotonicMs;
    const batch = { group, topic, issuer, handles: [], waiters: [], firstDeadlineMs, sizeBytes: 0 };
    const key = keyOf(request, issuer);
    this.#open.set(key, batch);
    this.#options.soon(() => {
      if (this.#open.get(key) === batch) this.#open.delete(key);
      this.#last = undefined;
      void this.#run(batch); // never rejects
    });
    return batch;
  }

  async #run({ group, topic, handles, waiters }: Batch): Promise<void> {
    let deadlineAtMonotonicMs = Number.POSITIVE_INFINITY;
    for (const each of waiters)
      deadlineAtMonotonicMs = Math.min(deadlineAtMonotonicMs, each.deadlineAtMonotonicMs);
    const authorizedUsers = distinctAuthorizedUsers(waiters);
    const context = { deadlineAtMonotonicMs, signal: NEVER, authorizedUsers };
    let response: BrokerResponse;
    try {
      response = await this.#options.call({ kind: 'ack', group, topic, handles }, context);
      if (response.kind !== 'acked' || response.outcomes.length !== waiters.length)
        throw new BrokerError('internal', `The leader answered ${response.kind} to ack.`);
    } catch (error) {
      for (const [at, waiter] of waiters.entries()) {
        if (at > 0 && error instanceof BrokerError) this.#options.onRefusal(error.code);
        waiter.reject(error);
      }
      return;
    }
    response.outcomes.forEach((outcome, at) => {
      waiters[at]!.resolve(outcome === 'ok' ? ACKED : { kind: 'acked', outcomes: [outcome] }); // one for each
    });
  }
}

/** The names are not validated yet, so only their lengths tell where they end. */
function keyOf({ group, topic }: AckRequest, issuer: string): string {
  return `${group.length} ${topic.length} ${group}${topic}${issuer}`;
}

function fits(batch: Batch, handle: string, { deadlineAtMonotonicMs }: Waiter): boolean {
  return (
    batch.handles.length < LIMITS.countMax &&
    batch.sizeBytes + handle.length <= LIMITS.sizeBytesMax &&
    Math.abs(deadlineAtMonotonicMs - batch.firstDeadlineMs) <= LIMITS.deadlineMsMax
  );
}
