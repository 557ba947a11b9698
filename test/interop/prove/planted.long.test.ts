/** `mq-raft prove` can fail: it finds three planted bugs. The honest broker passes the same power cut. */
import { equal, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import type { CanaryId } from '../../jepsen-like/canaries/cases.ts';
import { NODE_IDS, skipPowerCut, startCuttableCluster } from '../helpers/cuttable-cluster.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, type TestClusterOptions, waitFor } from '../helpers/test-cluster.ts';
import { commandsFor, RATE, resultOf, type Switches, startProve, together } from './scene.ts';

const BIN_FOLDER = fileURLToPath(new URL('../../../src/bin/', import.meta.url));
const CANARY_BROKER = new URL('../../jepsen-like/canary-broker.js', import.meta.url).href;
/** How much a lying disk keeps only in its cache. */
const CACHED_ENTRY_COUNT = 200;

function planted(owner: Owner, id: CanaryId): TestClusterOptions {
  const folder = aWorkingDirectory(owner);
  const program = `process.env.MQ_RAFT_CANARY = '${id}'; import('${CANARY_BROKER}');`;
  writeFileSync(join(folder, 'broker.js'), program);
  return { binFolderOf: (name) => (name === 'namesrv' ? BIN_FOLDER : folder) };
}

async function prove(owner: Owner, cluster: TestCluster, fault: string, switches: Switches) {
  const cwd = aWorkingDirectory(owner);
  const restore = async (node: string) => cluster.isRunning(node) || cluster.startNode(node);
  const commands = await commandsFor(owner, cwd, { ...switches, restore });
  const args = ['--namesrv', cluster.nameServer, '--rate', RATE, '--faults', fault];
  return resultOf(startProve(owner, cwd, [...commands, ...args, '--patience', '30s']));
}

async function proveWithPowerCut(owner: Owner, options: TestClusterOptions) {
  const { cluster, cut } = await startCuttableCluster(owner, options);
  // The machines have been running for a while.
  for (const { directory } of cluster.nodes) execFileSync('sync', ['-f', directory]);
  const switches = { 'power-cut': together(NODE_IDS.length, () => cut(NODE_IDS)) };
  return prove(owner, cluster, 'power-cut-all', switches);
}

test('the honest broker passes a power cut of all nodes', { skip: skipPowerCut }, (t) =>
  owning(async (owner) => {
    const { code, json, said } = await proveWithPowerCut(owner, {});
    t.diagnostic(JSON.stringify(json));
    equal(code, 0, said);
  }),
);

test('an answer before the sync loses messages', { skip: skipPowerCut }, (t) =>
  owning(async (owner) => {
    // A cut discards the page cache, so it reveals a missing sync only of a cached write.
    const options = { ...planted(owner, 'ack-before-fsync'), brokerArgs: ['--cache-all-writes'] };
    const { code, json, said } = await proveWithPowerCut(owner, options);
    t.diagnostic(json.reasons.join('; '));
    equal(code, 8, said);
    ok((json.findings.lost ?? 0) > 0, said);
  }),
);

test('a disk that drops synced writes at a power cut loses messages', (t) =>
  owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const platters = aWorkingDirectory(owner);
    const signalAll = (signal: NodeJS.Signals): void => {
      for (const node of NODE_IDS) process.kill(cluster.pidOf(node), signal);
    };
    const applied = async () =>
      (await cluster.metrics('n1'))?.get('mqraft_raft_applied_index') ?? 0;
    const cut = async (): Promise<void> => {
      signalAll('SIGSTOP');
      for (const { directory, nodeId } of cluster.nodes)
        execFileSync('cp', ['-a', directory, join(platters, nodeId)]);
      signalAll('SIGCONT');
      const goal = (await applied()) + CACHED_ENTRY_COUNT;
      await waitFor('more synced writes', async () => (await applied()) > goal || null);
      await Promise.all(NODE_IDS.map((node) => cluster.kill(node)));
      for (const { directory, nodeId } of cluster.nodes) {
        execFileSync('find', [directory, '-mindepth', '1', '-delete']);
        execFileSync('cp', ['-aT', join(platters, nodeId), directory]);
      }
    };
    const switches = { 'power-cut': together(NODE_IDS.length, cut) };
    const { code, json, said } = await prove(owner, cluster, 'power-cut-all', switches);
    t.diagnostic(json.reasons.join('; '));
    equal(code, 8, said);
    ok((json.findings.lost ?? 0) > 0, said);
  }));

test("a consumer's acknowledgement that dies with its node brings the message again", (t) =>
  owning(async (owner) => {
    const cluster = await TestCluster.start(planted(owner, 'offsets-outside-log'));
    owner.after(() => cluster.close());
    const { code, json, said } = await prove(owner, cluster, 'kill', {
      kill: (node) => cluster.kill(node),
    });
    t.diagnostic(json.reasons.join('; '));
    equal(code, 8, said);
    ok((json.findings.redelivered ?? 0) > 0, said);
    equal(json.findings.lost, 0, said);
  }));
