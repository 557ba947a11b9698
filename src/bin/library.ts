/** `import { connect } from 'mq-raft'`: a small client with producer, consumers and transactions. */
export type { Consumer, Handler } from '../client/messaging/consumer.ts';
export type {
  MessageContent,
  NewMessage,
  Receipt,
  ReceivedMessage,
  ReceiveOptions,
  Subscription,
} from '../client/messaging/messages.ts';
export type { MessagingClient } from '../client/messaging/messaging-client.ts';
export { MessagingError } from '../client/messaging/messaging-error.ts';
export type { Decision } from '../client/messaging/transaction-answers.ts';
export { type ConnectOptions, connect } from '../node/library/connect.ts';
export type { ClientCredentials } from '../node/library/library-security.ts';
