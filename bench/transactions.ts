/**
 * `node dist/bench/transactions.js [SECONDS]`: what a message in a transaction costs beside a normal one, on three real
 * brokers, by the project's own client. A transaction is two requests: the half message and the commit.
 */
import type { OutgoingMessage } from '../src/protocol/broker-api.ts';
import { clientOf } from '../test/interop/helpers/audit.ts';
import { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { runLoad } from './load.ts';
import { cpuSecondsOf } from './process-stats.ts';

const TOPIC = 'bench';
const BODY = Buffer.alloc(1_024, 'm');
const ROUNDS = 3;
const seconds = Number(process.argv[2] ?? 5);

const cluster = await TestCluster.start();
const client = clientOf(cluster);
let count = 0;

async function send(isTransactional: boolean): Promise<string> {
  const message: OutgoingMessage = {
    topic: TOPIC,
    messageId: `m${count++}`,
    body: BODY,
    bodyEncoding: 'identity',
    tag: null,
    keys: [],
    userProperties: {},
    bornTimestampMs: Date.now(),
    bornHost: '127.0.0.1:1',
    traceContext: null,
    isTransactional,
  };
  const [receipt] = await client.send([message], { clientId: 'bench' });
  return receipt?.recallHandle ?? '';
}

const cases: Readonly<Record<string, () => Promise<void>>> = {
  normal: async () => {
    await send(false);
  },
  'in a transaction': async () => {
    const transactionId = await send(true);
    await client.transactionEnd({ topic: TOPIC, transactionId, decision: 'commit' });
  },
};

const brokerCpuSeconds = (): number =>
  cluster.nodes.reduce((sum, { nodeId }) => sum + cpuSecondsOf(cluster.pidOf(nodeId)), 0);

try {
  await client.topicPut(TOPIC, 8);
  for (let round = 0; round < ROUNDS; round++) {
    for (const inFlight of [1, 64]) {
      for (const [name, request] of Object.entries(cases)) {
        const plan = { inFlight, seconds, warmUpSeconds: 2, messagesPerRequest: 1 };
        const [beforeCpu, beforeCount] = [brokerCpuSeconds(), count];
        const { messagesPerSecond, p50Ms, p99Ms } = await runLoad(plan, request);
        const micros = ((brokerCpuSeconds() - beforeCpu) * 1e6) / (count - beforeCount);
        const times = `p50 ${p50Ms.toFixed(2)} ms, p99 ${p99Ms.toFixed(2)} ms`;
        const rate = `${Math.round(messagesPerSecond)}/s`;
        console.log(`${inFlight} in flight, ${name}: ${rate}, ${times}, ${Math.round(micros)} us`);
      }
    }
  }
} finally {
  client.close();
  await cluster.close();
}
