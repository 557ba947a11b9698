/**
 * Combines the acknowledgements of one turn of the event loop into one call for each consumer group and topic, which shares
 * one deadline, one trip to the leader and one wait for the log. Each keeps its own outcome.
 */

import { InFlightMap } from '../../base/in-flight-map.ts';
import { distinctAuthorizedUsers } from '../common/authorized-users.ts';
import {
  type AckRequest,
  BrokerError,
  type BrokerResponse,
  type CallContext,
} from '../common/broker-api.ts';
import { NEVER } from '../common/call-scope.ts';
import { JOINT_CALLS as LIMITS } from '../common/limits/produce.ts';

interface Waiting {
  readonly request: AckRequest;
  readonly context: CallContext;
  readonly resolve: (response: BrokerResponse) => void;
  readonly reject: (error: unknown) => void;
}

interface Batch {
  readonly calls: Waiting[];
  readonly deadlineAtMonotonicMs: number;
  sizeBytes: number;
}

export interface JointAcksOptions {
  readonly soon: (run: () => void) => void;
  readonly call: (request: AckRequest, context: CallContext) => Promise<BrokerResponse>;
}

export class JointAcks {
  readonly #options: JointAcksOptions;
  readonly #open = new InFlightMap<string, Batch>();

  constructor(options: JointAcksOptions) {
    this.#options = options;
  }

  call(request: AckRequest, context: CallContext): Promise<BrokerResponse> {
    const { group, topic, handles } = request;
    if (handles.length !== 1) return this.#options.call(request, context);
    return new Promise((resolve, reject) => {
      const sizeBytes = handles[0]?.length ?? 0;
      // The names are not validated yet, so only a length tells where the first one ends.
      const key = `${group.length} ${group}${topic}`;
      const batch = this.#batchFor(key, sizeBytes, context.deadlineAtMonotonicMs);
      batch.calls.push({ request, context, resolve, reject });
      batch.sizeBytes += sizeBytes;
    });
  }

  #batchFor(key: string, sizeBytes: number, deadlineAtMonotonicMs: number): Batch {
    const open = this.#open.get(key);
    const fits =
      open !== undefined &&
      open.calls.length < LIMITS.countMax &&
      open.sizeBytes + sizeBytes <= LIMITS.sizeBytesMax &&
      Math.abs(deadlineAtMonotonicMs - open.deadlineAtMonotonicMs) <= LIMITS.deadlineMsMax;
    if (fits) return open;
    const batch: Batch = { calls: [], sizeBytes: 0, deadlineAtMonotonicMs };
    this.#open.set(key, batch);
    this.#options.soon(() => {
      if (this.#open.get(key) === batch) this.#open.delete(key);
      void this.#run(batch.calls); // never rejects
    });
    return batch;
  }

  async #run(calls: readonly Waiting[]): Promise<void> {
    const first = calls[0]!; // a batch is made for a call
    const deadlineAtMonotonicMs = Math.min(
      ...calls.map(({ context }) => context.deadlineAtMonotonicMs),
    );
    const authorizedUsers = distinctAuthorizedUsers(calls.map(({ context }) => context));
    const joint = { deadlineAtMonotonicMs, signal: NEVER, authorizedUsers };
    const context = calls.length === 1 ? first.context : joint;
    try {
      const handles = calls.flatMap(({ request }) => request.handles);
      const response = await this.#options.call({ ...first.request, handles }, context);
      if (response.kind !== 'acked' || response.outcomes.length !== calls.length) {
        throw new BrokerError('internal', `The leader answered ${response.kind} to ack.`);
      }
      response.outcomes.forEach((outcome, at) => {
        calls[at]!.resolve({ kind: 'acked', outcomes: [outcome] }); // one for each
      });
    } catch (error) {
      for (const call of calls) call.reject(error);
    }
  }
}
