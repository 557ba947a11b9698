/**
 * The official Java client behind nginx and HAProxy, all scenes side by side in one cluster. The nodes advertise `localhost`,
 * and a hosts file gives that name the address of each client's proxy.
 */
import { deepEqual } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { KIB, MIB } from '../../../src/base/sizes.ts';
import { AUTO_RENEW } from '../../../src/broker/common/limits/consume.ts';
import { clientOf } from '../helpers/audit.ts';
import { whyNot } from '../helpers/conda-tools.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { type ForeignProgram, javaProgram } from '../helpers/foreign-programs.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { reservePorts } from '../helpers/port-block.ts';
import { type ProxyName, startProxy } from '../helpers/proxies.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const WORK_MS = AUTO_RENEW.invisibleMs + 15_000;
const STEP_TIMEOUT_MS = 150_000;
/** Below the silence that would show a death by itself. */
const SHORT_INVISIBLE_MS = 15_000;
const LONG_INVISIBLE_MS = 600_000;
/** Enough for the client to tell a body by its size. */
const SMALL_BYTES = 200;
const LARGE = [
  [5, 3_900 * KIB],
  [17, MIB],
] as const;

const java = await javaProgram('5.2.2', 'ProxiedClient');
const skip = whyNot('nginx', 'haproxy') ?? (typeof java === 'string' && java);

interface Scene {
  /** A client that serves several scenes. */
  readonly client: ForeignClient;
  readonly own: ReturnType<typeof clientOf>;
  start(): ForeignClient;
  /** Makes a topic and its consumer group, and sends so many messages at once. */
  topic(name: string, count?: number, sizeBytes?: number): Promise<string>;
}

function step(client: ForeignClient, line: string): Promise<void> {
  client.tell(line);
  return client.until(line, () => client.said.includes(`done ${line}`), STEP_TIMEOUT_MS);
}

/** @returns each as `BODY ATTEMPT`, sorted */
async function received(client: ForeignClient, topic: string, count: number): Promise<string[]> {
  const lines = () => client.received.filter(({ tag }) => tag === topic);
  await client.until(`${count} of ${topic}`, () => lines().length >= count, STEP_TIMEOUT_MS);
  return lines()
    .map(({ attempt, body }) => `${body} ${attempt}`)
    .sort();
}

const SCENES: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  'a listener that outlasts the invisible time gets its message once': async (scene) => {
    const [{ client, own }, topic] = [scene, await scene.topic('long', 1)];
    await step(client, `listen ${topic} ${WORK_MS}`);
    await client.until('its work', () => client.said.includes(`worked ${topic}`), STEP_TIMEOUT_MS);
    const isDone = async () =>
      (await own.groupDescribe(topic)).queues.some(({ consumerOffset }) => consumerOffset === 1);
    await waitFor('the acknowledgement', async () => (await isDone()) || null);
    deepEqual(await received(client, topic, 1), [`${SMALL_BYTES} 1`]);
  },
  'large sends at once succeed, and come back': async (scene) => {
    for (const [count, sizeBytes] of LARGE) {
      const topic = await scene.topic(`large-${count}`, count, sizeBytes);
      await step(scene.client, `take ${topic} ${count} ${LONG_INVISIBLE_MS}`);
      deepEqual(await received(scene.client, topic, count), Array(count).fill(`${sizeBytes} 1`));
    }
  },
  'transactions are decided, also by a check': async (scene) => {
    const topic = await scene.topic('transactions');
    await step(scene.client, `transact ${topic}`);
    await step(scene.client, `take ${topic} 2 ${LONG_INVISIBLE_MS}`);
    deepEqual(await received(scene.client, topic, 2), ['checked 1', 'committed 1']);
  },
  // An unnoticed death would give the opposite attempts: none used by the push consumer, and one by the simple consumer.
  'a death is noticed: it uses an attempt of a lone message, and none of several': async (
    scene,
  ) => {
    const [lone, several] = [await scene.topic('lone', 1), await scene.topic('several', 2)];
    const victim = scene.start();
    await step(victim, `listen ${lone} ${LONG_INVISIBLE_MS}`);
    await received(victim, lone, 1);
    await step(victim, `take ${several} 2 ${SHORT_INVISIBLE_MS}`);
    await victim.kill();
    await step(scene.client, `listen ${lone} 0`);
    await step(scene.client, `take ${several} 2 ${LONG_INVISIBLE_MS}`);
    deepEqual(await received(scene.client, lone, 1), [`${SMALL_BYTES} 2`]);
    deepEqual(await received(scene.client, several, 2), Array(2).fill(`${SMALL_BYTES} 1`));
  },
};

async function sceneBehind(
  owner: Owner,
  cluster: TestCluster,
  program: ForeignProgram,
  { name, host, port }: { readonly name: ProxyName; readonly host: string; readonly port: number },
): Promise<Scene> {
  await startProxy(owner, { name, host, port, nodes: cluster.nodes.map(({ grpc }) => grpc) });
  const hosts = join(aWorkingDirectory(owner), 'hosts');
  writeFileSync(hosts, `${host} localhost ${hostname()}\n`);
  const [file, ...args] = program.command;
  const command = [file, `-Djdk.net.hosts.file=${hosts}`, ...args] as const;
  const where = { endpoints: `localhost:${port}`, security: 'plaintext', topic: '' } as const;
  const start = () =>
    new ForeignClient(owner, { ...program, command }, { mode: 'steps', ...where });
  const [client, own] = [start(), clientOf(cluster)];
  owner.after(async () => own.close());
  const topic: Scene['topic'] = async (suffix, count = 0, sizeBytes = SMALL_BYTES) => {
    const full = `${name}-${suffix}`;
    await own.topicPut(full, 4);
    await own.groupPut(full, 16);
    if (count > 0) await step(client, `send ${full} ${count} ${sizeBytes}`);
    return full;
  };
  return { client, own, start, topic };
}

test('Java behind proxies', { concurrency: true, skip }, (t) =>
  owning(async (owner) => {
    const [port = 0] = await reservePorts(1);
    const checks = ['--transaction-check-after-seconds', '2'];
    const brokerArgs = ['--advertise-grpc', `localhost:${port}`, ...checks];
    const cluster = await TestCluster.start({ brokerArgs, segmentSizeBytes: 64 * MIB });
    owner.after(() => cluster.close());
    const runs = (['nginx', 'haproxy'] as const).map(async (name, at) => {
      const place = { name, host: `127.0.0.${2 + at}`, port };
      // The test is skipped without the program.
      const scene = await sceneBehind(owner, cluster, java as ForeignProgram, place);
      const plays = Object.entries(SCENES);
      await Promise.all(plays.map(([what, play]) => t.test(`${name}: ${what}`, () => play(scene))));
    });
    await Promise.all(runs);
  }, LONG_BODY_TIMEOUT_MS),
);
