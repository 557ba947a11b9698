/**
 * The broker's interface, as the endpoints see it. The requests are declared in protocol/, which the library shares; the
 * broker layer imports them from here.
 */

import {
  type AckRequest,
  type AnswerTo,
  type AuthorizedUser,
  type BrokerRequest,
  type BrokerResponse,
  type DraftedSend,
  isAnswerTo,
  type LiveNode,
  type SendReceipt,
  type SendRequest,
  type TopicRoute,
} from '../../protocol/broker-api.ts';
import type { SettingValues } from '../../protocol/cluster-settings.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import type { PlainProperties } from '../../protocol/message-draft.ts';
import type { ConsumerGroupView, TopicView } from './views.ts';

export * from '../../protocol/broker-api.ts';

/** What this node itself knows, without a leader: routes must be answerable during elections. */
export interface LocalView<Topic = TopicView> {
  topic(topic: string): Topic | null;
  group(group: string): ConsumerGroupView | null;
  /** Live nodes of the broker group, this one first. routable-nodes.ts chooses those that clients are sent to. */
  liveNodes(): readonly LiveNode[];
  /** This node is drained or stopping: it serves, and clients should go elsewhere. */
  isLeaving(): boolean;
  hasLeader(): boolean;
  /** The settings of the cluster that are in force. Read them at each use. The front's copy lacks those of topics. */
  settings(topic?: string): SettingValues;
}

/** The deadline and cancellation of a call. */
export interface CallContext {
  /** The deadline, on the monotonic clock of this node. */
  readonly deadlineAtMonotonicMs: number;
  /** Aborted when the client has gone away. */
  readonly signal: AbortSignal;
  /** The users for whom the call is made. Absent: it needed no authorization. */
  readonly authorizedUsers?: readonly AuthorizedUser[] | undefined;
}

/** The requests that clients make for each message. */
export type WriteRequest = SendRequest | AckRequest;

/** A call that waits without a promise. One of its methods is called, once; neither throws. */
export interface Waiter extends CallContext {
  resolve(response: BrokerResponse): void;
  reject(error: unknown): void;
}

/** A receipt for each message, or why the send failed. Any error other than BrokerError is a bug. */
export type SendResult = readonly SendReceipt[] | Error;

/** An authorized and valid send as drafts (ADR-15). */
export interface EncodedSend {
  readonly topic: string;
  readonly drafts: Uint8Array;
  readonly drafted: DraftedSend;
  readonly quotaUser: string | undefined;
  /** The id of the first draft, if all are plain and this process has written them. The receipt of a new message may then lack the id. */
  readonly plainId: PlainProperties | null;
  readonly context: CallContext;
  /** Called once. */
  onResult(result: SendResult): void;
}

/**
 * The entry point for requests on every node: serves them if this node leads, else forwards them to the leader, or waits for
 * one until the deadline. Rejects with BrokerError only.
 */
export interface BrokerGateway {
  call(request: BrokerRequest, context: CallContext): Promise<BrokerResponse>;
  /** Like `call` with a `send`, and ordered with such calls, but without a promise. Omitted: another process has the batcher. */
  send?: (send: EncodedSend) => void;
  /** Like `call`, and ordered with it, but without a promise. A wrapper that must see every call omits it. */
  submit?: ((request: WriteRequest, waiter: Waiter) => void) | undefined;
  local: LocalView;
  /** Creates a topic that a client has asked for, in one broker group of the cluster. */
  makeTopic(topic: string, queueCount: number, context: CallContext): Promise<void>;
  /** The topic in each other broker group of the cluster. */
  elsewhere(topic: string): Promise<readonly TopicRoute[]>;
}

/** Calls the gateway and checks the type of the answer. */
export function ask<R extends BrokerRequest>(
  gateway: Pick<BrokerGateway, 'call'>,
  request: R,
  context: CallContext,
): Promise<AnswerTo<R>> {
  return gateway.call(request, context).then((response) => {
    if (isAnswerTo(request, response)) return response;
    throw brokerError('wrongAnswer', { answer: response.kind, request: request.kind });
  });
}

export function submit(
  gateway: Pick<BrokerGateway, 'call' | 'submit'>,
  request: WriteRequest,
  waiter: Waiter,
): void {
  if (gateway.submit === undefined) settle(waiter, gateway.call(request, waiter));
  else gateway.submit(request, waiter);
}

export function settle(waiter: Waiter, answer: Promise<BrokerResponse>): void {
  answer.then(
    (response) => waiter.resolve(response),
    (error: unknown) => waiter.reject(error),
  );
}

/** For a caller that wants a promise. */
export function awaited(
  context: CallContext,
  start: (waiter: Waiter) => void,
): Promise<BrokerResponse> {
  const { authorizedUsers, deadlineAtMonotonicMs, signal } = context;
  return new Promise((resolve, reject) =>
    start({ authorizedUsers, deadlineAtMonotonicMs, signal, resolve, reject }),
  );
}
