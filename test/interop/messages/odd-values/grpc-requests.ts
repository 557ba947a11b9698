/** A valid request for each call of a RocketMQ 5 client. */
import type { Scene } from './variants.ts';

const time = { seconds: 20, nanos: 0 };

export function grpcRequests(scene: Scene): (readonly [string, object])[] {
  const topic = { name: scene.topic, resourceNamespace: '' };
  const group = { name: scene.group };
  const messageQueue = { topic, id: 0 };
  const poll = {
    group,
    messageQueue,
    batchSize: 1,
    longPollingTimeout: { seconds: 0, nanos: 0 },
    filterExpression: { type: 1, expression: '*' },
  };
  const held = { receiptHandle: scene.handle, messageId: 'id' };
  const endpoints = { scheme: 1, addresses: [{ host: '127.0.0.1', port: 1 }] };
  const kinds = [
    {
      tag: 't',
      keys: ['k'],
      bornTimestamp: time,
      bornHost: 'h',
      traceContext: 't',
      bodyEncoding: 1,
    },
    { messageGroup: 'g' },
    { deliveryTimestamp: time },
    { messageType: 4, orphanedTransactionRecoveryDuration: time },
    { liteTopic: 'l' },
    { priority: 1 },
  ];
  const message = { topic, body: Buffer.from('b'), userProperties: { own: 'v' } };
  const consumer = {
    requestTimeout: time,
    backoffPolicy: { maxAttempts: 3 },
    userAgent: { version: '5.0.0', hostname: 'h' },
    subscription: {
      group,
      subscriptions: [{ topic, expression: poll.filterExpression }],
      longPollingTimeout: time,
    },
  };
  const lite = { action: 0, topic, group, liteTopicSet: ['l'] };
  return [
    ...kinds.map(
      (kind) =>
        [
          'sendMessage',
          { messages: [{ ...message, systemProperties: { messageId: 'id', ...kind } }] },
        ] as const,
    ),
    ...[2, 3, 5].map(
      (clientType) => ['telemetry', { settings: { clientType, ...consumer } }] as const,
    ),
    ['telemetry', { settings: { clientType: 1, publishing: { topics: [topic] } } }],
    ['queryRoute', { topic, endpoints }],
    ['queryAssignment', { topic, group, endpoints }],
    ['heartbeat', { group, clientType: 2 }],
    ['receiveMessage', { ...poll, invisibleDuration: time, attemptId: '' }],
    ['pullMessage', { ...poll, offset: 0 }],
    ['ackMessage', { group, topic, entries: [held] }],
    ['changeInvisibleDuration', { group, topic, ...held, invisibleDuration: time }],
    ['forwardMessageToDeadLetterQueue', { group, topic, ...held }],
    ['updateOffset', { group, messageQueue, offset: 1 }],
    ['getOffset', { group, messageQueue }],
    ['queryOffset', { messageQueue, queryOffsetPolicy: 2, timestamp: time }],
    ['endTransaction', { topic, messageId: 'id', transactionId: 'x', resolution: 1 }],
    ['recallMessage', { topic, recallHandle: 'x' }],
    ['notifyClientTermination', { group }],
    ...['policy', 'offset', 'tailN', 'timestamp'].map(
      (name) => ['syncLiteSubscription', { ...lite, offsetOption: { [name]: 1 } }] as const,
    ),
  ];
}
