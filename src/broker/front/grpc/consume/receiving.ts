/**
 * ReceiveMessage: a long poll, answered as a stream of status, messages, delivery timestamp. Which
 * queue the client names does not matter, because some clients always name the first: a poll is
 * served from all queues of the topic.
 *
 * "Nothing found" makes clients poll again at once, so it is said before the wait is over only to get the
 * client's current filter (`STOPPED`).
 */

import type { Holder } from '../../../../base/shares.ts';
import { FILTER_TYPE } from '../../../../protocol/grpc-v2/enums.ts';
import { msToWireTime, wireTimeToMs } from '../../../../protocol/grpc-v2/time.ts';
import type {
  FilterExpression,
  ReceiveMessageRequest,
  Status,
  WireTime,
} from '../../../../protocol/grpc-v2/types.ts';
import { deliveriesIn, type StoredDelivery } from '../../../../protocol/requests/consume.ts';
import type { StreamCall } from '../../../../rpc/http2/service.ts';
import {
  ask,
  type DeliveredMessage,
  type MessageFilter,
  type ReceiveRequest,
} from '../../../common/broker-api.ts';
import { AUTO_RENEW, CONSUME_LIMITS } from '../../../common/limits/consume.ts';
import { NAME_LIMITS } from '../../../common/limits/metadata.ts';
import { holderOf } from '../../access/holder.ts';
import { WithheldAnswer } from '../../access/while-authorized.ts';
import { reportOnClose } from '../../poller-connections.ts';
import { type PollBudget, pollBudget, remainingMs } from '../budgets.ts';
import { type Caller, callerOf } from '../caller.ts';
import { AnswerPath } from '../clients/answer-path.ts';
import { callKeyOf } from '../clients/held-deliveries.ts';
import { framedMessages } from '../delivery.ts';
import type { Environment } from '../environment.ts';
import { REQUEST_TIMEOUT_MS_DEFAULT } from '../limits.ts';
import { storageName } from '../resource-names.ts';
import { CODE, OK, StatusError } from '../status-codes.ts';
import { admitted, serve, type UnaryResponse } from '../unary.ts';
import { FailedPolls } from './failed-polls.ts';
import { TopicRotation } from './topic-rotation.ts';
import { readableMessages } from './unreadable.ts';

/** The elements of the stream before and after its messages. */
export type ReceiveMessageResponse =
  { readonly status: Status } | { readonly deliveryTimestamp: WireTime };

export type ReceiveCall = StreamCall<ReceiveMessageRequest, ReceiveMessageResponse>;

type Deliveries = readonly (DeliveredMessage | StoredDelivery)[];

export function receiveMessage(environment: Environment): (call: ReceiveCall) => void {
  const memory = { failedPolls: new FailedPolls(), rotation: new TopicRotation() };
  return (call) => environment.inFlight.track(answerPoll(environment, memory, call));
}

async function answerPoll(
  environment: Environment,
  memory: Omit<Polling, 'signal'>,
  call: ReceiveCall,
): Promise<void> {
  const abort = new AbortController();
  call.onCancel = () => abort.abort();
  const forget = environment.closing.onClose(() => abort.abort());
  const { status, messages, own } = await poll(environment, call, {
    ...memory,
    signal: abort.signal,
  });
  forget();
  // This write cancels the call if the client is far behind with reading.
  call.write({ status });
  if (call.cancelled) {
    giveBack(own, call, messages);
    return;
  }
  // Do this before the call ends, because its request is dropped then.
  const [first] = messages;
  if (first !== undefined) {
    if (call.request.autoRenew) hold(own, call, messages);
    else watchClient(own, callerOf(call), first.handle);
    const subscribed = call.request.messageQueue?.topic ?? null;
    call.writeFramed(framedMessages(messages, { caller: callerOf(call), subscribed }));
  }
  call.write({ deliveryTimestamp: msToWireTime(environment.clock.wallMs()) });
  call.end();
}

