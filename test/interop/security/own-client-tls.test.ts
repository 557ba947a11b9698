import { match, rejects } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from '../../../src/bin/library.ts';
import { createSelfSigned } from '../../../src/io/x509.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const HOUR_MS = 3_600_000;

function aPair() {
  const validity = { validFromMs: Date.now() - HOUR_MS, validToMs: Date.now() + HOUR_MS };
  return createSelfSigned({ hosts: ['127.0.0.1'], ...validity });
}

test('the client of this package reaches an IP address over TLS, if it trusts the certificate', () =>
  owning(async (owner) => {
    const { cert, key } = aPair();
    const pem = join(aWorkingDirectory(owner), 'node.pem');
    writeFileSync(pem, `${cert}\n${key}`, { mode: 0o600 });
    const brokerArgs = ['--tls-cert', pem, '--tls-key', pem];
    const cluster = await TestCluster.start({ nodeCount: 1, brokerArgs });
    owner.after(() => cluster.close());
    const { grpc } = cluster.node('n1');
    const message = { topic: 'orders', body: 'paid' };

    const mq = connect(grpc, { ca: Buffer.from(cert) });
    owner.after(async () => mq.close());
    match((await mq.send(message)).messageId, /^01[0-9A-F]{32}$/);

    const doubter = connect(grpc, { ca: Buffer.from(aPair().cert), timeoutMs: 1_000 });
    owner.after(async () => doubter.close());
    await rejects(doubter.send(message), { name: 'MessagingError' });
  }));
