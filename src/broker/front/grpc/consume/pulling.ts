/**
 * PullMessage and the offset calls: a consumer reads a queue at offsets of its choice and saves its consumer offset. Served by
 * the same requests as classic pulls.
 */

import { createHash } from 'node:crypto';
import { QueueOffset } from '../../../../base/units.ts';
import { QUERY_OFFSET_POLICY } from '../../../../protocol/grpc-v2/enums.ts';
import { wireTimeToMs } from '../../../../protocol/grpc-v2/time.ts';
import type {
  GetOffsetRequest,
  MessageQueue,
  PullMessageRequest,
  QueryOffsetRequest,
  Status,
  UpdateOffsetRequest,
} from '../../../../protocol/grpc-v2/types.ts';
import { decodeMessageRecords } from '../../../../protocol/message/message-record.ts';
import { deliveredMessageOf } from '../../../../protocol/message-contents.ts';
import type { StreamCall } from '../../../../rpc/http2/service.ts';
import {
  type AnswerTo,
  ask,
  type CallContext,
  type PullOutcome,
  type PullRequest,
} from '../../../common/broker-api.ts';
import { CONSUME_LIMITS } from '../../../common/limits/consume.ts';
import { fencedSaveRefusal } from '../../fenced-save.ts';
import { confirmedStart, owedOffset } from '../../latest-start-offset.ts';
import { pollBudget, remainingMs } from '../budgets.ts';
import { type Caller, callerOf } from '../caller.ts';
import { framedMessages } from '../delivery.ts';
import type { Environment } from '../environment.ts';
import { REQUEST_TIMEOUT_MS_DEFAULT } from '../limits.ts';
import { storageName } from '../resource-names.ts';
import { CODE, OK, StatusError } from '../status-codes.ts';
import { admitted, serve, type UnaryResponse } from '../unary.ts';
import { messageFilterOf } from './receiving.ts';
import { readablePulled } from './unreadable.ts';

/** The elements of the stream before and after its messages. */
type PullMessageResponse = { readonly status: Status } | { readonly nextOffset: number };

type PullCall = StreamCall<PullMessageRequest, PullMessageResponse>;

interface OffsetResponse extends UnaryResponse {
  readonly offset: number;
}

const STATUS_OF: Readonly<Record<PullOutcome, Status>> = {
  found: OK,
  passed: {
    code: CODE.messageNotFound,
    message: 'No message up to this offset matches the filter',
  },
  nothingNew: {
    code: CODE.messageNotFound,
    message: 'The queue has no message at or after this offset',
  },
  moved: {
    code: CODE.illegalOffset,
    message: 'The queue has no such offset; the answer names the nearest one',
  },
};

export function pullMessage(environment: Environment): (call: PullCall) => void {
  return (call) => environment.inFlight.track(answerPull(environment, call));
}

async function answerPull(environment: Environment, call: PullCall): Promise<void> {
  const abort = new AbortController();
  call.onCancel = () => abort.abort();
  const forget = environment.closing.onClose(() => abort.abort());
  let writeRest = () => {};
  const { status } = await serve(environment, 'PullMessage', call, async () => {
    const caller = callerOf(call);
    const own = await admitted(environment, 'PullMessage', call);
    const pulled = await pull(own, call, caller, abort.signal);
    const consumer = { caller, subscribed: call.request.messageQueue?.topic ?? null };
    const stored = decodeMessageRecords(pulled.records);
    // Pulled messages are not acknowledged individually, so they have no receipt handle.
    const fitting = (await environment.bodies.fit(stored, 'grpc')).map((each) =>
      deliveredMessageOf(each, { attempt: each.reconsumeTimes + 1, handle: '', invisibleMs: 0 }),
    );
    const readable = await readablePulled(environment, consumer, fitting);
    writeRest = () => {
      call.writeFramed(framedMessages(readable, consumer));
      call.write({ nextOffset: stored[readable.length]?.queueOffset ?? pulled.nextOffset });
    };
    return { status: STATUS_OF[pulled.outcome] };
  });
  forget();
  call.write({ status });
  writeRest();
  call.end();
}

function pull(
  { clock, gateway, groupId }: Environment,
  call: PullCall,
  caller: Caller,
  signal: AbortSignal,
): Promise<AnswerTo<PullRequest>> {
  const { request } = call;
  const wantedMs =
    request.longPollingTimeout === null ? 0 : wireTimeToMs(request.longPollingTimeout);
  if (wantedMs === null) {
    throw new StatusError(CODE.illegalPollingTime, 'The long polling timeout is out of range');
  }
  const leftMs = remainingMs(call.getDeadline(), clock);
  const { waitMs, totalMs } = pollBudget(wantedMs, leftMs, REQUEST_TIMEOUT_MS_DEFAULT);
  const pulling: PullRequest = {
    kind: 'pull',
    member: memberOf(request, caller, groupId),
    ...queueOf(request, caller),
    queueOffset: offsetOf(request.offset),
    filter: messageFilterOf(request.filterExpression),
    countMax: Math.min(Math.max(request.batchSize, 1), CONSUME_LIMITS.usualBatchSize),
    waitMs,
  };
  return ask(gateway, pulling, { deadlineAtMonotonicMs: clock.monotonicMs() + totalMs, signal });
}

