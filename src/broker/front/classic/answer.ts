/** The result of a handler, and the wire form of errors. */

import { CorruptionError } from '../../../base/errors.ts';
import { hasReason } from '../../../protocol/failures/reasons.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../../protocol/remoting/codes.ts';
import { BadField } from '../../../protocol/remoting/ext-fields.ts';
import type { Frame } from '../../../protocol/remoting/frame.ts';
import { takesRefusalForSuccess } from '../../../protocol/remoting/unread-answers.ts';
import { BrokerError, type BrokerErrorCode } from '../../common/broker-api.ts';

export interface Answer {
  readonly code: number;
  readonly remark?: string;
  readonly fields?: Readonly<Record<string, string | number | boolean>>;
  readonly body?: Uint8Array;
}

export const OK: Answer = { code: CODE.success };

export function jsonAnswer(body: object): Answer {
  return { ...OK, body: Buffer.from(JSON.stringify(body)) };
}

/** A deliberate refusal, with a message for the user. */
export class Refusal extends Error {
  override readonly name = 'Refusal';
  readonly code: number;
  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Clients could misinterpret any answer, so the connection is closed and they retry. */
export class NoAnswer extends Error {
  override readonly name = 'NoAnswer';
}

/**
 * Refuses a request that exceeds a share of the port. The connection is closed instead where clients would read a
 * refusal as "no offset" or "no members", and after a served POP, whose messages only then return without losing an
 * attempt.
 */
export function busyRefusal({ code }: Frame, why: string, isServed = false): Error {
  const isMisread =
    code === REQUEST_CODE.queryConsumerOffset || code === REQUEST_CODE.getConsumerList;
  const isCut = isMisread || (isServed && code === REQUEST_CODE.popMessage);
  return isCut ? new NoAnswer(why) : new Refusal(CODE.systemBusy, why);
}

/** The broker has no such message any more, so no later send-back would succeed either. */
const GONE = ['noMessageAt', 'otherMessageAt', 'issuerGone'] as const;

/** Whether the client must not hear of this error, because it would drop a message that it is still owed. */
export function isWithheld(request: Frame, error: unknown): boolean {
  if (!takesRefusalForSuccess(request)) return false;
  return !(error instanceof BrokerError && GONE.some((reason) => hasReason(error, reason)));
}

const CODE_OF: Readonly<Record<BrokerErrorCode, number>> = {
  illegalTopic: CODE.invalidParameter,
  illegalGroup: CODE.invalidParameter,
  illegalTag: CODE.messageIllegal,
  illegalKey: CODE.messageIllegal,
  illegalMessageId: CODE.messageIllegal,
  illegalLiteTopic: CODE.messageIllegal,
  illegalPropertyKey: CODE.messageIllegal,
  illegalFilter: CODE.subscriptionParseFailed,
  illegalInvisibleTime: CODE.invalidParameter,
  invalidHandle: CODE.invalidParameter,
  illegalDeliveryTime: CODE.messageIllegal,
  invalidTransaction: CODE.invalidParameter,
  propertiesTooLarge: CODE.messageIllegal,
  bodyTooLarge: CODE.messageIllegal,
  bodyEmpty: CODE.messageIllegal,
  messageCorrupted: CODE.messageIllegal,
  typeNotAccepted: CODE.messageIllegal,
  tooManyLiteTopics: CODE.noPermission,
  tooManyLiteSubscriptions: CODE.noPermission,
  badRequest: CODE.invalidParameter,
  topicNotFound: CODE.topicNotExist,
  groupNotFound: CODE.groupNotExist,
  forbidden: CODE.noPermission,
  unauthenticated: CODE.noPermission,
  busy: CODE.systemBusy,
  quotaExceeded: CODE.systemBusy,
  diskFull: CODE.serviceNotAvailable,
  // Clients of RocketMQ 4 retry this code, and not SYSTEM_BUSY.
  standbyBehind: CODE.serviceNotAvailable,
  timeout: CODE.serviceNotAvailable,
  unsupported: CODE.notSupported,
  internal: CODE.systemError,
};

/** null: an unexpected error, which is a bug. */
export function answerOfError(error: unknown): Answer | null {
  if (error instanceof BrokerError) return { code: CODE_OF[error.code], remark: error.message };
  if (error instanceof Refusal) return { code: error.code, remark: error.message };
  if (error instanceof BadField) return { code: CODE.invalidParameter, remark: error.message };
  if (error instanceof CorruptionError) return { code: CODE.messageIllegal, remark: error.message };
  return null;
}
