/** `prove` and `bench` reach the clients' port with the user's TLS and credentials, also from a load process. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createSelfSigned } from '../../../src/io/x509.ts';
import { AccessScene } from '../helpers/access-scene.ts';
import { mqRaft } from '../helpers/dev-process.ts';
import { owning } from '../helpers/owner.ts';
import { commandsFor, resultOf, startProve } from './scene.ts';

const HOUR_MS = 3_600_000;

test('a node with TLS and access control passes a kill, and serves bench', () =>
  owning(async (owner) => {
    const validity = { validFromMs: Date.now() - HOUR_MS, validToMs: Date.now() + HOUR_MS };
    const { cert, key } = createSelfSigned({ hosts: ['127.0.0.1'], ...validity });
    const scene = await AccessScene.start(1, [], (directory) => {
      const pem = join(directory, 'node.pem');
      writeFileSync(pem, `${cert}\n${key}`, { mode: 0o600 });
      writeFileSync(join(directory, 'ca.crt'), cert);
      return ['--tls-cert', pem, '--tls-key', pem];
    });
    owner.after(() => scene.close());
    const { cluster, directory } = scene;
    const { raft } = cluster.node('n1');
    const target = ['--endpoints', raft, '--ca', 'ca.crt', '--credentials', 'access.key'];
    const commands = await commandsFor(owner, directory, {
      kill: (node) => cluster.kill(node),
      restore: async (node) => cluster.isRunning(node) || cluster.startNode(node),
    });
    const args = [...target, ...commands, '--rate', '150', '--hold', '1s'];
    const refused = await startProve(owner, directory, args).end();
    deepEqual([refused.code, /--allow no-quorum/.test(refused.stderr)], [4, true], refused.stderr);
    const { code, said } = await resultOf(
      startProve(owner, directory, [...args, '--faults', 'kill-all']),
    );
    equal(code, 0, said);
    const bench = await mqRaft(owner, directory, 'bench', 'end-to-end', '--count', '99', ...target);
    match(bench.stdout + bench.stderr, /received +99 .*^0 missing/ms);
  }));
