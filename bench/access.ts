/**
 * `node dist/bench/access.js [--seconds 2]`: what signatures and TLS cost three brokers per 1 KiB message.
 *
 * `node dist/bench/access.js --wrong remoting|grpc [--rounds 20]`: how a client fares beside another process that keeps
 * 1,000 sends with a wrong secret in flight. Short rounds with and without it alternate, and the medians are printed.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { z } from 'zod';
import { setNodeSigner } from '../src/io/node-channel.ts';
import { clusterKeysOf, signedHeaders } from '../src/protocol/security/signature.ts';
import {
  APP,
  atNewestLevel,
  CLUSTER_KEY,
  OPERATOR_HEADERS,
} from '../test/interop/helpers/access-scene.ts';
import { clientOf } from '../test/interop/helpers/audit.ts';
import {
  openSender,
  type Sender,
  writeCertificates,
} from '../test/interop/helpers/secured-sender.ts';
import { TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import { runLoad } from './load.ts';
import { cpuSecondsOf } from './process-stats.ts';

const TOPIC = 'bench';
const IN_FLIGHT = { remoting: 256, grpc: 64 } as const;
const ROUND_SECONDS = 0.5;
const WARM_UP_SECONDS = 4;

type Figures = readonly number[];
type Run = (seconds: number) => Promise<Figures>;

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '2' },
    wrong: { type: 'string' },
    rounds: { type: 'string', default: '20' },
  },
});
const PORTS = ['remoting', 'grpc'] as const;
const wrongPort = z.enum(PORTS).optional().parse(values.wrong);
const seconds = Number(values.seconds);
const directory = mkdtempSync(join(tmpdir(), 'mq-raft-bench-'));
const { ca, flags } = writeCertificates(directory);
const keyPath = join(directory, 'access.key');
writeFileSync(keyPath, CLUSTER_KEY);
const ENFORCE = ['--access-mode', 'enforce', '--access-key-file', keyPath];
const TLS = [...flags, '--tls-client-auth', 'nodes'];
setNodeSigner(() => signedHeaders(clusterKeysOf(CLUSTER_KEY).operator, Date.now()));

try {
  printRow('', ['msg/s', 'p50 ms', 'p99 ms', 'brokers us', ...(wrongPort ? ['wrong/s'] : [])]);
  const levels = ['none', 'signatures', 'signatures + TLS'] as const;
  for (const level of wrongPort ? [levels[1]] : levels) await measureLevel(level);
  console.log(`load average ${loadavg()[0]?.toFixed(2)}`);
} finally {
  rmSync(directory, { recursive: true });
}

async function measureLevel(level: 'none' | 'signatures' | 'signatures + TLS'): Promise<void> {
  const credentials = level === 'none' ? null : APP;
  const tls = level === 'signatures + TLS' ? { ca } : null;
  const tlsArgs = tls === null ? [] : TLS;
  const brokerArgs = [...(credentials === null ? [] : ENFORCE), ...tlsArgs];
  const cluster = await TestCluster.plan({
    brokerArgs,
    httpHeaders: OPERATOR_HEADERS,
    segmentSizeBytes: 64 * 2 ** 20,
  });
  try {
    await Promise.all([
      cluster.startNameServer(tlsArgs),
      ...cluster.nodes.map(({ nodeId }) => cluster.startNode(nodeId)),
    ]);
    const leader = cluster.node(await cluster.leader());
    if (credentials !== null) await addUser(cluster);
    for (const port of wrongPort ? [wrongPort] : PORTS) {
      const options = { topic: TOPIC, tls, credentials };
      const good = openSender(port, leader[port], options);
      await waitFor('the first send', async () => (await good.send()) === null || null);
      const run: Run = (forSeconds) => measure(cluster, good, IN_FLIGHT[port], forSeconds);
      if (wrongPort) await alternate(run, port, leader[port]);
      else {
        // Warm-up.
        await run(seconds);
        printRow(`${port}, ${level}`, await run(seconds));
      }
      good.close();
    }
  } finally {
    await cluster.close();
  }
}

async function addUser(cluster: TestCluster): Promise<void> {
  const client = clientOf(cluster);
  try {
    await atNewestLevel(() => client.userChange({ ...APP, mayCreate: true }));
    const rule = {
      resource: 'topic',
      pattern: TOPIC,
      actions: ['pub'],
      isDenied: false,
      sources: [],
    } as const;
    await client.accessPut({ user: APP.user, rules: [rule], isReplaced: false });
  } finally {
    client.close();
  }
}

async function measure(
  cluster: TestCluster,
  sender: Sender,
  inFlight: number,
  seconds: number,
): Promise<Figures> {
  const cpuSeconds = () =>
    cluster.nodes.reduce((sum, { nodeId }) => sum + cpuSecondsOf(cluster.pidOf(nodeId)), 0);
  const before = cpuSeconds();
  let count = 0;
  const load = await runLoad(
    { inFlight, seconds, warmUpSeconds: 0, messagesPerRequest: 1 },
    async () => {
      const refusal = await sender.send();
      if (refusal !== null) throw new Error(`A send was refused: ${refusal}`);
      count++;
    },
  );
  const micros = ((cpuSeconds() - before) * 1e6) / count;
  return [load.messagesPerSecond, load.p50Ms, load.p99Ms, micros];
}

async function alternate(run: Run, port: string, address: string): Promise<void> {
  const wrong = fork(new URL('./wrong-client.js', import.meta.url), [port, address, TOPIC]);
  const setRunning = async (isRunning: boolean): Promise<number> => {
    wrong.send(isRunning);
    return Number((await once(wrong, 'message'))[0]);
  };
  const rounds = { alone: [] as Figures[], beside: [] as Figures[] };
  try {
    await setRunning(true);
    await run(WARM_UP_SECONDS);
    let sentCount = await setRunning(false);
    for (let i = 0; i < 2 * Number(values.rounds); i++) {
      // The order A B B A cancels a steady drift.
      const isBeside = i % 4 === 1 || i % 4 === 2;
      await setRunning(isBeside);
      const [before, figures] = [sentCount, await run(ROUND_SECONDS)];
      sentCount = await setRunning(false);
      rounds[isBeside ? 'beside' : 'alone'].push([
        ...figures,
        (sentCount - before) / ROUND_SECONDS,
      ]);
    }
  } finally {
    wrong.kill();
  }
  printRow(`${port}, alone`, mediansOf(rounds.alone));
  printRow('  beside wrong signatures', mediansOf(rounds.beside));
}

function mediansOf(rounds: readonly Figures[]): Figures {
  return (rounds[0] ?? []).map((_, column) => {
    const sorted = rounds.map((figures) => figures[column] ?? 0).sort((a, b) => a - b);
    return ((sorted[(sorted.length - 1) >> 1] ?? 0) + (sorted[sorted.length >> 1] ?? 0)) / 2;
  });
}

function printRow(name: string, cells: readonly (string | number)[]): void {
  const texts = cells.map((cell, at) =>
    typeof cell === 'string' ? cell : cell.toFixed(at === 0 ? 0 : 1),
  );
  console.log(name.padEnd(28) + texts.map((cell) => cell.padStart(11)).join(''));
}
