/** `import { connect } from 'mq-raft'`: a small client with producer, consumers and transactions. */
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { createSecureContext } from 'node:tls';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';
import { MessagingClient } from '../client/messaging/messaging-client.ts';
import { NodeClock } from '../io/node/node-clock.ts';
import { tlsChannelCredentials } from '../io/node/tls-channel.ts';

export type { Consumer, Handler } from '../client/messaging/consumer.ts';
export type { MessageContent, NewMessage, Receipt } from '../client/messaging/messages.ts';
export type {
  MessagingClient,
  ReceivedMessage,
  ReceiveOptions,
  Subscription,
} from '../client/messaging/messaging-client.ts';
export { MessagingError } from '../client/messaging/messaging-error.ts';
export type { Decision } from '../client/messaging/transaction-answers.ts';

export interface ConnectOptions {
  /** PEM of the authority that signed the certificates of the nodes. Default: plain text. */
  readonly ca?: Buffer;
  /** Timeout of a call including its retries. Default: 10 s. */
  readonly timeoutMs?: number;
}

const TIMEOUT_MS = 10_000;

/** @param endpoints `host:port` of some nodes, with `;` between them; the others are found */
export function connect(endpoints: string, options: ConnectOptions = {}): MessagingClient {
  const { ca, timeoutMs = TIMEOUT_MS } = options;
  const seeds = endpoints.split(/[;,\s]+/).filter((address) => address !== '');
  const isRight = seeds.length > 0 && seeds.every((address) => /:\d+$/.test(address));
  if (!isRight) throw new RangeError(`connect: '${endpoints}' is not of the form host:port`);
  const newId = (): string => `01${randomBytes(16).toString('hex').toUpperCase()}`;
  return new MessagingClient({
    ...{ seeds, timeoutMs, newId, clock: new NodeClock() },
    credentials: ca === undefined ? credentials.createInsecure() : trusting(ca),
    onHandlerError: (error, { id, topic }) => {
      warn(`Message ${id} of ${topic} failed and comes again: ${textOf(error)}`);
    },
    onDecideError: (error, { id, topic }) => {
      warn(
        `How the transaction of message ${id} of ${topic} ended is not known and is asked again: ${textOf(error)}`,
      );
    },
    clientId: `${hostname()}@${process.pid}@${newId()}`,
  });
}

/** The TLS credentials of grpc-js cannot reach a node by its IP address on Node 26. */
function trusting(ca: Buffer): ChannelCredentials {
  const context = createSecureContext({ ca });
  return tlsChannelCredentials({ context: () => context, onPlainText: null });
}

function warn(text: string): void {
  process.emitWarning(text, 'mq-raft');
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
