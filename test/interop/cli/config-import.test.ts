/** What `mq-raft config import` writes starts a broker that serves clients of RocketMQ 4. */
import { equal } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const portOf = (address: string) => address.split(':')[1];

test('a broker.conf of RocketMQ, imported, starts a broker', () =>
  owning(async (owner) => {
    const cwd = aWorkingDirectory(owner);
    const cluster = await TestCluster.plan({ nodeCount: 1 });
    owner.after(() => cluster.close());
    const { grpc, http, raft, remoting } = cluster.node('n1');
    const conf = `brokerClusterName=shop\nbrokerName=broker-a\nbrokerId=1\nbrokerRole=SYNC_MASTER
mappedFileSizeCommitLog=4194304
listenPort=${portOf(remoting)}\nhaListenPort=${portOf(raft)}\nnamesrvAddr=${cluster.nameServer}\n`;
    writeFileSync(join(cwd, 'broker.conf'), conf);
    const words = ['config', 'import', 'broker.conf', '--data-dir', join(cwd, 'data')];
    equal((await mqRaft(owner, cwd, ...words)).code, 0);
    const path = join(cwd, 'n1.yaml');
    // RocketMQ has no word for these two ports, and others may use them on this machine.
    const text = readFileSync(path, 'utf8').replace('127.0.0.1:8081', grpc);
    writeFileSync(path, text.replace('127.0.0.1:9910', http));
    await cluster.startNameServer();
    await cluster.startFrom('n1', path);
    equal(await cluster.leader(), 'n1');
    const sent = await mqRaft(owner, cwd, ...['topic', 'list', '--namesrv', cluster.nameServer]);
    equal(sent.code, 0, sent.stderr);
  }));
