/**
 * Stages the incidents of the task pages on three real brokers, with the official Node.js client and a classic one, and
 * compares the output with the pages. UPDATE=1 rewrites their blocks.
 */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { ConsumeResult } from 'rocketmq-client-nodejs';
import { REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import { ClassicClient } from '../broker/classic-client.ts';
import { aWorkingDirectory } from '../interop/helpers/dev-process.ts';
import {
  closeClients,
  startPushConsumer,
  startSimpleConsumer,
} from '../interop/helpers/official-client.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../interop/helpers/owner.ts';
import { type NodePlan, TestCluster, waitFor } from '../interop/helpers/test-cluster.ts';
import { withBlocks } from './page.ts';
import { TaskShell, wordsOf } from './task-shell.ts';

const HOLD_MS = 600_000;

interface Scene {
  readonly owner: Owner;
  readonly shell: TaskShell;
  readonly cwd: string;
  /** Clients connect to a follower, so that the leader has to ask another node about them. */
  readonly node: NodePlan;
}

function pageTest(name: string, play: (scene: Scene) => Promise<void>): void {
  const path = `docs/operations/${name}.md`;
  test(`${path} shows what its commands print`, () =>
    owning(async (owner) => {
      const cwd = aWorkingDirectory(owner);
      const keyPath = join(cwd, 'key');
      writeFileSync(keyPath, 'PLANTED'.repeat(8), { mode: 0o600 });
      const cluster = await TestCluster.start({
        brokerArgs: ['--access-key-file', keyPath, '--access-mode', 'off'],
      });
      owner.after(() => cluster.close());
      const leader = await cluster.leader();
      const node = cluster.nodes.find(({ nodeId }) => nodeId !== leader);
      ok(node !== undefined);
      const shell = new TaskShell(cwd, cluster.nameServer);
      await waitFor(
        'feature level 2',
        async () => JSON.parse((await shell.run('features -o json')).stdout).level >= 2 || null,
      );
      await shell.run('topic create orders --queues 1');
      await play({ owner, shell, cwd, node });
      const page = readFileSync(path, 'utf8');
      const [next = ''] = withBlocks([page], shell.blocks);
      if (process.env['UPDATE'] === '1') writeFileSync(path, next);
      else deepEqual(wordsOf(next), wordsOf(page));
    }, LONG_BODY_TIMEOUT_MS));
}

pageTest('stuck-group', async ({ node, owner, shell }) => {
  await shell.run('send orders payment --count 40 --message-group account-7');
  const consumer = await startSimpleConsumer(owner, node.grpc, 'orders', 'billing');
  const receive = () =>
    waitFor('a message', async () => (await consumer.receive(1, HOLD_MS))[0] ?? null);
  await receive();
  await shell.until('group list', /billing +1 +40 /);
  await shell.show('list', 'group list --sort age', /billing +1 +40 /);
  await shell.show(
    'describe',
    'group describe billing',
    /orders\/0@0.*NODE_JS \S+ at 127.*1 unacknowledged/s,
  );
  const reset = 'group reset-offset billing --topic orders --to';
  await shell.expect(`${reset} '1h ago' --dry-run`, /would/);
  // None of the 40 was finished, so none counts as coming again.
  await shell.show('reset', `${reset} 0 --queue 0`, /^ +0 +40 +0 +0 +0$/m);
  equal((await receive()).offset, 0);

  for (const [clientID, subString] of [
    ['10.0.0.7@4711', 'paid'],
    ['10.0.0.8@4712', 'paid || refund'],
  ]) {
    const client = await ClassicClient.connect(Number(node.remoting.split(':')[1]));
    owner.after(async () => client.close());
    const subscriptionDataSet = [{ topic: 'orders', subString, subVersion: 1 }];
    const consumerDataSet = [
      { groupName: 'ledger', messageModel: 'CLUSTERING', subscriptionDataSet },
    ];
    await client.ask(REQUEST_CODE.heartbeat, {}, JSON.stringify({ clientID, consumerDataSet }));
    await client.ask(REQUEST_CODE.pullMessage, {
      consumerGroup: 'ledger',
      topic: 'orders',
      queueId: 0,
      queueOffset: 0,
      maxMsgNums: 1,
      sysFlag: 0,
      commitOffset: 0,
      subVersion: 0,
      suspendTimeoutMillis: 0,
    });
  }
  await shell.expect(
    "group describe ledger | sed -n '/^member/,$p'",
    /JAVA.*holds +orders\/0.*orders differ/s,
  );
});

pageTest('tracing', async ({ node, owner, shell }) => {
  await shell.run(`send orders '{"amount":250}' --key A-1042 --tag payed`);
  await shell.run(`send orders '{"amount":80}' --key A-1043 --tag paid`);
  for (const [group, filter] of [
    ['billing', '*'],
    ['shipping', 'paid'],
  ] as const) {
    const consumer = await startSimpleConsumer(owner, node.grpc, 'orders', group, filter);
    await consumer.ack(
      await waitFor('a message', async () => (await consumer.receive(1, HOLD_MS))[0] ?? null),
    );
  }
  await shell.expect('message find A-1042', /payed.*billing +passed.*shipping +passed/s);
  await shell.show('trace', 'message trace A-1042', /acknowledged.*filtered/s);
  await shell.expect('message peek orders', /A-1042.*A-1043/s);
});

pageTest('dead-letters', async ({ cwd, node, owner, shell }) => {
  await shell.run('group create billing --attempts 2 --backoff 100ms');
  await shell.run(`send orders '{"currency":"CHF"}' --key A-1042 --tag paid`);
  let isFixed = false;
  let consumedCount = 0;
  await startPushConsumer(owner, node.grpc, 'orders', 'billing', () => {
    if (!isFixed) return ConsumeResult.FAILURE;
    consumedCount++;
    return ConsumeResult.SUCCESS;
  });
  await shell.until('dlq list', /billing/);
  await shell.expect('dlq list', /billing/);
  await shell.show('list', 'dlq list billing', /orders\/0@0 +2 /);
  await shell.expect('dlq show billing 0', /CHF/);
  isFixed = true;
  await shell.expect('dlq replay billing --all --dry-run', /would/);
  equal(consumedCount, 0);
  await shell.show('replay', 'dlq replay billing --all --rate 20', /1 message/);
  await waitFor('the replayed message', async () => consumedCount === 1 || null);
  await shell.until('group describe billing', / 0 messages/);
  await closeClients(owner);
  await shell.expect('group describe billing | head -1', /0 messages/);
  await shell.show('edit', 'dlq export billing > letters.jsonl', /^$/);
  match(readFileSync(join(cwd, 'letters.jsonl'), 'utf8'), /CHF/);
  await shell.show('edit', 'send orders @letters.jsonl --each json --dry-run', /1 message/);
});

pageTest('tools', async ({ cwd, node, shell }) => {
  const [, definitions = ''] =
    /```yaml\n(.*?)```/s.exec(readFileSync('docs/operations/tools.md', 'utf8')) ?? [];
  writeFileSync(join(cwd, 'mq.yaml'), definitions);
  writeFileSync(join(cwd, 'shop.secret'), 'PLANTED-secret');
  await shell.show('apply', 'definitions apply mq.yaml', /applied 3 changes/);
  await shell.expect('definitions apply mq.yaml --check', /3 unchanged/);
  await shell.run('send orders PLANTED-body --key PLANTED-key --count 120');
  await shell.run('consume orders --group billing --max 1');
  await shell.expect('bench end-to-end --rate 100 --duration 2s --dry-run', /temporary/);
  match((await shell.run('bench end-to-end --count 200')).stdout, /received +200 .*^0 missing/ms);
  await shell.expect("top --once | sed '/^  node/,/^$/d'", /billing +\d +0 +0 +119 /);
  await shell.expect('support-bundle case.tar.gz', /^wrote/);
  const tar = gunzipSync(readFileSync(join(cwd, 'case.tar.gz'))).toString();
  match(tar, /n3\/log\.jsonl.*log\.opened.*mqraft_.*"access-key-file"/s);
  doesNotMatch(tar, /PLANTED/);
  match((await shell.run(`topic list --endpoints ${node.grpc}`, 4)).stderr, /not the raft port/);
});
