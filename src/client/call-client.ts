/** The client of one unary method at one address of the raft port. It knows nothing about leaders. */

import { type CallOptions, type ClientUnaryCall, type ServiceError, status } from '@grpc/grpc-js';
import { DAY_MS } from '../base/durations.ts';
import { MIB } from '../base/sizes.ts';
import { nodeClient } from '../io/node-channel.ts';
import { type Worded, worded } from '../protocol/failures/reasons.ts';
import type { MethodDefinition } from '../protocol/schema.ts';
import { CallConnections } from './call-connections.ts';
import { DIRECT_CHANNEL } from './limits.ts';
import { shortReason } from './short-reason.ts';

/** Fits the largest possible list of consumer groups, with the longest names. Answers with messages are far smaller. */
export const REPLY_SIZE_BYTES_MAX = 64 * MIB;
const RECONNECT_BACKOFF_MIN_MS = 50;
/** A restarted node is found again within this time. */
const RECONNECT_BACKOFF_MAX_MS = 500;
/** The grpc-js error from a node whose version cannot decode the request. */
const UNREAD = 'Error deserializing request';
const KEEPALIVE_PERIOD_MS = 10_000;
const KEEPALIVE_TIMEOUT_MS = 3_000;

export const CALL_CHANNEL_OPTIONS = {
  'grpc.max_receive_message_length': REPLY_SIZE_BYTES_MAX,
  'grpc.initial_reconnect_backoff_ms': RECONNECT_BACKOFF_MIN_MS,
  'grpc.min_reconnect_backoff_ms': RECONNECT_BACKOFF_MIN_MS,
  'grpc.max_reconnect_backoff_ms': RECONNECT_BACKOFF_MAX_MS,
  'grpc.keepalive_time_ms': KEEPALIVE_PERIOD_MS,
  'grpc.keepalive_timeout_ms': KEEPALIVE_TIMEOUT_MS,
  // Otherwise all clients of an address share one connection.
  'grpc.use_local_subchannel_pool': 1,
  ...DIRECT_CHANNEL,
} as const;

/**
 * `unreachable`: no answer came; the effect of the call is unknown. `timedOut`: the same, after all
 * of the caller's time. `cancelled`: the caller's signal ended it. `unsupported`: the node answers, but does not
 * know the method or the request.
 */
export type CallFailureReason = 'unreachable' | 'timedOut' | 'cancelled' | 'unsupported';

export class BrokerCallFailure extends Error {
  override readonly name = 'BrokerCallFailure';
  readonly reason: CallFailureReason;
  /** The message with its reason code. */
  readonly worded: Worded;
  constructor(reason: CallFailureReason, said: Worded | string, options?: ErrorOptions) {
    const worded = typeof said === 'string' ? { message: said } : said;
    super(worded.message, options);
    this.reason = reason;
    this.worded = worded;
  }

  /** The address answers gRPC, but has no such service at all. */
  get isWrongPort(): boolean {
    return (
      this.cause instanceof Error &&
      'code' in this.cause &&
      this.cause.code === status.UNIMPLEMENTED
    );
  }
}

export interface CallClient<Call, Reply> {
  /**
   * Gives up after `call.remainingMs`, or when the signal aborts.
   * Rejects with BrokerCallFailure only.
   */
  call(call: Call, signal: AbortSignal): Promise<Reply>;
  /** Ends open calls. Idempotent. */
  close(): void;
}

/** @param method its deserializer must produce values of type `Reply` */
export function createCallClient<Call extends { readonly remainingMs: number }, Reply>(
  address: string,
  method: MethodDefinition,
): CallClient<Call, Reply> {
  const connections = new CallConnections(() => nodeClient(address, CALL_CHANNEL_OPTIONS));
  const open = new Set<ClientUnaryCall>();
  let closed = false;
  return {
    call: (call, signal) =>
      new Promise((resolve, reject) => {
        if (closed || signal.aborted) {
          reject(new BrokerCallFailure('cancelled', worded('callCancelled', { address })));
          return;
        }
        const cancel = () => pending.cancel();
        const seat = connections.take();
        const pending = seat.connection.makeUnaryRequest(
          method.path,
          method.requestSerialize,
          (bytes) => method.responseDeserialize(bytes) as Reply,
          call,
          optionsOf(call),
          (error, reply) => {
            signal.removeEventListener('abort', cancel);
            open.delete(pending);
            seat.leave(isReset(error) ? 'cancelled' : 'answered');
            if (error !== null) reject(failureOf(error, address));
            else if (reply !== undefined) resolve(reply);
            else reject(new BrokerCallFailure('unreachable', worded('sentNoAnswer', { address })));
          },
        );
        open.add(pending);
        signal.addEventListener('abort', cancel, { once: true });
      }),
    close: () => {
      if (closed) return;
      closed = true;
      for (const pending of open) pending.cancel();
      connections.close();
    },
  };
}

/** Whether this side ended the call. */
function isReset(error: ServiceError | null): boolean {
  return error?.code === status.CANCELLED || error?.code === status.DEADLINE_EXCEEDED;
}

/** A server of grpc-js computes deadlines in 32 bits, and would end a call with a later one at once. */
const DEADLINE_MS_MAX = 24 * DAY_MS;

/** gRPC turns the time of day back into a duration at once, so a clock that jumps later does no harm. */
function optionsOf(call: { readonly remainingMs: number }): CallOptions {
  return {
    deadline: new Date(Date.now() + Math.min(Math.max(0, call.remainingMs), DEADLINE_MS_MAX)),
  };
}

function failureOf(error: ServiceError, address: string): BrokerCallFailure {
  // Only the raft port of a broker has this service, so the address names another port.
  const isElsewhere = error.code === status.UNIMPLEMENTED;
  const message = isElsewhere
    ? worded('notARaftPort', { address })
    : worded('didNotAnswer', { address, why: shortReason(error.details) });
  const isUnread = error.details.startsWith(UNREAD);
  return new BrokerCallFailure(isUnread ? 'unsupported' : reasonOf(error.code), message, {
    cause: error,
  });
}

function reasonOf(code: status): CallFailureReason {
  switch (code) {
    case status.CANCELLED:
      return 'cancelled';
    case status.DEADLINE_EXCEEDED:
      return 'timedOut';
    case status.UNIMPLEMENTED:
      return 'unsupported';
    default:
      return 'unreachable';
  }
}
