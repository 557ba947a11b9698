/** A node with two front processes, access enforced and TLS, under the official Node client. */
import '../helpers/client-roots.ts';
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'node:tls';
import { Producer, SimpleConsumer } from 'rocketmq-client-nodejs';
import definitions from 'rocketmq-client-nodejs/proto/apache/rocketmq/v2/definition_pb.js';
import type { MqClient } from '../../../src/client/mq-client.ts';
import { AccessScene, APP } from '../helpers/access-scene.ts';
import { clientOf } from '../helpers/audit.ts';
import { CLIENT_ROOTS_PATH } from '../helpers/client-roots.ts';
import { frontPidsOf } from '../helpers/fronts.ts';
import { drain, LoadProducer, sentMore, shutDown } from '../helpers/official-client.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { quietLogger } from '../helpers/quiet-client.ts';
import { openSender, writeCertificates } from '../helpers/secured-sender.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const NODE = 'n1';
const TOPIC = 'app-orders';
const GROUP = 'app-billing';

const until = (what: string, isSo: () => Promise<boolean> | boolean) =>
  waitFor(what, async () => (await isSo()) || null);

async function openScene(owner: Owner) {
  const access = await AccessScene.start(1, ['app-*'], (directory) => {
    const { ca, flags } = writeCertificates(directory);
    writeFileSync(CLIENT_ROOTS_PATH, ca);
    const checks = ['--transaction-check-after-seconds', '1'];
    return [...flags, ...checks, '--fronts', '2', '--stop-grace-seconds', '2'];
  });
  owner.after(() => access.close());
  const { cluster } = access;
  const admin: MqClient = clientOf(cluster);
  owner.after(async () => admin.close());
  const { grpc, raft } = cluster.node(NODE);
  const tls = { ca: readFileSync(CLIENT_ROOTS_PATH, 'utf8') };
  return {
    access,
    admin,
    cluster,
    /** Has a connection of its own, so two of them are at different fronts. */
    sender: (credentials = APP) => {
      const sender = openSender('grpc', grpc, { topic: TOPIC, tls, credentials });
      owner.after(async () => sender.close());
      return sender;
    },
    metric: async (name: string) => (await cluster.metrics(NODE))?.get(name),
    ask: async <R extends Parameters<MqClient['askNode']>[1]>(request: R) => {
      const answer = await admin.askNode({ nodeId: NODE, raft, grpc: null, http: null }, request);
      if (answer instanceof Error) throw answer;
      return answer;
    },
    clientOptions: {
      endpoints: grpc,
      namespace: '',
      sslEnabled: true,
      logger: quietLogger as never,
      sessionCredentials: { accessKey: APP.user, accessSecret: APP.secret },
    },
  };
}

type Scene = Awaited<ReturnType<typeof openScene>>;

test('a node with fronts', async (t) => {
  await owning(async (owner) => {
    const scene = await openScene(owner);
    await t.test('counts the connections of all fronts against one quota', () => quota(scene));
    await t.test('refuses, audits and revokes at every front', () => accessControl(scene));
    await t.test('asks a producer about its transaction', () =>
      owning((own) => transaction(scene, own)),
    );
    await t.test('loses nothing acknowledged when its fronts are killed', () =>
      owning((own) => killedFronts(scene, own)),
    );
    await t.test('shows a renewed certificate', () => renewal(scene));
    await t.test('takes its fronts with it, stopped or killed', () => ends(scene));
  });
});

async function quota({ admin, cluster, metric, sender }: Scene): Promise<void> {
  const key = { scope: 'user', name: APP.user, measure: 'connections' } as const;
  await admin.quotaPut({ quotas: [{ ...key, limit: 1 }], isDryRun: false });
  const [first, second] = [sender(), sender()];
  equal(await first.send(), null);
  match((await second.send()) ?? '', /limited to 1 connections per node/);
  const connections = (front: number) => metric(`mqraft_front_connections{front="${front}"}`);
  deepEqual([await connections(1), await connections(2)], [1, 1]);
  first.close();
  await until('the slot of a closed connection', async () => (await second.send()) === null);
  process.kill(frontPidsOf(cluster, NODE)[1]!, 'SIGKILL');
  const third = sender();
  await until('the slot of a dead front', async () => (await third.send().catch(String)) === null);
  await admin.quotaPut({ quotas: [{ ...key, limit: 0 }], isDryRun: false });
  for (const each of [second, third]) each.close();
  await until('both fronts', async () => (await metric('mqraft_fronts{state="serving"}')) === 2);
}

