/**
 * What a filter costs for each message that it leaves out: one real broker, one poll that finds the last message
 * of a topic. Prints a table; numbers are processor time of the broker, the median of the rounds.
 *
 * `node dist/bench/filter.js [--messages 50000] [--rounds 5]`
 */
import { randomUUID } from 'node:crypto';
import { parseArgs } from 'node:util';
import { KIB, MIB } from '../src/base/sizes.ts';
import type { MqClient } from '../src/client/mq-client.ts';
import type { MessageFilter, OutgoingMessage } from '../src/protocol/broker-api.ts';
import { clientOf } from '../test/interop/helpers/audit.ts';
import { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { cpuSecondsOf } from './process-stats.ts';

const TOPIC = 'bench-filter';
/** So that the last message is behind all others. */
const QUEUE_COUNT = 1;
const MESSAGES_PER_SEND = 100;
const TIMEOUT_MS = 120_000;
const BODY = new Uint8Array(KIB);
const LAST_TAG = 'last';
const FILTERS: Readonly<Record<string, MessageFilter>> = {
  'a tag': { tags: [LAST_TAG] },
  'SQL, one comparison': { sql: 'amount > 1000' },
  'SQL, four comparisons': {
    sql: "(amount > 1000 OR customer = 'c-0') AND currency IN ('EUR', 'CHF') AND note IS NULL",
  },
  'SQL, 256 comparisons': {
    sql: Array.from({ length: 256 }, (_, i) => `amount > ${1_000 + i}`).join(' OR '),
  },
};

const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '50000' },
    rounds: { type: 'string', default: '5' },
  },
});
const messageCount = Number(values.messages);
const roundCount = Number(values.rounds);
if (!(messageCount > 0 && roundCount > 0)) throw new Error('--messages and --rounds: above 0');

const cluster = await TestCluster.start({ nodeCount: 1, segmentSizeBytes: 64 * MIB });
const client = clientOf(cluster);
try {
  await client.topicPut(TOPIC, QUEUE_COUNT);
  await fill(client);
  const costs = new Map(Object.keys(FILTERS).map((name) => [name, [] as number[]]));
  // The first round is for the compiler.
  for (let round = 0; round <= roundCount; round++) {
    for (const [name, filter] of Object.entries(FILTERS)) {
      const micros = await costOf(client, filter);
      if (round > 0) costs.get(name)!.push(micros);
    }
  }
  console.table(
    Object.fromEntries(
      [...costs].map(([name, each]) => [name, { 'CPU us/message': medianOf(each).toFixed(1) }]),
    ),
  );
} finally {
  client.close();
  await cluster.close();
}

async function fill(client: MqClient): Promise<void> {
  for (let sent = 0; sent < messageCount; sent += MESSAGES_PER_SEND) {
    const messages = Array.from({ length: MESSAGES_PER_SEND }, (_, i) =>
      aMessage({ amount: String((sent + i) % 1_000) }, 'other'),
    );
    await client.send(messages, { timeoutMs: TIMEOUT_MS });
  }
  await client.send([aMessage({ amount: '5000' }, LAST_TAG)], { timeoutMs: TIMEOUT_MS });
}

function aMessage(properties: Readonly<Record<string, string>>, tag: string): OutgoingMessage {
  return {
    topic: TOPIC,
    messageId: randomUUID(),
    body: BODY,
    bodyEncoding: 'identity',
    tag,
    keys: [],
    bornTimestampMs: Date.now(),
    bornHost: '127.0.0.1:1',
    traceContext: null,
    userProperties: { customer: 'c-17', currency: 'EUR', ...properties },
  };
}

async function costOf(client: MqClient, filter: MessageFilter): Promise<number> {
  const pid = cluster.pidOf('n1');
  const before = cpuSecondsOf(pid);
  const group = randomUUID();
  const messages = await client.receive(
    {
      group,
      topic: TOPIC,
      filter,
      clientId: group,
      attemptId: randomUUID(),
      batchSize: 1,
      invisibleMs: TIMEOUT_MS,
      autoRenew: false,
      waitMs: TIMEOUT_MS,
    },
    { timeoutMs: TIMEOUT_MS },
  );
  if (messages[0]?.tag !== LAST_TAG) throw new Error('The last message was not found');
  return ((cpuSecondsOf(pid) - before) * 1e6) / messageCount;
}

function medianOf(numbers: readonly number[]): number {
  return [...numbers].sort((a, b) => a - b)[Math.floor(numbers.length / 2)]!; // a round at least
}
