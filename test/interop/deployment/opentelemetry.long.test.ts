/** A broker process with a preloaded SDK, and the official Node client. */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import {
  closeClients,
  drain,
  startProducer,
  startSimpleConsumer,
} from '../helpers/official-client.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TRACE_ID = 'ab'.repeat(16);
const TRACEPARENT = `00-${TRACE_ID}-${'cd'.repeat(8)}-01`;

test("a broker with a preloaded SDK adds its spans to the producer's trace", () =>
  owning(async (owner) => {
    const { NODE_OPTIONS: options = '' } = process.env;
    process.env['NODE_OPTIONS'] =
      `${options} --import ${new URL('../helpers/span-printer.js', import.meta.url)}`;
    const cluster = await TestCluster.start({ nodeCount: 1 });
    owner.after(() => cluster.close());
    const { grpc } = cluster.node('n1');
    const producer = await startProducer(owner, grpc, 'orders');
    const properties = new Map([['traceparent', TRACEPARENT]]);
    const { messageId } = await producer.send({
      topic: 'orders',
      body: Buffer.from('a'),
      properties,
    });
    const consumer = await startSimpleConsumer(owner, grpc, 'orders', 'billing');
    const [received] = await drain(consumer, new Set([messageId]), 30_000);
    ok(received !== undefined);
    equal(received.view.properties.get('traceparent'), TRACEPARENT);
    for (const name of ['store', 'deliver', 'ack']) {
      const line = `span ${name} orders ${TRACE_ID}`;
      await waitFor(line, async () => cluster.logOf('n1').includes(line) || null);
    }
    await closeClients(owner);
  }, LONG_BODY_TIMEOUT_MS));