async function accessControl({ admin, ask, sender }: Scene): Promise<void> {
  const strangers = [1, 2].map(() => sender({ ...APP, secret: 'not its secret' }));
  for (const each of strangers) match((await each.send()) ?? '', /There is no user/);
  const { refusals } = await ask({ kind: 'accessReport' });
  deepEqual(
    refusals.map(({ request, count }) => [request, count]),
    [['SendMessage', 2]],
  );
  await until('the audit trail', async () => {
    const { records } = await ask({ kind: 'auditSearch', find: 'SendMessage', only: 'refused' });
    return records.length === 2;
  });
  const senders = [sender(), sender()];
  const sends = () => Promise.all(senders.map((each) => each.send()));
  const { user } = APP;
  await admin.userChange({ user, mayCreate: false, secret: 'the next secret', keepOldMs: 600_000 });
  await until('a use of the old secret', async () => {
    deepEqual(await sends(), [null, null]);
    return (await ask({ kind: 'accessReport' })).oldSecretUses.length === 1;
  });
  await admin.userChange({ user, mayCreate: false, keepOldMs: 0 });
  await until('the revocation', async () => (await sends()).every((refusal) => refusal !== null));
  await admin.userChange({ ...APP, mayCreate: false });
  await until('the first secret', async () => (await sends()).every((refusal) => refusal === null));
  for (const each of [...strangers, ...senders]) each.close();
}

async function transaction({ admin, clientOptions }: Scene, owner: Owner): Promise<void> {
  const topic = 'app-payments';
  const checked: string[] = [];
  const check = async ({ body }: { readonly body: Buffer }) => {
    checked.push(body.toString());
    return definitions.TransactionResolution.COMMIT;
  };
  const producer = await started(
    owner,
    new Producer({ ...clientOptions, topic, checker: { check } }),
  );
  await producer.send({ topic, body: Buffer.from('undecided') }, producer.beginTransaction());
  await until('the commit', async () =>
    (await admin.topicDescribe(topic)).queues.some((q) => q.nextOffset > 0),
  );
  equal(checked[0], 'undecided');
}

async function killedFronts(scene: Scene, owner: Owner): Promise<void> {
  const { ask, clientOptions, cluster, metric } = scene;
  const producer = await started(owner, new Producer({ ...clientOptions, topic: TOPIC }));
  const load = new LoadProducer(owner, producer, TOPIC, 8);
  const restarts = (await metric('mqraft_front_restarts_total')) ?? 0;
  for (let round = 0; round < 2; round++) {
    await sentMore(load, 100);
    const before = frontPidsOf(cluster, NODE);
    for (const pid of before) process.kill(pid, 'SIGKILL');
    await until('new fronts', () =>
      frontPidsOf(cluster, NODE).every((pid) => !before.includes(pid)),
    );
  }
  await sentMore(load, 100);
  await load.stop();
  equal(await metric('mqraft_front_restarts_total'), restarts + 4);

  const subscriptions = new Map([[TOPIC, '*']]);
  const options = { ...clientOptions, consumerGroup: GROUP, subscriptions, awaitDuration: 1_000 };
  const consumer = await started(owner, new SimpleConsumer(options));
  const received = await drain(consumer, new Set(load.sent.map((s) => s.messageId)), 60_000);
  const ids = received.map(({ view }) => view.messageId);
  equal(new Set(ids).size, ids.length, 'no retry has made a second copy');
  const { consumers } = await ask({ kind: 'nodeConsumers', group: GROUP });
  deepEqual(
    consumers.map(({ language }) => language),
    ['NODE_JS'],
  );
}

async function renewal({ access, cluster }: Scene): Promise<void> {
  const port = Number(cluster.node(NODE).grpc.split(':')[1]);
  const shown = async (): Promise<string> => {
    const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    const { fingerprint256 } = socket.getPeerCertificate();
    socket.destroy();
    return fingerprint256;
  };
  const before = await shown();
  const caPath = join(access.directory, 'ca.crt');
  const oldCa = readFileSync(caPath, 'utf8');
  writeFileSync(caPath, writeCertificates(access.directory).ca + oldCa);
  await until('the new certificate', async () => (await shown()) !== before);
  for (const each of await Promise.all([shown(), shown()])) notEqual(each, before);
}

async function ends({ cluster }: Scene): Promise<void> {
  const stopped = frontPidsOf(cluster, NODE);
  ok(stopped.every(runs));
  await cluster.kill(NODE, 'SIGTERM');
  equal(await cluster.exitOf(NODE), 0);
  ok(!stopped.some(runs));
  await cluster.startNode(NODE);
  await until('its log', () => !frontPidsOf(cluster, NODE).some((pid) => stopped.includes(pid)));
  const killed = frontPidsOf(cluster, NODE);
  await cluster.kill(NODE, 'SIGKILL');
  await until('the end of the fronts', () => !killed.some(runs));
}

async function started<Client extends Producer | SimpleConsumer>(owner: Owner, client: Client) {
  owner.after(() => shutDown(client));
  await client.startup();
  return client;
}

/** A process that has ended and was not collected yet has the state Z. */
function runs(pid: number): boolean {
  const { stdout } = spawnSync('ps', ['-o', 'stat=', '-p', String(pid)], { encoding: 'utf8' });
  return /^\s*[^Z\s]/.test(stdout);
}