interface Polling {
  readonly failedPolls: FailedPolls;
  readonly rotation: TopicRotation;
  readonly signal: AbortSignal;
}

interface PollResult extends UnaryResponse {
  readonly messages: Deliveries;
  /** Names the caller, if the poll has passed the gate. */
  readonly own: Environment;
}

async function poll(
  environment: Environment,
  call: ReceiveCall,
  polling: Polling,
): Promise<PollResult> {
  let messages: Deliveries = [];
  let own = environment;
  const { status } = await serve(environment, 'ReceiveMessage', call, async () => {
    const caller = callerOf(call);
    own = await admitted(environment, 'ReceiveMessage', call);
    messages = await receiveAsGuest(own, call, caller, polling);
    return { status: messages.length === 0 ? nothingFound() : OK };
  });
  // The poll was cut short because this node stops: make the client poll elsewhere.
  const isCut = environment.closing.isClosing && messages.length === 0;
  return { status: isCut ? nothingFound() : status, messages, own };
}

async function receiveAsGuest(
  environment: Environment,
  call: ReceiveCall,
  caller: Caller,
  { failedPolls, signal, rotation }: Polling,
): Promise<Deliveries> {
  const { clock, connections, gateway, clientDrain, held } = environment;
  if (call.request.autoRenew) held.onPoll(laneOf(call), connections.signalOf(caller.peer));
  const end = clientDrain.begin(caller.clientId);
  try {
    const budget = budgetOf(environment, call, caller);
    const subscription = environment.clients.settingsOf(caller.clientId)?.subscription;
    // A push consumer polls all its topics at once.
    const topicCount = call.request.autoRenew ? 1 : (subscription?.subscriptions.length ?? 1);
    const rotationMs = rotation.waitMsMax(caller.clientId, topicCount);
    const waitMs = clientDrain.waitMs(Math.min(budget.waitMs, rotationMs));
    const request = {
      ...toReceiveRequest(call.request, caller, waitMs),
      ...environment.clients.litenessOf(caller),
    };
    const deadlineAtMonotonicMs = clock.monotonicMs() + budget.totalMs;
    const response = await failedPolls.poll(request, signal, (asked) =>
      ask(gateway, asked, { deadlineAtMonotonicMs, signal }),
    );
    const subscribed = call.request.messageQueue?.topic ?? null;
    const messages =
      response.stored ??
      (await readableMessages(environment, { caller, request, subscribed }, response.messages));
    rotation.onAnswer(caller.clientId, topicCount, messages.length === 0);
    clientDrain.handedOut(caller.clientId, messages.length);
    return messages;
  } catch (error) {
    if (error instanceof WithheldAnswer && error.answer.kind === 'received')
      giveBack(environment, call, deliveriesIn(error.answer));
    throw error;
  } finally {
    end();
  }
}

function nothingFound(): Status {
  return { code: CODE.messageNotFound, message: 'No message is available' };
}

function budgetOf(environment: Environment, call: ReceiveCall, caller: Caller): PollBudget {
  const wanted = call.request.longPollingTimeout;
  const wantedMs = wanted === null ? null : wireTimeToMs(wanted);
  if (wanted !== null && wantedMs === null) {
    throw new StatusError(CODE.illegalPollingTime, 'The long polling timeout is out of range');
  }
  const timeout = environment.clients.settingsOf(caller.clientId)?.requestTimeout ?? null;
  const timeoutMs = timeout === null ? null : wireTimeToMs(timeout);
  return pollBudget(
    wantedMs,
    remainingMs(call.getDeadline(), environment.clock),
    timeoutMs ?? REQUEST_TIMEOUT_MS_DEFAULT,
  );
}

