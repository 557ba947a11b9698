/** A real broker whose start is held: it is live, shows its progress everywhere, and stops without harm. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { EXIT_CODE } from '../../../src/base/errors.ts';
import { CLUSTER_KEY, OPERATOR_HEADERS } from '../helpers/access-scene.ts';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { eventsOf, readiness } from '../helpers/repair-scene.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const BODY = 'x'.repeat(50_000);

/** One stopped node with one message. */
async function stoppedNode(owner: Owner) {
  const cluster = await TestCluster.start({ nodeCount: 1 });
  owner.after(() => cluster.close());
  const cwd = aWorkingDirectory(owner);
  const run = (...args: readonly string[]) =>
    mqRaft(owner, cwd, ...args, '--endpoints', cluster.node('n1').raft);
  const sent = await run('send', 'orders', BODY);
  equal(sent.code, 0, sent.stderr);
  await cluster.kill('n1', 'SIGTERM');
  return { cluster, cwd, run };
}

/** Starts the node without its derived state (held-start.ts). */
function startHeld(cluster: TestCluster): Promise<void> {
  const { directory } = cluster.node('n1');
  rmSync(join(directory, 'derived'), { recursive: true, force: true });
  const { NODE_OPTIONS: options = '' } = process.env;
  const path = `../helpers/held-start.js?${encodeURIComponent(directory)}`;
  process.env['NODE_OPTIONS'] = `${options} --import ${new URL(path, import.meta.url)}`;
  const starting = cluster.startNode('n1');
  process.env['NODE_OPTIONS'] = options;
  return starting;
}

function heldAt(cluster: TestCluster, kind: string): Promise<string> {
  return waitFor(kind, async () => {
    const said = await readiness(cluster, 'n1');
    return said?.includes(`[~] ${kind}`) === true ? said : null;
  });
}

function release(cluster: TestCluster): void {
  process.kill(cluster.pidOf('n1'), 'SIGUSR2');
}

async function statusOf(cluster: TestCluster, path: string, headers = {}): Promise<number> {
  const response = await fetch(`http://${cluster.node('n1').http}${path}`, { headers });
  await response.text();
  return response.status;
}

/** The node has made its own certificate. */
function secureStatusOf(cluster: TestCluster, path: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const options = { rejectUnauthorized: false, agent: false };
    const url = `https://${cluster.node('n1').http}${path}`;
    get(url, options, (response) => resolve(response.resume().statusCode)).on('error', reject);
  });
}

suite('a slow start', { timeout: 240_000 }, () => {
  test('is live, and shows its task in /readyz, metrics, status and the log', async () => {
    await owning(async (owner) => {
      const { cluster, run } = await stoppedNode(owner);
      const starting = startHeld(cluster);
      match(
        await heldAt(cluster, 'log-scan'),
        /^503 \[-\] serving: the node is starting\n\[~\] log-scan: 0 bytes of .* \(0 %\)\nfailed\n$/,
      );
      equal(await statusOf(cluster, '/livez'), 200);
      const metrics = await cluster.metrics('n1');
      equal(metrics?.get('mqraft_starting'), 1);
      ok((metrics?.get('mqraft_task_size{task="log-scan",unit="bytes"}') ?? 0) > BODY.length);
      const text = await waitFor('the status', async () => {
        const { stdout } = await run('status');
        return stdout.includes('  starting\n') ? stdout : null;
      });
      match(text, /: log-scan: 0 bytes of /);
      await waitFor(
        'the log',
        async () => eventsOf(cluster, 'n1').includes('task.progress') || null,
      );

      release(cluster);
      match(await heldAt(cluster, 'replay'), /^503 .*\n\[~\] replay: 0 of \d+ entries/);
      equal(await statusOf(cluster, '/livez'), 200);
      const [node] = JSON.parse((await run('status', '-o', 'json')).stdout).groups[0].nodes;
      deepEqual([node.state, node.tasks[0].kind, node.tasks[0].done], ['starting', 'replay', '0']);

      release(cluster);
      await starting;
      await cluster.leader();
      equal((await cluster.metrics('n1'))?.get('mqraft_starting'), 0);
      match((await run('status')).stdout, / {2}ready\n/);
    });
  });

  test('ends on SIGTERM in the scan and in the replay, and loses nothing', async () => {
    await owning(async (owner) => {
      const { cluster, run } = await stoppedNode(owner);
      for (const kind of ['log-scan', 'replay']) {
        const ended = rejects(startHeld(cluster), /exited with 0/);
        await heldAt(cluster, 'log-scan');
        if (kind === 'replay') release(cluster);
        await heldAt(cluster, kind);
        await cluster.kill('n1', 'SIGTERM');
        await ended;
      }
      await cluster.startNode('n1');
      await cluster.leader();
      const read = await run('consume', 'orders', '--group', 'g', '--max', '1');
      ok(read.stdout.includes(BODY), read.stderr);
      ok(!eventsOf(cluster, 'n1').includes('derived.set_aside'));
    });
  });

  test('speaks TLS, and keeps its metrics from strangers under access control', async () => {
    await owning(async (owner) => {
      const { cluster, cwd } = await stoppedNode(owner);
      const keyPath = join(cwd, 'cluster.key');
      writeFileSync(keyPath, CLUSTER_KEY, { mode: 0o600 });
      cluster.brokerArgs = [
        '--access-mode',
        'enforce',
        '--access-key-file',
        keyPath,
        '--tls-mode',
        'permissive',
      ];
      const ended = rejects(startHeld(cluster), /exited with 0/);
      await heldAt(cluster, 'log-scan');
      const paths = ['/livez', '/metrics', '/metrics/detailed', '/api/overview'];
      deepEqual(
        await Promise.all(paths.map((path) => statusOf(cluster, path))),
        [200, 503, 503, 503],
      );
      equal(await statusOf(cluster, '/metrics', OPERATOR_HEADERS), 200);
      equal(await secureStatusOf(cluster, '/livez'), 200);
      await cluster.kill('n1', 'SIGTERM');
      await ended;
    });
  });

  test('a second process with the same settings reports the directory, not the port', async () => {
    await owning(async (owner) => {
      const cluster = await TestCluster.start({ nodeCount: 1 });
      owner.after(() => cluster.close());
      await rejects(
        cluster.startTwin('n1'),
        new RegExp(`exited with ${EXIT_CODE.directoryLocked}`),
      );
    });
  });
});
