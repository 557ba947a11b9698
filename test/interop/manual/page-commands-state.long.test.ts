/** Command blocks that need a prepared state: parked and dead messages, damaged logs, a running RocketMQ. */
import { match, ok } from 'node:assert/strict';
import { connect } from '../../../src/bin/library.ts';
import { localShell, pageTests, type Shell } from '../../docs/run-blocks.ts';
import { clientOf } from '../helpers/audit.ts';
import { aBasePort, aWorkingDirectory, DevProcess } from '../helpers/dev-process.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram, rocketMqServer } from '../helpers/foreign-programs.ts';
import type { Owner } from '../helpers/owner.ts';
import { entriesOf, flipIn, NODE_IDS, SEGMENT_SIZE_BYTES } from '../helpers/repair-scene.ts';
import { startRocketMq } from '../helpers/rocketmq-process.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const pageTest = pageTests(import.meta.url);

async function aCluster(owner: Owner, options: Parameters<typeof TestCluster.start>[0] = {}) {
  const cluster = await TestCluster.start(options);
  owner.after(() => cluster.close());
  const client = clientOf(cluster);
  owner.after(async () => client.close());
  await client.groupChange({
    group: 'billing',
    mayCreate: true,
    maxAttempts: 1,
    deadLetterTopic: 'failed',
  });
  const shell = localShell(owner, aWorkingDirectory(owner), {
    MQ_RAFT_NAMESRV: cluster.nameServer,
  });
  return { cluster, shell };
}

function untilPrinted(shell: Shell, line: string, pattern: RegExp): Promise<true> {
  return waitFor(`${pattern} from ${line}`, async () => pattern.test(await shell(line)) || null);
}

pageTest('docs/messages.md', null, async (owner, runNext) => {
  const settings = ['check-after-seconds', 'check-interval-seconds', 'checks'];
  const brokerArgs = settings.flatMap((name) => [`--transaction-${name}`, '1']);
  const { cluster, shell } = await aCluster(owner, { brokerArgs });
  await shell('mq-raft topic create reminders && mq-raft topic create orders');
  let handle = '';
  await runNext(async (line) => {
    const output = await shell(`HANDLE=${handle}\n${line}`);
    handle = /recall handle\s+(\S+)/.exec(output)?.[1] ?? output;
    return output;
  });

  const mq = connect(cluster.node('n1').grpc);
  owner.after(() => mq.close());
  mq.answerTransactions(['orders'], async () => 'later' as const);
  await mq.transaction({ topic: 'orders', keys: ['order-7'], body: 'pay' }, async () => {
    await untilPrinted(shell, 'mq-raft transaction list --parked -o json', /order-7/);
    await runNext(shell);
    return false;
  });

  await shell('mq-raft send orders "pay 30 EUR" --key order-8');
  const consumer = mq.consume({ topic: 'orders', group: 'billing' }, () =>
    Promise.reject(new Error('declined')),
  );
  await untilPrinted(shell, 'mq-raft dlq list billing', /orders\/\d/);
  await consumer.stop();
  await shell('mq-raft dlq replay billing --all');
  match(await shell('mq-raft dlq export billing'), /order-8/);
  match(await shell('mq-raft consume orders --group billing --max 1'), /pay 30 EUR/);
});

pageTest('docs/operations/recover.md', null, async (owner, runNext) => {
  const { cluster, shell } = await aCluster(owner, { segmentSizeBytes: SEGMENT_SIZE_BYTES });
  await shell(`set -e; mq-raft topic create payments --queues 1
    mq-raft send payments --size 1000 --count 400 --in-flight 1
    mq-raft consume payments --group booking --max 20; mq-raft node snapshot n1`);
  await cluster.converged();
  await Promise.all(NODE_IDS.map((nodeId) => cluster.kill(nodeId, 'SIGTERM')));
  await shell(`cp -a ${cluster.node('n1').directory} n1`);
  match(await runNext(shell), /--execute/);
  await shell('rm -r n1');
  const damaged = entriesOf(cluster, 'n1').find(({ index }) => index === 54);
  ok(damaged !== undefined);
  for (const nodeId of NODE_IDS) {
    flipIn(cluster, nodeId, damaged);
    await shell(`cp -a ${cluster.node(nodeId).directory} ${nodeId}`);
  }
  match(await runNext(shell), /^lost +entry 54/m);
});

async function withTwoGroups(owner: Owner): Promise<Shell> {
  const cwd = aWorkingDirectory(owner);
  await DevProcess.start(owner, cwd, '--groups', '2', '--base-port', String(await aBasePort()));
  return localShell(owner, cwd);
}

pageTest('docs/operations/moving.md', null, async (owner, runNext) => {
  const shell = await withTwoGroups(owner);
  match(await runNext(shell), /payments is at broker-b/);
  await runNext(shell);
});

pageTest('docs/operations/groups.md', null, async (owner, runNext) => {
  match(await runNext(await withTwoGroups(owner)), /16 fixed queues/);
});

pageTest('docs/operations/catalogue.md', null, async (owner, runNext) => {
  const shell = await withTwoGroups(owner);
  await shell('mq-raft topic create orders');
  await untilPrinted(shell, 'mq-raft catalogue show', /follows broker-a/);
  match(await runNext(shell), /follows broker-a/);
});

const [server, client] = [await rocketMqServer('4.9.7'), await classicJavaProgram('4.9.8')];
const missing = [server, client].find((each) => typeof each === 'string') ?? null;

pageTest('docs/migration.md', missing, async (owner, runNext) => {
  ok(typeof server !== 'string' && typeof client !== 'string');
  const endpoints = await startRocketMq(owner, server);
  const shop = new ForeignClient(owner, client, {
    mode: 'load',
    security: 'plaintext',
    topic: 'orders',
    endpoints,
  });
  await shop.until('messages at RocketMQ', () => shop.received.length > 50, 90_000);
  await shop.ended();
  const { shell } = await aCluster(owner);
  const withRocketMq: Shell = (line) => shell(`ROCKETMQ=${endpoints}\n${line}`);
  match(await runNext(withRocketMq), /orders/);
  match(await runNext(withRocketMq), /may start here/);
});

pageTest('docs/migration-back.md', missing, async (owner, runNext) => {
  ok(typeof server !== 'string' && typeof client !== 'string');
  const endpoints = await startRocketMq(owner, server);
  const options = { mode: 'load', security: 'plaintext', topic: 'orders', endpoints } as const;
  const shop = new ForeignClient(owner, client, options);
  await shop.until('messages at RocketMQ', () => shop.received.length > 50, 90_000);
  await shop.ended();
  const { shell } = await aCluster(owner);
  const withRocketMq: Shell = (line) => shell(`ROCKETMQ=${endpoints}\n${line}`);
  await withRocketMq('mq-raft import $ROCKETMQ --once --from earliest');
  match(await runNext(withRocketMq), /verdict +equal/);
  await shell('mq-raft send orders paid --count 100 && mq-raft send invoices due');
  await shell('mq-raft send invoices reminder --deliver 1h');
  match(await runNext(withRocketMq), /101 messages exported/);
});
