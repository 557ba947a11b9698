/** `import { connect } from 'mq-raft'`: the client for applications. It is also packed alone, as `mq-raft-client`. */

export type { BundleOptions, NewPart } from '../client/messaging/bundles.ts';
export type { BatchHandler, Consumer, Handler } from '../client/messaging/consumer.ts';
export type {
  ConsumeOptions,
  MessageContent,
  NewMessage,
  Receipt,
  ReceivedMessage,
  ReceiveOptions,
  Subscription,
} from '../client/messaging/messages.ts';
export type { ClientEvents, MessagingClient } from '../client/messaging/messaging-client.ts';
export { type ErrorReason, MessagingError } from '../client/messaging/messaging-error.ts';
export type { Input, PipelineHandler, PipelineOptions } from '../client/messaging/pipeline.ts';
export type { DelayedMessage, DelayedQuery } from '../client/messaging/timers.ts';
export type { Decision } from '../client/messaging/transaction-answers.ts';
export type { StandardSchema, Topic, TypedTopic } from '../client/messaging/typed-topics.ts';
export { type ConnectOptions, connect } from '../node/library/connect.ts';
export type { ClientCredentials } from '../node/library/library-security.ts';
