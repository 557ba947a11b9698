/** Each program of docs/developing.md repeats its outbox and its pipeline after a kill, and nothing is stored twice. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from '../../../src/bin/library.ts';
import { aWorkingDirectory, CommandProcess, mqRaft } from '../helpers/dev-process.ts';
import { exampleProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPICS = ['payments', 'ledger'];
/** A restarted gRPC consumer may have to wait for the invisible time of its predecessor. */
const LINE_TIMEOUT_MS = 90_000;

async function open(owner: Owner) {
  const cluster = await TestCluster.start({ nodeCount: 1 });
  owner.after(() => cluster.close());
  const directory = aWorkingDirectory(owner);
  const run = async (line: string) => {
    const end = await mqRaft(owner, directory, ...line.split(' '), '--namesrv', cluster.nameServer);
    equal(end.code, 0, end.stderr);
    return end.stdout;
  };
  for (const topic of TOPICS) await run(`topic create ${topic} --once 7d`);
  return { cluster, directory, run };
}

for (const name of ['OnceGrpc', 'OnceClassic', 'OnceSpring']) {
  testWith(
    await exampleProgram(name),
    `${name} stores each payment and result once`,
    ({ command }) =>
      owning(async (owner) => {
        const { cluster, directory, run } = await open(owner);
        const address = name === 'OnceGrpc' ? cluster.nodes[0]!.grpc : cluster.nameServer;
        const runProgram = async () => {
          const program = new CommandProcess(owner, directory, [address], command);
          for (const key of ['p-1', 'p-2', 'book-p-1', 'book-p-2'])
            await program.written('stdout', new RegExp(`^sent ${key}$`, 'm'), LINE_TIMEOUT_MS);
          program.kill('SIGKILL');
          await program.end();
        };
        await runProgram();
        await run('group reset-offset booking --topic payments --to earliest');
        await runProgram();
        for (const topic of TOPICS) {
          const { stored, repeats, conflicts } = JSON.parse(await run(`account ${topic} -o json`));
          deepEqual([stored, repeats >= 2, conflicts], [2, true, 0]);
        }
      }),
  );
}

test("the package's client takes the key, and the metrics count its repeats and conflicts", () =>
  owning(async (owner) => {
    const { cluster } = await open(owner);
    const client = connect(cluster.nodes[0]!.grpc);
    owner.after(async () => client.close());
    const payment = { topic: 'payments', body: '10 EUR', onceKey: 'p-1' };
    const first = await client.send(payment);
    equal(first.isDuplicate, false);
    deepEqual(await client.send(payment), { ...first, isDuplicate: true });
    await rejects(client.send({ ...payment, body: '11 EUR' }), /ONCE_CONFLICT/);
    await rejects(
      client.send({ ...payment, onceKey: 'p-2', onceSince: new Date('2020-01-01') }),
      /ONCE_TOO_OLD/,
    );
    await waitFor('the counts', async () => {
      const metrics = await cluster.metrics('n1');
      const countOf = (kind: string) => metrics?.get(`mqraft_once_${kind}_total{topic="payments"}`);
      return (countOf('repeats') === 1 && countOf('conflicts') === 1) || null;
    });
  }));

test('the cluster file changes a period and creates a topic', () =>
  owning(async (owner) => {
    const { directory, run } = await open(owner);
    const text = (await run('cluster export')).replace('once: 7d', 'once: 1d');
    writeFileSync(join(directory, 'c.yaml'), `${text}  refunds: { once: 2d }\n`);
    await run('cluster apply c.yaml --yes');
    deepEqual((await run('cluster export')).match(/(?<=once: ).*/g), ['1d', '7d', '2d']);
  }));
