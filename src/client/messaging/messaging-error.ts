import { status as GRPC } from '@grpc/grpc-js';
import type { Status } from '../../protocol/grpc-v2/types.ts';

/** docs/client.md explains each. */
export type ErrorReason =
  | 'unavailable'
  | 'busy'
  | 'quota'
  | 'unauthenticated'
  | 'forbidden'
  | 'topicNotFound'
  | 'groupNotFound'
  | 'tooLarge'
  | 'expired'
  | 'onceConflict'
  | 'onceTooOld'
  | 'onceUndecided'
  | 'refused'
  | 'invalidBody'
  | 'earlierFailed'
  | 'handlerFailed'
  | 'closed';

interface Details extends ErrorOptions {
  readonly reason?: ErrorReason;
  readonly isInDoubt?: boolean;
  readonly status?: Status | null;
}

export class MessagingError extends Error {
  override readonly name = 'MessagingError';
  /** RocketMQ's status code, such as 40402 for a topic that does not exist; null if no node answered. */
  readonly code: number | null;
  readonly reason: ErrorReason;
  /** An attempt may have taken effect: a message may be stored. */
  readonly isInDoubt: boolean;
  /** The broker's answer. */
  readonly status: Status | null;

  constructor(code: number | null, message: string, details: Details = {}) {
    super(message, details);
    this.code = code;
    this.status = details.status ?? null;
    this.reason = details.reason ?? reasonOf(code, this.status);
    this.isInDoubt = details.isInDoubt ?? this.reason === 'unavailable';
  }
}

export const OK: Status = { code: 20_000, message: 'OK' };
/** Codes from here on are server errors, for which a retry may help. */
const FIRST_SERVER_CODE = 50_000;
const NOT_IMPLEMENTED = 50_100;
const FIRST_CLIENT_CODE = 60_000;

const REASON_OF_CODE: Readonly<Record<number, ErrorReason>> = {
  40013: 'expired',
  40100: 'unauthenticated',
  40300: 'forbidden',
  40402: 'topicNotFound',
  40403: 'groupNotFound',
  41300: 'tooLarge',
  41301: 'tooLarge',
  42900: 'busy',
  43101: 'tooLarge',
};

/** By the broker's reason, or else its class of failure. */
const REASON_OF_NAME: Readonly<Record<string, ErrorReason>> = {
  quotaExceeded: 'quota',
  onceKeyConflict: 'onceConflict',
  onceSinceTooEarly: 'onceTooOld',
  onceUndecided: 'onceUndecided',
};

function reasonOf(code: number | null, status: Status | null): ErrorReason {
  if (code === null) return 'unavailable';
  if (code >= FIRST_SERVER_CODE && code < FIRST_CLIENT_CODE && code !== NOT_IMPLEMENTED)
    return 'unavailable';
  const named = REASON_OF_NAME[status?.reason ?? ''] ?? REASON_OF_NAME[status?.error ?? ''];
  return named ?? REASON_OF_CODE[code] ?? 'refused';
}

/** null on success. */
export function failureOf(status: Status | null): MessagingError | null {
  if (status === null) return new MessagingError(null, 'The answer has no status');
  return status.code === OK.code
    ? null
    : new MessagingError(status.code, status.message, { status });
}

/** Converts the error of a call that got no answer. @throws any other error unchanged */
export function messagingErrorOf(error: unknown): MessagingError {
  const isOfCall = error instanceof Error && !(error instanceof MessagingError) && 'code' in error;
  if (!isOfCall || typeof error.code !== 'number') throw error;
  const message = error.code === GRPC.DEADLINE_EXCEEDED ? 'No answer in time' : error.message;
  // grpc-js has no code for a call that never left. With another text, the call only counts as in doubt.
  const isInDoubt = !error.message.includes('No connection established');
  return new MessagingError(null, message, { cause: error, isInDoubt });
}

export function isTransient({ reason }: MessagingError): boolean {
  return ['unavailable', 'busy', 'quota', 'onceUndecided'].includes(reason);
}

export function closedError(isInDoubt = false): MessagingError {
  return new MessagingError(null, 'The client is closed', { reason: 'closed', isInDoubt });
}

/** The failure of the last attempt, as that of the whole call. */
export function afterAttempts(
  last: MessagingError,
  isInDoubt: boolean,
  message = last.message,
): MessagingError {
  const { cause, code, reason, status } = last;
  const details = { reason, status, isInDoubt, ...(cause !== undefined && { cause }) };
  return new MessagingError(code, message, details);
}

export function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
