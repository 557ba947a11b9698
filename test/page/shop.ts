/** Messages of a small shop, so that every view of the page has something to show. */
import { randomUUID } from 'node:crypto';
import type { MqClient } from '../../src/client/mq-client.ts';
import type { DeliveredMessage, OutgoingMessage } from '../../src/protocol/broker-api.ts';

const ORDERS = 240;
const HOUR_MS = 3_600_000;
const SHOPS = ['berlin', 'lyon', 'osaka'] as const;

/** What a browser would obey, if it was markup. */
export const SCRIPT = '<img src=x onerror="document.title=`taken over`">';

export function aMessage(topic: string, body: string, more: Partial<OutgoingMessage> = {}) {
  const message: OutgoingMessage = {
    topic,
    messageId: randomUUID().replaceAll('-', '').toUpperCase(),
    body: Buffer.from(body),
    bodyEncoding: 'identity',
    tag: null,
    keys: [],
    userProperties: {},
    bornTimestampMs: Date.now(),
    bornHost: '10.1.4.17:52110',
    traceContext: null,
    ...more,
  };
  return message;
}

function anOrder(i: number): OutgoingMessage {
  const order = { order: 10_000 + i, items: (i % 4) + 1, total: ((i * 137) % 9_000) / 100 };
  return aMessage('orders', JSON.stringify(order), {
    tag: i % 3 === 0 ? 'paid' : 'placed',
    keys: [`order-${order.order}`],
    userProperties: { shop: SHOPS[i % SHOPS.length] ?? '' },
  });
}

/** Groups that are behind, dead letters, delayed messages and open transactions. */
export async function openShop(client: MqClient): Promise<void> {
  for (const [topic, queueCount] of [
    ...([
      ['orders', 4],
      ['payments', 4],
      ['shipments', 2],
      ['reminders', 2],
    ] as const),
  ]) {
    await client.topicPut(topic, queueCount);
  }
  const orders = Array.from({ length: ORDERS }, (_, i) => anOrder(i));
  await client.send(orders);
  await client.send(
    Array.from({ length: 90 }, (_, i) => {
      return aMessage('payments', `{"payment":${7_000 + i}}`, { keys: [`payment-${7_000 + i}`] });
    }),
  );
  await client.send([
    aMessage('shipments', `{"note":"${SCRIPT}"}`, {
      tag: SCRIPT,
      keys: ['<b>bold</b>'],
      userProperties: { '<i>name</i>': SCRIPT },
    }),
  ]);
  await client.send(
    Array.from({ length: 12 }, (_, i) => {
      const deliverAtMs = Date.now() + (i + 1) * HOUR_MS;
      return aMessage('reminders', `Your parcel comes in ${i + 1} h`, { deliverAtMs });
    }),
  );
  for (const i of [1, 2]) {
    const order = aMessage('payments', `{"refund":${i}}`, { isTransactional: true });
    await client.send([{ ...order, keys: [`refund-${i}`] }]);
  }
  await consume(client, 'warehouse', 'orders', ORDERS);
  await consume(client, 'billing', 'orders', 100);
  await consume(client, 'bookkeeping', 'payments', 30);
  await loseSome(client);
}

async function receive(client: MqClient, group: string, topic: string, batchSize: number) {
  return client.receive({
    group,
    topic,
    batchSize,
    filter: { tags: [] },
    invisibleMs: 600_000,
    autoRenew: false,
    waitMs: 1_000,
    clientId: group === 'mailing' ? '<i>client</i>' : `${group}-1@shop`,
    attemptId: '',
  });
}

async function consume(client: MqClient, group: string, topic: string, count: number) {
  let left = count;
  while (left > 0) {
    const messages = await receive(client, group, topic, Math.min(32, left));
    if (messages.length === 0) return;
    await client.ack({ group, topic, handles: messages.map(({ handle }) => handle) });
    left -= messages.length;
  }
}

/** A consumer gives them up: they become dead letters. */
async function loseSome(client: MqClient): Promise<void> {
  const [group, topic] = ['mailing', 'shipments'] as const;
  await client.send(Array.from({ length: 6 }, (_, i) => aMessage(topic, `{"parcel":${i}}`)));
  const lost: DeliveredMessage[] = [];
  while (lost.length < 7) lost.push(...(await receive(client, group, topic, 7)));
  const [brokerGroup] = await client.directory.groups();
  for (const { handle, messageId } of lost) {
    const request = { kind: 'deadLetter', group, topic, handle, messageId } as const;
    await client.askGroup(brokerGroup?.group ?? '', request);
  }
}