export async function updateOffset(
  { gateway, groupId }: Environment,
  request: UpdateOffsetRequest,
  caller: Caller,
  context: CallContext,
): Promise<UnaryResponse> {
  const queueOffset = offsetOf(request.offset);
  const save = {
    ...queueOf(request, caller),
    queueOffset,
    member: memberOf(request, caller, groupId),
  };
  const { isFenced } = await ask(gateway, { kind: 'offsetPut', ...save }, context);
  if (isFenced === true) throw fencedSaveRefusal(save);
  return { status: OK };
}

export async function getOffset(
  { gateway, groupId }: Environment,
  request: GetOffsetRequest,
  caller: Caller,
  context: CallContext,
): Promise<OffsetResponse> {
  const queue = queueOf(request, caller);
  const question = {
    kind: 'offsetGet',
    ...queue,
    member: memberOf(request, caller, groupId),
  } as const;
  const saved = await ask(gateway, question, context);
  const { owedFromMs, queueOffset } = await confirmedStart(gateway, question, saved, context);
  if (queueOffset !== null) return { status: OK, offset: queueOffset };
  if (owedFromMs !== undefined) {
    // All messages of the queue are newer than the group, so there is nothing to choose.
    const first = await owedOffset(gateway, queue, 0, context);
    if ((await owedOffset(gateway, queue, owedFromMs, context)) <= first)
      return { status: OK, offset: first };
  }
  throw new StatusError(
    CODE.offsetNotFound,
    `Consumer group "${queue.group}" has no offset in queue ${queue.queueId} of topic "${queue.topic}". Choose where it begins.`,
  );
}

export async function queryOffset(
  { gateway }: Environment,
  { messageQueue, queryOffsetPolicy, timestamp }: QueryOffsetRequest,
  { namespace }: Caller,
  context: CallContext,
): Promise<OffsetResponse> {
  const topic = storageName(messageQueue?.topic ?? null, namespace);
  const queueId = queueIdOf(messageQueue);
  if (queryOffsetPolicy === QUERY_OFFSET_POLICY.timestamp) {
    const atMs = timestamp === null ? null : wireTimeToMs(timestamp);
    if (atMs === null) throw new StatusError(CODE.badRequest, 'The timestamp is missing');
    const request = { kind: 'offsetAtTime', topic, queueId, atMs } as const;
    return { status: OK, offset: (await ask(gateway, request, context)).queueOffset };
  }
  const { queues } = (await ask(gateway, { kind: 'topicDescribe', topic }, context)).topic;
  const queue = queues.find((each) => each.queueId === queueId);
  if (queue === undefined) {
    throw new StatusError(CODE.badRequest, `Topic "${topic}" has no queue ${queueId}`);
  }
  const isEnd = queryOffsetPolicy === QUERY_OFFSET_POLICY.end;
  return { status: OK, offset: isEnd ? queue.nextOffset : queue.minOffset };
}

function queueOf(
  { group, messageQueue }: GetOffsetRequest,
  { namespace }: Caller,
): { readonly group: string; readonly topic: string; readonly queueId: number } {
  return {
    group: storageName(group, namespace),
    topic: storageName(messageQueue?.topic ?? null, namespace),
    queueId: queueIdOf(messageQueue),
  };
}

/**
 * The name under which a position passes the fence (common/pull-fence.ts). A route lists a queue once for each node, and
 * a program may keep a position for each entry. One that is current must not vouch for another from before a reset or
 * from a deleted topic. Without a broker name, the broker group that was asked tells them apart. The hash bounds the length.
 */
function memberOf(
  { messageQueue }: GetOffsetRequest,
  { clientId }: Caller,
  groupId: string,
): string {
  const entry = JSON.stringify([clientId, messageQueue?.broker?.name || groupId]);
  return createHash('sha256').update(entry).digest('base64url');
}

function queueIdOf(queue: MessageQueue | null): number {
  const id = queue?.id ?? 0;
  if (id >= 0) return id;
  throw new StatusError(CODE.badRequest, `There is no queue ${id}: use a queue from the route`);
}

function offsetOf(offset: number): QueueOffset {
  if (Number.isSafeInteger(offset) && offset >= 0) return QueueOffset(offset);
  throw new StatusError(CODE.illegalOffset, `The offset is ${offset}; it must be 0 or higher`);
}
