/** Messages for a given time with the official clients of other languages, and a leader that dies when they are due. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { fileURLToPath } from 'node:url';
import { anomaliesOf, readWholeTopic } from '../helpers/audit.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import {
  type ForeignProgram,
  javaLauncher,
  pythonProgram,
  rustProgram,
} from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'reminders';
const SENT_TIMEOUT_MS = 90_000;
const CONSUMED_TIMEOUT_MS = 80_000;
const COUNT = 60;
const DELIVERED = 'mqraft_delayed_delivered_total';
const LATER_CLIENT = fileURLToPath(
  new URL('../../../../test/interop/programs/java/LaterClient.java', import.meta.url),
);

async function comeInTime(program: ForeignProgram, recalledCount: number): Promise<void> {
  await owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const leader = await cluster.leader();
    const { grpc } = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
    const where = { endpoints: grpc, security: 'plaintext', topic: TOPIC } as const;
    const client = new ForeignClient(owner, program, { mode: 'later', ...where });
    await client.until('the last send', () => client.hasStopped, SENT_TIMEOUT_MS);
    deepEqual(client.failures, []);
    const recalled = client.said.filter((line) => line.startsWith('recalled '));
    equal(recalled.length, recalledCount);
    equal(client.sent.size, COUNT - recalledCount);

    await waitFor('the first deliveries', async () => {
      return ((await cluster.metrics(leader))?.get(DELIVERED) ?? 0) > 0 ? true : null;
    });
    await cluster.kill(leader);
    if (program.ways.includes('push')) {
      const seen = () => new Set(client.received.map(({ messageId }) => messageId));
      await client.until('all', () => seen().size >= client.sent.size, CONSUMED_TIMEOUT_MS);
      deepEqual(seen(), new Set(client.sent.keys()));
      await client.ended();
    } else {
      // A simple consumer of Rust ends its program when it cannot reach a node.
      const next = await cluster.leader();
      await waitFor('the last deliveries', async () => {
        return (await cluster.metrics(next))?.get('mqraft_delayed_messages') === 0 ? true : null;
      });
      await client.kill();
    }

    await cluster.startNode(leader);
    await cluster.converged();
    const stored = await readWholeTopic(cluster, TOPIC);
    deepEqual(anomaliesOf(stored), []);
    deepEqual(new Set(stored.map(({ messageId }) => messageId)), new Set(client.sent.keys()));
    ok(
      stored.every(
        ({ storeTimestampMs, deliverAtMs = Infinity }) => storeTimestampMs >= deliverAtMs,
      ),
    );
  });
}

const java = await javaLauncher('5.2.2');
/** With a recall: older versions have none. */
const later =
  typeof java === 'string'
    ? java
    : { ...java, ways: ['push'] as const, command: withLast(java, LATER_CLIENT) };
const title = 'come at their time and once, and recalled ones never, when the leader dies';

testWith(later, `messages of the Java client ${title}`, (program) => comeInTime(program, 12));
testWith(await pythonProgram(), `messages of the Python client ${title}`, (program) =>
  comeInTime(program, 12),
);
// It has no recall.
testWith(await rustProgram(), `messages of the Rust client ${title}`, (program) =>
  comeInTime(program, 0),
);

function withLast({ command: [file, ...args] }: ForeignProgram, source: string) {
  return [file, ...args, source] as const;
}
