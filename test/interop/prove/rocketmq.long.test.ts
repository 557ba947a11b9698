/**
 * `mq-raft prove --server` against RocketMQ with its defaults: three brokers with DLedger, a name server and a proxy. The
 * brokers get the power cut of planted.long.test.ts. Any verdict is right, but there must be one; the result is printed.
 */
import { deepEqual, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { GIB } from '../../../src/base/sizes.ts';
import { NODE_IDS, skipPowerCut } from '../helpers/cuttable-cluster.ts';
import { aBasePort, aWorkingDirectory } from '../helpers/dev-process.ts';
import { rocketMqProxy, rocketMqServer } from '../helpers/foreign-programs.ts';
import { HOST, type JavaProcess } from '../helpers/java-process.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { CuttableDisk } from '../helpers/power-cut.ts';
import {
  ask,
  BROKER_SETTINGS,
  putGroup,
  putTopic,
  startProxy,
  startServer,
} from '../helpers/rocketmq-process.ts';
import { waitFor } from '../helpers/test-cluster.ts';
import { commandsFor, RATE, resultOf, startProve, together } from './scene.ts';

/** A cold start, the restart of three JVMs, and the longest that `prove` reads on: its patience and 45 s of silence. */
const RUN_TIMEOUT_MS = 300_000;
const VERSION = '5.5.0';
const TYPES = { plain: 'NORMAL', ordered: 'FIFO', delayed: 'DELAY', transactional: 'TRANSACTION' };

const [ALL_TOPICS, ROUTE, ALL_GROUPS] = [21, 105, 201];

async function bodyOf(port: number, code: number, fields = {}): Promise<string> {
  return Buffer.from((await ask(port, code, fields)).body).toString();
}

async function createTopics(nameServer: string, port: number): Promise<void> {
  const leaderPort = await waitFor('a leader', async () => {
    const route = await bodyOf(port, ROUTE, { topic: BROKER_SETTINGS.brokerClusterName });
    return Number(/\b0"?:"[\d.]+:(\d+)"/.exec(route)?.[1]) || null;
  });
  for (const [name, type] of Object.entries(TYPES)) {
    const settings = { readQueueNums: 8, writeQueueNums: 8, attributes: `+message.type=${type}` };
    await putTopic(nameServer, `prove-${name}`, settings, leaderPort);
    await putGroup(
      nameServer,
      `prove-${name}`,
      { consumeMessageOrderly: type === 'FIFO' },
      leaderPort,
    );
  }
}

const [server, proxy] = [await rocketMqServer(VERSION), await rocketMqProxy(VERSION)];
const skip = [server, proxy].find((each) => typeof each === 'string') ?? skipPowerCut;

test(`RocketMQ ${VERSION} gets a verdict on a power cut of all brokers`, { skip }, (t) =>
  owning(async (owner) => {
    ok(typeof server !== 'string' && typeof proxy !== 'string');
    const [port, brokerPort] = [await aBasePort(), await aBasePort()];
    const nameServer = `${HOST}:${port}`;
    const machines = NODE_IDS.map((id, at) => {
      const disk = new CuttableDisk(id, 'ext4', 2 * GIB);
      owner.after(async () => disk.destroy());
      // A broker also takes the port two below its own, and the one above it.
      return { id, disk, port: brokerPort + 5 * at + 2, running: null as JavaProcess | null };
    });
    const start = async (machine: (typeof machines)[number]): Promise<void> => {
      const settings = {
        ...BROKER_SETTINGS,
        listenPort: machine.port,
        namesrvAddr: nameServer,
        storePathRootDir: join(machine.disk.mountPoint, 'store'),
        enableDLegerCommitLog: true,
        dLegerGroup: BROKER_SETTINGS.brokerName,
        dLegerPeers: machines.map((each) => `${each.id}-${HOST}:${each.port + 2}`).join(';'),
        dLegerSelfId: machine.id,
      };
      machine.running ??= await startServer(owner, server, 'broker.BrokerStartup', settings);
    };
    await startServer(owner, server, 'namesrv.NamesrvStartup', { listenPort: port });
    await Promise.all(machines.map(start));
    await createTopics(nameServer, port);
    const address = await startProxy(owner, proxy, nameServer);
    // DLedger does not replicate topics and consumer groups. Followers copy them every ten seconds.
    for (const machine of machines) {
      for (const code of [ALL_TOPICS, ALL_GROUPS]) {
        const hasAll = async () =>
          (await bodyOf(machine.port, code)).includes('prove-transactional') || null;
        await waitFor(`the definitions at ${machine.id}`, hasAll);
      }
    }
    for (const { disk } of machines) execFileSync('sync', ['-f', disk.mountPoint]);

    const cut = async (): Promise<void> => {
      for (const { running } of machines) running?.child.kill('SIGKILL');
      for (const { disk } of machines) disk.cut();
      for (const machine of machines) {
        await machine.running?.exited;
        machine.running?.child.stdio[3]?.destroy();
        machine.running = null;
        machine.disk.remount();
      }
    };
    const switches = {
      'power-cut': together(machines.length, cut),
      restore: (id: string) => start(machines.find((each) => each.id === id)!),
    };
    const cwd = aWorkingDirectory(owner);
    const commands = await commandsFor(owner, cwd, switches, NODE_IDS);
    const args = ['--server', address, '--topics', 'prove', '--rate', RATE, '--patience', '60s'];
    const prove = startProve(owner, cwd, [...commands, ...args, '--faults', 'power-cut-all']);
    owner.after(async () => t.diagnostic(prove.stderr + prove.stdout));
    const { json, said } = await resultOf(prove, RUN_TIMEOUT_MS);
    ok(json.verdict !== 'inconclusive', said);
    deepEqual(json.faults[0]?.targets, [...NODE_IDS]);
  }, 2 * LONG_BODY_TIMEOUT_MS),
);
