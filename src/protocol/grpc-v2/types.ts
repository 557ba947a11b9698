/**
 * Shapes of the messages in proto/apache/rocketmq/v2 that the endpoint reads or writes. As decoded,
 * absent strings, numbers and lists have their defaults; absent messages and `optional` scalars are
 * null. As written, null means absent, which clients tell apart from a default.
 */

export interface Status {
  readonly code: number;
  readonly message: string;
  /** These four are only for our own client. */
  readonly error?: string | null;
  readonly reason?: string | null;
  readonly values?: Readonly<Record<string, string>>;
  readonly leader?: string | null;
}

/** Begins the `user-agent` of our own client. */
export const OWN_AGENT = 'mq-raft-client';

export interface WireBrokerGroup {
  readonly name: string;
  readonly nodes: readonly { readonly name: string; readonly address: string }[];
  readonly leader: string;
  readonly takesSends: boolean;
  readonly hasOrder: boolean;
  readonly queueIds: readonly number[];
}

/** `seconds` is an int64, so a faulty client can exceed 2^53. */
export interface WireTime {
  readonly seconds: number;
  readonly nanos: number;
}

export interface Resource {
  readonly resourceNamespace: string;
  readonly name: string;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Endpoints {
  readonly scheme: number;
  readonly addresses: readonly Address[];
}

export interface WireBroker {
  readonly name: string;
  readonly id: number;
  readonly endpoints: Endpoints | null;
}

export interface MessageQueue {
  readonly topic: Resource | null;
  readonly id: number;
  readonly permission: number;
  readonly broker: WireBroker | null;
  readonly acceptMessageTypes: readonly number[];
}

export interface FilterExpression {
  readonly type: number;
  readonly expression: string;
}

export interface Digest {
  readonly type: number;
  readonly checksum: string;
}

export interface SystemProperties {
  readonly tag: string | null;
  readonly keys: readonly string[];
  readonly messageId: string;
  readonly bodyDigest: Digest | null;
  readonly bodyEncoding: number;
  readonly messageType: number;
  readonly bornTimestamp: WireTime | null;
  readonly bornHost: string;
  readonly storeTimestamp: WireTime | null;
  readonly storeHost: string;
  readonly deliveryTimestamp: WireTime | null;
  readonly receiptHandle: string | null;
  readonly queueId: number;
  readonly queueOffset: number | null;
  readonly deliveryAttempt: number | null;
  readonly messageGroup: string | null;
  readonly traceContext: string | null;
  readonly orphanedTransactionRecoveryDuration: WireTime | null;
  readonly deadLetterQueue: { readonly topic: string; readonly messageId: string } | null;
  readonly liteTopic: string | null;
  readonly priority: number | null;
}

export interface WireMessage {
  readonly topic: Resource | null;
  readonly userProperties: Readonly<Record<string, string>>;
  readonly systemProperties: SystemProperties | null;
  readonly body: Uint8Array;
}

export interface BackoffPolicy {
  readonly maxAttempts: number;
  readonly exponentialBackoff?: {
    readonly initial: WireTime;
    readonly max: WireTime;
    readonly multiplier: number;
  };
  readonly customizedBackoff?: { readonly next: readonly WireTime[] };
}

export interface Publishing {
  readonly topics: readonly Resource[];
  readonly maxBodySize: number;
  readonly validateMessageType: boolean;
}

export interface SubscriptionEntry {
  readonly topic: Resource | null;
  readonly expression: FilterExpression | null;
}

export interface Subscription {
  readonly group: Resource | null;
  readonly subscriptions: readonly SubscriptionEntry[];
  readonly fifo: boolean | null;
  readonly receiveBatchSize: number | null;
  readonly longPollingTimeout: WireTime | null;
  /** Applies to consumers of lite topics. */
  readonly liteSubscriptionQuota?: number | null;
  readonly maxLiteTopicSize?: number | null;
}

export interface Settings {
  readonly clientType: number;
  readonly accessPoint: Endpoints | null;
  readonly backoffPolicy: BackoffPolicy | null;
  readonly requestTimeout: WireTime | null;
  readonly publishing: Publishing | null;
  readonly subscription: Subscription | null;
  readonly userAgent: { readonly language: number } | null;
  readonly metric: { readonly on: boolean } | null;
}

export interface TelemetryCommand {
  readonly status: Status | null;
  readonly settings: Settings | null;
}

export interface QueryRouteRequest {
  readonly topic: Resource | null;
  readonly endpoints: Endpoints | null;
}

export interface QueryAssignmentRequest extends QueryRouteRequest {
  readonly group: Resource | null;
}

export interface SendMessageRequest {
  readonly messages: readonly WireMessage[];
  readonly parts?: readonly number[];
  readonly hasWideLimits?: boolean;
}

export interface SendResultEntry {
  readonly status: Status | null;
  readonly messageId: string;
  /**
   * The handle of a transactional message, else the message id. RocketMQ always answers the id, and its client tests
   * expect that, but producers that are started alike give equal ids to different messages.
   */
  readonly transactionId: string;
  readonly offset: number;
  /** Set only for a delayed message. */
  readonly recallHandle: string;
  /** These four are only for our own client. */
  readonly queueId?: number | null;
  readonly physicalOffset?: number | null;
  readonly isDuplicate?: boolean | null;
  readonly brokerGroup?: string | null;
}

export interface RecallMessageRequest {
  readonly topic: Resource | null;
  readonly recallHandle: string;
}

export interface ReceiveMessageRequest {
  readonly group: Resource | null;
  readonly messageQueue: MessageQueue | null;
  readonly filterExpression: FilterExpression | null;
  readonly batchSize: number;
  readonly invisibleDuration: WireTime | null;
  readonly autoRenew: boolean;
  readonly longPollingTimeout: WireTime | null;
  readonly attemptId: string | null;
  readonly isForOneGroup?: boolean;
}

export interface AckMessageRequest {
  readonly group: Resource | null;
  readonly topic: Resource | null;
  readonly entries: readonly { readonly messageId: string; readonly receiptHandle: string }[];
}

export interface ChangeInvisibleDurationRequest {
  readonly group: Resource | null;
  readonly topic: Resource | null;
  readonly receiptHandle: string;
  readonly invisibleDuration: WireTime | null;
  readonly messageId: string;
  /** Set by lite consumers. */
  readonly suspend?: boolean;
  /** Set by our own client. */
  readonly failure?: string;
}

/** A protobuf `oneof`: only the field that is set is an own property. */
export interface OffsetOption {
  readonly policy: number;
  readonly offset: number;
  readonly tailN: number;
  readonly timestamp: number;
}

export interface HeartbeatRequest {
  readonly clientType: number;
}

export interface SyncLiteSubscriptionRequest {
  readonly action: number;
  readonly topic: Resource | null;
  readonly group: Resource | null;
  readonly liteTopicSet: readonly string[];
  readonly offsetOption: OffsetOption | null;
}

export interface EndTransactionRequest {
  readonly topic: Resource | null;
  readonly messageId: string;
  readonly transactionId: string;
  readonly resolution: number;
}

export interface ForwardToDeadLetterRequest {
  readonly group: Resource | null;
  readonly topic: Resource | null;
  readonly receiptHandle: string;
  readonly messageId: string;
  readonly failure?: string | null;
}

/** Offsets are int64, so a faulty client can exceed 2^53. */
export interface GetOffsetRequest {
  readonly group: Resource | null;
  readonly messageQueue: MessageQueue | null;
}

export interface UpdateOffsetRequest extends GetOffsetRequest {
  readonly offset: number;
}

export interface PullMessageRequest extends UpdateOffsetRequest {
  readonly batchSize: number;
  readonly filterExpression: FilterExpression | null;
  readonly longPollingTimeout: WireTime | null;
}

export interface QueryOffsetRequest {
  readonly messageQueue: MessageQueue | null;
  readonly queryOffsetPolicy: number;
  readonly timestamp: WireTime | null;
}