function toReceiveRequest(
  request: ReceiveMessageRequest,
  caller: Caller,
  waitMs: number,
): ReceiveRequest {
  return {
    kind: 'receive',
    group: storageName(request.group, caller.namespace),
    topic: storageName(request.messageQueue?.topic ?? null, caller.namespace),
    filter: messageFilterOf(request.filterExpression),
    batchSize: Math.min(Math.max(request.batchSize, 1), CONSUME_LIMITS.batchSizeMax),
    invisibleMs: request.autoRenew ? AUTO_RENEW.invisibleMs : invisibleMsOf(request),
    autoRenew: request.autoRenew,
    waitMs,
    clientId: caller.clientId,
    attemptId: request.attemptId ?? '',
    ...(request.isForOneGroup && { isForOneGroup: true }),
    readsRecords: true,
  };
}

function invisibleMsOf({ invisibleDuration }: ReceiveMessageRequest): number {
  const ms = invisibleDuration === null ? null : wireTimeToMs(invisibleDuration);
  if (ms === null) {
    throw new StatusError(
      CODE.illegalInvisibleTime,
      'The request has no usable invisible duration and does not ask for automatic renewal',
    );
  }
  return ms;
}

/** A tag filter `a || b` matches any of the tags; `*` or empty matches all. SQL is parsed by the node that serves the poll. */
export function messageFilterOf(filter: FilterExpression | null): MessageFilter {
  if (filter === null) return { tags: [] };
  if (filter.type === FILTER_TYPE.sql) return { sql: filter.expression };
  const expression = filter.expression.trim();
  if (expression === '' || expression === '*') return { tags: [] };
  const tags = expression
    .split('||')
    .map((tag) => tag.trim())
    .filter((tag) => tag !== '');
  if (tags.length === 0) {
    throw new StatusError(
      CODE.illegalFilterExpression,
      `The filter "${expression}" names no tag; write * for every message`,
    );
  }
  return { tags };
}

function laneOf(call: ReceiveCall): string {
  const { group, messageQueue: queue } = call.request;
  // A client is assigned one queue of each broker. The broker's name is unchecked, and is kept with the answer.
  const broker = queue?.broker?.name.slice(-NAME_LIMITS.clientIdLengthMax);
  return [callerOf(call).clientId, group?.name, queue?.topic?.name, broker, queue?.id].join(' ');
}

function pathOf({ clients, connections }: Environment, { clientId, peer }: Caller): AnswerPath {
  return new AnswerPath(connections.signalOf(peer), clients.streamEndOf(clientId));
}

function holderIn({ principal }: Environment, peer: string): Holder {
  return holderOf(principal ?? null, peer);
}

function hold(environment: Environment, call: ReceiveCall, messages: Deliveries): void {
  const { clientId, namespace } = callerOf(call);
  const group = storageName(call.request.group, namespace);
  const topic = storageName(call.request.messageQueue?.topic ?? null, namespace);
  const callKey = callKeyOf(call.getPeer(), call.id);
  const path = pathOf(environment, callerOf(call));
  const holder = holderIn(environment, call.getPeer());
  environment.held.hold(
    { group, topic, clientId, holder, callKey, lane: laneOf(call), path },
    messages,
  );
}

function watchClient(environment: Environment, caller: Caller, handle: string): void {
  const [{ clientId }, path] = [caller, pathOf(environment, caller)];
  const lost = { kind: 'connectionLost', clientId, handle, isGone: false } as const;
  const [{ background }, holder] = [environment, holderIn(environment, caller.peer)];
  reportOnClose(path.end, lost, (request) => {
    if (path.isBroken) background.submit(holder, `connection ${request.handle}`, request);
  });
}

/** Releases messages that the client will never get. That uses up none of their attempts. */
function giveBack(environment: Environment, call: ReceiveCall, messages: Deliveries): void {
  if (messages.length === 0) return;
  const { namespace } = callerOf(call);
  const group = storageName(call.request.group, namespace);
  const topic = storageName(call.request.messageQueue?.topic ?? null, namespace);
  const holder = holderIn(environment, call.getPeer());
  for (const { handle } of messages) {
    const request = { kind: 'changeInvisible', group, topic, handle, invisibleMs: 0 } as const;
    environment.background.submit(holder, `handle ${handle}`, { ...request, isSuspended: true });
  }
}
