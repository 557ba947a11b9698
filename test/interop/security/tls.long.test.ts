/** A group goes from plain text to TLS only, while clients of both kinds send. */
import { doesNotMatch, equal, match, rejects } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { createSelfSigned } from '../../../src/io/x509.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const run = promisify(execFile);
const cli = fileURLToPath(new URL('../../../src/bin/mq-raft.js', import.meta.url));
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

describe('a group on its way to TLS', () => {
  let cluster: TestCluster;
  let directory: string;
  let certPath: string;
  let keyPath: string;
  /** All certificates that there have been. */
  let caPath: string;

  before(async () => {
    directory = mkdtempSync(join(tmpdir(), 'mq-raft-tls-'));
    [certPath, keyPath] = [join(directory, 'server.crt'), join(directory, 'server.key')];
    caPath = join(directory, 'ca.crt');
    renew(10);
    cluster = await TestCluster.start({ brokerArgs: ['--tls-mode', 'off'] });
  });

  after(async () => {
    await cluster?.close();
    rmSync(directory, { recursive: true, force: true });
  });

  function renew(days: number): void {
    const nowMs = Date.now();
    const validity = { validFromMs: nowMs - HOUR_MS, validToMs: nowMs + days * DAY_MS };
    const { cert, key } = createSelfSigned({ hosts: ['127.0.0.1'], ...validity });
    // Whom to trust comes first, as with any change of certificates.
    appendFileSync(caPath, cert);
    writeFileSync(certPath, cert);
    writeFileSync(keyPath, key);
  }

  /** Rejects when it fails. */
  function mqRaft(...args: readonly string[]): Promise<{ stdout: string; stderr: string }> {
    const endpoints = cluster.nodes.map(({ raft }) => raft).join(',');
    const common = ['--endpoints', endpoints, '--timeout', '30s'];
    return run(process.execPath, [cli, ...args, ...common]);
  }

  /** Days until the certificate of a node ends. */
  async function daysLeft(nodeId: string): Promise<number> {
    const metrics = await cluster.metrics(nodeId);
    const endsAt = metrics?.get('mqraft_tls_certificate_expiry_timestamp_seconds') ?? Number.NaN;
    return Math.round((endsAt * 1_000 - Date.now()) / DAY_MS);
  }

  /** Each node in turn, with a send while it is away and one when it is back. */
  async function restartAllWith(mode: string, flags: readonly string[]): Promise<void> {
    const files = ['--tls-cert', certPath, '--tls-key', keyPath, '--tls-ca', caPath];
    cluster.brokerArgs = ['--tls-mode', mode, ...files];
    for (const { nodeId } of cluster.nodes) {
      await cluster.kill(nodeId, 'SIGTERM');
      await mqRaft('send', 'orders', `without ${nodeId}`, ...flags);
      await cluster.startNode(nodeId);
      await cluster.leader();
      await mqRaft('send', 'orders', `with ${nodeId}`, ...flags);
    }
  }

  test('off, permissive, required: a majority serves all the way', async () => {
    await mqRaft('send', 'orders', 'first');
    await restartAllWith('permissive', []);
    await restartAllWith('required', ['--ca', caPath]);
  });

  test('plain text is refused in words, and an end that is near is told', async () => {
    await rejects(mqRaft('status'), (error: { stdout: string }) => {
      match(error.stdout, /this port takes TLS only/);
      return true;
    });
    const { stdout } = await mqRaft('status', '--ca', caPath);
    match(stdout, /its TLS certificate expires on \d{4}-\d\d-\d\d/);
    for (const { nodeId } of cluster.nodes) equal(await daysLeft(nodeId), 10);
  });

  test('a new certificate comes into use while messages are sent', async () => {
    renew(400);
    for (const { nodeId } of cluster.nodes) {
      while ((await daysLeft(nodeId)) !== 400) await mqRaft('send', 'orders', 'x', '--ca', caPath);
    }
    const { stdout } = await mqRaft('status', '--ca', caPath);
    doesNotMatch(stdout, /certificate expires/);
  });
});
