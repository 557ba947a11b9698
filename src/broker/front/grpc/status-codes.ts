/**
 * Maps the broker's errors to the protocol's codes. An error goes into the `status` of the response while the gRPC status
 * stays OK, because clients drop the connection after a gRPC error.
 */
import { unreachable } from '../../../base/assert.ts';
import type { Status } from '../../../protocol/grpc-v2/types.ts';
import { BrokerError, type BrokerErrorCode } from '../../common/broker-api.ts';

export const CODE = {
  ok: 20000,
  multipleResults: 30000,
  badRequest: 40000,
  illegalTopic: 40002,
  illegalConsumerGroup: 40003,
  illegalMessageTag: 40004,
  illegalMessageKey: 40005,
  illegalMessageGroup: 40006,
  illegalMessagePropertyKey: 40007,
  invalidTransactionId: 40008,
  illegalMessageId: 40009,
  illegalFilterExpression: 40010,
  illegalInvisibleTime: 40011,
  illegalDeliveryTime: 40012,
  invalidReceiptHandle: 40013,
  messagePropertyConflictWithType: 40014,
  messageCorrupted: 40016,
  clientIdRequired: 40017,
  illegalPollingTime: 40018,
  illegalOffset: 40019,
  illegalLiteTopic: 40020,
  unauthorized: 40100,
  forbidden: 40300,
  messageNotFound: 40401,
  topicNotFound: 40402,
  consumerGroupNotFound: 40403,
  offsetNotFound: 40404,
  messageBodyTooLarge: 41301,
  messageBodyEmpty: 41302,
  tooManyRequests: 42900,
  liteTopicQuotaExceeded: 42901,
  liteSubscriptionQuotaExceeded: 42902,
  messagePropertiesTooLarge: 43101,
  internalServerError: 50001,
  haNotAvailable: 50002,
  notImplemented: 50100,
  proxyTimeout: 50400,
} as const;

const FIRST_REQUEST_CODE = 40000;
const FIRST_SERVER_CODE = 50000;

export const OK: Status = { code: CODE.ok, message: 'OK' };

/** A request that the endpoint itself refuses, for reasons that only this protocol has. */
export class StatusError extends Error {
  override readonly name = 'StatusError';
  readonly code: number;
  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function codeOf(code: BrokerErrorCode): number {
  switch (code) {
    case 'illegalTopic':
      return CODE.illegalTopic;
    case 'illegalGroup':
      return CODE.illegalConsumerGroup;
    case 'illegalTag':
      return CODE.illegalMessageTag;
    case 'illegalKey':
      return CODE.illegalMessageKey;
    case 'illegalMessageId':
      return CODE.illegalMessageId;
    case 'illegalLiteTopic':
      return CODE.illegalLiteTopic;
    case 'tooManyLiteTopics':
      return CODE.liteTopicQuotaExceeded;
    case 'tooManyLiteSubscriptions':
      return CODE.liteSubscriptionQuotaExceeded;
    case 'illegalPropertyKey':
      return CODE.illegalMessagePropertyKey;
    case 'illegalFilter':
      return CODE.illegalFilterExpression;
    case 'illegalInvisibleTime':
      return CODE.illegalInvisibleTime;
    case 'illegalDeliveryTime':
      return CODE.illegalDeliveryTime;
    case 'invalidHandle':
      return CODE.invalidReceiptHandle;
    case 'invalidTransaction':
      return CODE.invalidTransactionId;
    case 'propertiesTooLarge':
      return CODE.messagePropertiesTooLarge;
    case 'bodyTooLarge':
      return CODE.messageBodyTooLarge;
    case 'bodyEmpty':
      return CODE.messageBodyEmpty;
    case 'messageCorrupted':
      return CODE.messageCorrupted;
    case 'typeNotAccepted':
      return CODE.messagePropertyConflictWithType;
    case 'badRequest':
      return CODE.badRequest;
    case 'topicNotFound':
      return CODE.topicNotFound;
    case 'groupNotFound':
      return CODE.consumerGroupNotFound;
    case 'forbidden':
      return CODE.forbidden;
    case 'unauthenticated':
      return CODE.unauthorized;
    case 'quotaExceeded':
    case 'busy':
    case 'standbyBehind':
    // Clients back off on this code, and do not give up the node.
    case 'diskFull':
      return CODE.tooManyRequests;
    case 'timeout':
      return CODE.proxyTimeout;
    case 'unsupported':
      return CODE.notImplemented;
    case 'internal':
      return CODE.internalServerError;
    default:
      return unreachable(code);
  }
}

/** null for an undeclared error, which is a bug. */
export function statusOf(error: unknown): Status | null {
  if (error instanceof BrokerError) return { code: codeOf(error.code), message: error.message };
  if (error instanceof StatusError) return { code: error.code, message: error.message };
  return null;
}

/** The common code of all parts, or "multiple results" if they differ. */
export function overallStatus(parts: readonly Status[]): Status {
  const first = parts[0];
  if (first === undefined) return OK;
  if (parts.every(({ code }) => code === first.code)) return first;
  return {
    code: CODE.multipleResults,
    message: 'The entries have different results: see the status of each',
  };
}

/** Whether the request itself is invalid, as opposed to a failure of the server. */
export function isRequestFault({ code }: Status): boolean {
  return code >= FIRST_REQUEST_CODE && code < FIRST_SERVER_CODE;
}
