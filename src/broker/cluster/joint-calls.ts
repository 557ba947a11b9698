/**
 * Combines the sends, or the acknowledgements, of one turn of the event loop into one call, which shares one deadline, one
 * trip to the leader and one wait for the log. Each keeps its own outcome. A lone call is passed on unchanged.
 */

import { InFlightMap } from '../../base/in-flight-map.ts';
import { SEND_EACH } from '../../compat/send-each.ts';
import { NO_RECEIPTS } from '../../protocol/message-draft.ts';
import { refusalIn } from '../../protocol/requests/produce.ts';
import {
  type AckRequest,
  BrokerError,
  type BrokerRequest,
  type BrokerResponse,
  type CallContext,
  type SendDraftsRequest,
  type SendRequest,
} from '../common/broker-api.ts';
import { NEVER } from '../common/call-scope.ts';
import { bodySizeOf } from '../common/held-bodies.ts';
import { JOINT_CALLS as LIMITS } from '../common/limits.ts';

type Outcome = BrokerResponse | BrokerError;

/** How requests of one kind become one. */
export interface Joining<Request extends BrokerRequest> {
  /** Requests with the same key may share a call; null: this one may not. */
  keyOf(request: Request): string | null;
  sizeOf(request: Request): number;
  join(first: Request, all: readonly Request[]): BrokerRequest;
  /** One outcome for each request, in their order. */
  split(response: BrokerResponse): readonly Outcome[];
}

export const JOINT_SENDS: Joining<SendRequest> = {
  // Several messages in one send share their cost already.
  keyOf: (send) =>
    send.messages.length > 1 || bodySizeOf(send) > LIMITS.sendSizeBytesMax ? null : '',
  sizeOf: bodySizeOf,
  ...SEND_EACH,
};

/** For requests with one send each. */
export const JOINT_DRAFTS: Joining<SendDraftsRequest> = {
  keyOf: ({ sends, drafts }) =>
    sends[0]?.count === 1 && drafts.length <= LIMITS.sendSizeBytesMax ? '' : null,
  sizeOf: ({ drafts }) => drafts.length,
  join: (_, all) => ({
    kind: 'sendDrafts',
    topics: [...new Set(all.flatMap(({ topics }) => topics))],
    drafts: Buffer.concat(all.map(({ drafts }) => drafts)),
    quotaUsers: all.map(({ quotaUsers }, from) => ({ from, user: quotaUsers[0]?.user })),
    sends: all.flatMap(({ sends }) => sends),
  }),
  split: (response) =>
    (response.kind === 'draftsSent' ? response.outcomes : []).map(
      (outcome) =>
        refusalIn(outcome) ?? {
          kind: 'draftsSent',
          receipts: NO_RECEIPTS,
          outcomes: [{ ...outcome, number: 0 }],
        },
    ),
};

export const JOINT_ACKS: Joining<AckRequest> = {
  // The names are not validated yet, so only a length tells where the first one ends.
  keyOf: ({ group, topic, handles }) =>
    handles.length === 1 ? `${group.length} ${group}${topic}` : null,
  sizeOf: ({ handles }) => handles[0]?.length ?? 0,
  join: (first, all) => ({ ...first, handles: all.flatMap(({ handles }) => handles) }),
  split: (response) =>
    (response.kind === 'acked' ? response.outcomes : []).map((outcome) => ({
      kind: 'acked',
      outcomes: [outcome],
    })),
};

interface Waiting<Request> {
  readonly request: Request;
  readonly context: CallContext;
  readonly resolve: (response: BrokerResponse) => void;
  readonly reject: (error: unknown) => void;
}

interface Batch<Request> {
  readonly calls: Waiting<Request>[];
  readonly deadlineAtMonotonicMs: number;
  sizeBytes: number;
}

export interface JointCallsOptions {
  readonly soon: (run: () => void) => void;
  readonly call: (request: BrokerRequest, context: CallContext) => Promise<BrokerResponse>;
  /** Whether the node that will answer knows the joint request. */
  readonly mayJoin: () => boolean;
}

export class JointCalls<Request extends BrokerRequest> {
  readonly #joining: Joining<Request>;
  readonly #options: JointCallsOptions;
  readonly #open = new InFlightMap<string, Batch<Request>>();

  constructor(joining: Joining<Request>, options: JointCallsOptions) {
    this.#joining = joining;
    this.#options = options;
  }

  call(request: Request, context: CallContext): Promise<BrokerResponse> {
    const key = this.#joining.keyOf(request);
    if (key === null) return this.#options.call(request, context);
    return new Promise((resolve, reject) => {
      const sizeBytes = this.#joining.sizeOf(request);
      const batch = this.#batchFor(key, sizeBytes, context.deadlineAtMonotonicMs);
      batch.calls.push({ request, context, resolve, reject });
      batch.sizeBytes += sizeBytes;
    });
  }

  #batchFor(key: string, sizeBytes: number, deadlineAtMonotonicMs: number): Batch<Request> {
    const open = this.#open.get(key);
    const fits =
      open !== undefined &&
      open.calls.length < LIMITS.countMax &&
      open.sizeBytes + sizeBytes <= LIMITS.sizeBytesMax &&
      Math.abs(deadlineAtMonotonicMs - open.deadlineAtMonotonicMs) <= LIMITS.deadlineMsMax;
    if (fits) return open;
    const batch: Batch<Request> = { calls: [], sizeBytes: 0, deadlineAtMonotonicMs };
    this.#open.set(key, batch);
    this.#options.soon(() => {
      if (this.#open.get(key) === batch) this.#open.delete(key);
      void this.#run(batch.calls); // never rejects
    });
    return batch;
  }

  async #run(calls: readonly Waiting<Request>[]): Promise<void> {
    const [first] = calls;
    if (first === undefined || calls.length === 1 || !this.#options.mayJoin()) {
      for (const call of calls) this.#runAlone(call);
      return;
    }
    const deadlineAtMonotonicMs = Math.min(
      ...calls.map(({ context }) => context.deadlineAtMonotonicMs),
    );
    try {
      const joint = this.#joining.join(
        first.request,
        calls.map(({ request }) => request),
      );
      const response = await this.#options.call(joint, { deadlineAtMonotonicMs, signal: NEVER });
      const outcomes = this.#joining.split(response);
      if (outcomes.length !== calls.length) {
        throw new BrokerError('internal', `The leader answered ${response.kind} to ${joint.kind}.`);
      }
      outcomes.forEach((outcome, at) => {
        const { resolve, reject } = calls[at]!; // one for each
        if (outcome instanceof BrokerError) reject(outcome);
        else resolve(outcome);
      });
    } catch (error) {
      // An older version has become leader, and has executed nothing of the request.
      const isUnknown = error instanceof BrokerError && error.code === 'unsupported';
      for (const call of calls) {
        if (isUnknown) this.#runAlone(call);
        else call.reject(error);
      }
    }
  }

  #runAlone({ request, context, resolve, reject }: Waiting<Request>): void {
    this.#options.call(request, context).then(resolve, reject);
  }
}
