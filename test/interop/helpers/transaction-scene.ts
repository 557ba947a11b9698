/** What dies between the half message and the decision of an official client, on three real brokers. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readWholeTopic } from './audit.ts';
import { ForeignClient } from './foreign-client.ts';
import type { ForeignProgram } from './foreign-programs.ts';
import { owning } from './owner.ts';
import { TestCluster } from './test-cluster.ts';

const TOPIC = 'payments';
const START_TIMEOUT_MS = 60_000;

/** A transaction outlives its leader and its producer, and its message is there once or never. */
export function decidesItsTransactions(program: ForeignProgram): Promise<void> {
  return owning(async (owner) => {
    const checks = ['--transaction-check-after-seconds', '2'];
    const often = ['--transaction-check-interval-seconds', '2'];
    const cluster = await TestCluster.start({ brokerArgs: [...checks, ...often] });
    owner.after(() => cluster.close());
    const leader = await cluster.leader();
    const start = async (endpoints: string): Promise<ForeignClient> => {
      const where = { endpoints, security: 'plaintext', topic: TOPIC } as const;
      const client = new ForeignClient(owner, program, { mode: 'transactions', ...where });
      await client.until('its start', () => client.said.includes('ready'), START_TIMEOUT_MS);
      return client;
    };
    const says = (client: ForeignClient, command: string, body: string): Promise<void> => {
      client.tell(`${command} ${body}`);
      const line = `done ${command.split(' ')[0]} ${body}`;
      return client.until(line, () => client.said.includes(line));
    };
    const producer = await start(cluster.nodes[0]!.grpc);
    // The Rust client listens where it began, and not any more once that node was away.
    const survivor = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
    const sibling = await start(survivor.grpc);
    await says(producer, 'half COMMIT', 'given-up');
    await says(producer, 'rollback', 'given-up');

    await says(producer, 'half COMMIT', 'under-the-next-leader');
    await cluster.kill(leader);
    // It goes to the node that took the half message: if that is the dead one, a check decides.
    producer.tell('commit under-the-next-leader');
    const answered = () => producer.failures.length + producer.said.length;
    const before = answered();
    await producer.until('an answer to the commit', () => answered() > before);
    await cluster.startNode(leader);

    await says(producer, 'half COMMIT', 'of-a-dead-producer');
    await says(producer, 'half ROLLBACK', 'of-a-dead-one-too');
    await producer.kill();
    for (const body of ['of-a-dead-producer', 'of-a-dead-one-too']) {
      await sibling.until(body, () => sibling.said.includes(`checked ${body}`));
    }
    const wanted = ['of-a-dead-producer', 'under-the-next-leader'];
    await sibling.ended();
    await cluster.converged();
    const stored = await readWholeTopic(cluster, TOPIC);
    deepEqual(stored.map(({ body }) => Buffer.from(body).toString()).sort(), wanted);
    ok(stored.every(({ isTransactional }) => isTransactional === true));
    equal(sibling.failures.length, 0, sibling.failures.join());
  });
}
