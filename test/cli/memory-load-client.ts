/** The clients' port for commands in memory: it passes each call on as a node's gateway would. */
import assert from 'node:assert/strict';
import type { LoadClient } from '../../src/client/load/load-client.ts';
import { MessagingError } from '../../src/client/messaging/messaging-error.ts';
import type { MqClient } from '../../src/client/mq-client.ts';
import { BrokerError } from '../../src/protocol/broker-api.ts';

function translated(error: unknown): never {
  if (!(error instanceof BrokerError)) throw error;
  throw new MessagingError(error.code === 'timeout' ? 50_400 : 42_900, error.message);
}

export function memoryLoadClient(client: MqClient): LoadClient {
  let pollCount = 0;
  return {
    send: async (messages) => {
      const outgoing = messages.map(({ body, id, tag, topic }) => ({
        topic,
        messageId: id,
        body: Buffer.from(body),
        bodyEncoding: 'identity' as const,
        tag: tag ?? null,
        keys: [],
        userProperties: {},
        bornTimestampMs: 0,
        bornHost: '127.0.0.1:0',
        traceContext: null,
      }));
      await client.send(outgoing).catch(translated);
      return '';
    },
    endTransaction: () => assert.fail('there are no transactions in memory'),
    answerTransactions: () => assert.fail('there are no transactions in memory'),
    receive: async ({ count: batchSize, ...poll }) => {
      const consumer = { clientId: 'cli@test', attemptId: `poll-${pollCount++}`, autoRenew: false };
      const request = { ...poll, ...consumer, batchSize, filter: { tags: [] } };
      const messages = await client.receive(request).catch(translated);
      return messages.map(({ body, handle, messageId: id }) => {
        return { id, body, handle, place: null, properties: {} };
      });
    },
    acknowledge: async ({ group, topic }, deliveries) => {
      const handles = deliveries.map(({ handle }) => handle);
      const outcomes = await client.ack({ group, topic, handles }).catch(translated);
      return outcomes.map((outcome) => outcome === 'ok');
    },
    close: () => client.close(),
  };
}
