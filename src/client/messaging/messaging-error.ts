import { status as GRPC } from '@grpc/grpc-js';
import type { Status } from '../../protocol/grpc-v2/types.ts';

export class MessagingError extends Error {
  override readonly name = 'MessagingError';
  /** RocketMQ's status code, such as 40402 for a topic that does not exist; null if no node answered. */
  readonly code: number | null;
  constructor(code: number | null, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

const OK = 20_000;
const TOO_MANY_REQUESTS = 42_900;
/** Codes from here on are server errors, for which a retry may help. */
const FIRST_SERVER_CODE = 50_000;
const NOT_IMPLEMENTED = 50_100;
const FIRST_CLIENT_CODE = 60_000;

/** null on success. */
export function failureOf(status: Status | null): MessagingError | null {
  if (status === null) return new MessagingError(null, 'The answer has no status');
  return status.code === OK ? null : new MessagingError(status.code, status.message);
}

/** Converts the error of a call that got no answer. @throws any other error unchanged */
export function messagingErrorOf(error: unknown): MessagingError {
  const isOfCall = error instanceof Error && 'code' in error && typeof error.code === 'number';
  if (!isOfCall) throw error;
  const message = error.code === GRPC.DEADLINE_EXCEEDED ? 'No answer in time' : error.message;
  return new MessagingError(null, message, { cause: error });
}

export function isTransient({ code }: MessagingError): boolean {
  if (code === null || code === TOO_MANY_REQUESTS) return true;
  return code >= FIRST_SERVER_CODE && code < FIRST_CLIENT_CODE && code !== NOT_IMPLEMENTED;
}
