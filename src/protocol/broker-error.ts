import type { FailureReason } from './failure-reason.ts';

/** Every way a request can fail, by class; each endpoint maps them to its codes in one switch. */
export const BROKER_ERROR_CODES = [
  'illegalTopic',
  'illegalGroup',
  'illegalTag',
  'illegalKey',
  'illegalMessageId',
  'illegalLiteTopic',
  'illegalPropertyKey',
  'illegalFilter',
  'illegalInvisibleTime',
  'illegalDeliveryTime',
  'invalidHandle',
  'invalidTransaction',
  'propertiesTooLarge',
  'bodyTooLarge',
  'bodyEmpty',
  'messageCorrupted',
  'typeNotAccepted',
  /** The topic has as many lite topics, or subscriptions to them, as it may. */
  'tooManyLiteTopics',
  'tooManyLiteSubscriptions',
  'badRequest',
  'topicNotFound',
  'groupNotFound',
  'forbidden',
  /** The caller has given no credentials, or wrong ones. */
  'unauthenticated',
  /** Refused before anything was appended; try later. */
  'busy',
  /** Like `busy`, but because of a quota. The message names the quota, and says when to retry. */
  'quotaExceeded',
  /** Refused before anything was appended; an operator must make room. */
  'diskFull',
  /** No leader, or no commit, until the deadline. The outcome of a write is unknown. */
  'timeout',
  'unsupported',
  'internal',
  /** Refused before anything was appended: the standby would lack more messages than it may. Try later. */
  'standbyBehind',
] as const;
export type BrokerErrorCode = (typeof BROKER_ERROR_CODES)[number];

export interface Owner {
  /** Empty if the owner is unknown. */
  readonly brokerGroup: string;
  readonly epoch: number;
}

/** The broker group that has to store a refused send. */
export interface Elsewhere extends Owner {
  /** Absent: the topic is spread. */
  readonly queueId?: number | undefined;
}

/** A BrokerError in a reply. */
export interface Failure {
  readonly code: BrokerErrorCode;
  readonly message: string;
  readonly reason?: FailureReason | undefined;
  readonly elsewhere?: Elsewhere | undefined;
}

export class BrokerError extends Error {
  override readonly name = 'BrokerError';
  readonly code: BrokerErrorCode;
  declare readonly reason?: FailureReason;
  declare readonly elsewhere?: Elsewhere;
  /** `message` names the value, the limit and the remedy. */
  constructor(
    code: BrokerErrorCode,
    message: string,
    options?: ErrorOptions & Pick<Failure, 'reason' | 'elsewhere'>,
  ) {
    super(message, options);
    this.code = code;
    if (options?.reason !== undefined) this.reason = options.reason;
    if (options?.elsewhere !== undefined) this.elsewhere = options.elsewhere;
  }
}

export function errorOfFailure({ code, message, reason, elsewhere }: Failure): BrokerError {
  return new BrokerError(code, message, { reason, elsewhere });
}

export function failureReplyOf({ code, message, reason, elsewhere }: Failure) {
  return {
    kind: 'failure',
    code,
    message,
    ...(reason && { reason }),
    ...(elsewhere && { elsewhere }),
  } as const;
}
