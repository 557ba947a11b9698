/** A node joins over a slow link, and replays users that have since been deleted. */
import { deepEqual, doesNotMatch, equal, match, notEqual, ok } from 'node:assert/strict';
import { ConsumeResult } from 'rocketmq-client-nodejs';
import { NodeId } from '../../../src/base/units.ts';
import { GOOD, Relay, type Way } from '../../jepsen-like/harness/proxies.ts';
import { AccessScene, APP, REFUSED } from '../helpers/access-scene.ts';
import { jsonLines } from '../helpers/dev-process.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram, type ForeignProgram } from '../helpers/foreign-programs.ts';
import { consumesEverything, sentMore as sentMoreBy, testWith } from '../helpers/foreign-scenes.ts';
import {
  closeClients,
  LoadProducer,
  sentMore,
  startProducer,
  startPushConsumer,
} from '../helpers/official-client.ts';
import { Operator } from '../helpers/operator.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const GONE = { user: 'gone', secret: 'secret of a former user' };
const BOSS = { user: 'boss', secret: 'secret of a former super user' };
const ADMIN = { user: 'admin', secret: 'secret of the present super user' };
/** Until the node has the former users. */
const MODERATE = { ...GOOD, bytesPerSecond: 512 * 1_024 };
/** The history takes five minutes on it, and the link is made fast long before. */
const SLOW = { ...GOOD, bytesPerSecond: 64 * 1_024 };
const HISTORY = ['--count', '320', '--size', '65536'];
const TRY_AGAIN = /does not know that its users and rules are current/;
const PORTS = ['grpc', 'remoting'] as const;
const STEP_MS = 120_000;

testWith(
  await classicJavaProgram('5.5.0'),
  'a replacement that copies the log admits no deleted user and turns away no valid one',
  (classic) => owning((owner) => replaceSlowly(owner, classic)),
);

async function replaceSlowly(owner: Owner, classic: ForeignProgram): Promise<void> {
  const link: Way = { isBlocked: false, badness: MODERATE };
  let advertised: readonly string[] = [];
  const argsOf = (nodeId: string) => (nodeId === 'n4' ? advertised : []);
  const scene = await AccessScene.start(3, ['*'], () => [], { argsOf });
  owner.after(() => scene.close());
  const { cluster } = scene;
  const usersIndex = await writeHistory(scene);

  const relay = new Relay((await cluster.addNode('n4')).raft, link, { ...link, badness: GOOD });
  await relay.listen();
  owner.after(async () => relay.close());
  advertised = ['--advertise-raft', relay.address];
  const leader = await cluster.leader();
  const old = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!.nodeId;
  const operator = new Operator(cluster);
  const names = { oldNodeId: NodeId(old), newNodeId: NodeId('n4') };
  const wish = { kind: 'replace', ...names, raftAddress: relay.address } as const;
  const begun = await operator.ask(wish, { allow: ['planned'] });
  ok(begun.kind === 'changed' && begun.ticket !== null, JSON.stringify(begun));
  await operator.join(begun.ticket);
  await waitFor('n4 to have the former users', async () => {
    const applied = (await cluster.metrics('n4'))?.get('mqraft_raft_applied_index') ?? 0;
    return applied >= usersIndex || null;
  });
  link.badness = SLOW;

  const clients = await startClients(owner, scene, classic, cluster.node(leader).grpc);
  await decidesNothing(owner, scene);
  const atNew = ['--endpoints', `${cluster.node('n4').raft},${cluster.node(leader).raft}`];
  const reading = ['consume', 'history', '--group', 'reader', '--max', '1', ...atNew];
  const consumed = await scene.commandOf(owner, ADMIN, ...reading).end();
  equal(consumed.code, 0, consumed.stderr);
  const status = await scene.commandOf(owner, ADMIN, 'status', '-o', 'json', ...atNew).end();
  equal(status.code, 0, status.stderr);
  match(status.stdout, /"state":"catching up"/);
  await clients.goOn();

  link.badness = GOOD;
  await waitFor('n4 to be ready', async () => (await readiness(scene)).ok || null, STEP_MS);
  for (const port of PORTS) {
    match((await scene.sendAt('n4', port, GONE, 'history')) ?? 'stored', REFUSED);
    equal(await scene.sendAt('n4', port, APP, 'history'), null);
  }
  await clients.end();
  await operator.change(wish, { allow: ['planned'] });
  doesNotMatch(await scene.mqRaft('user', 'list'), /back|boss|gone/);
  await namesItsUser(owner, scene);
}

/** @returns an index at which both former users exist */
async function writeHistory(scene: AccessScene): Promise<number> {
  await scene.addUser(GONE);
  await scene.addUser(BOSS, '--super');
  await scene.mqRaft('acl', 'allow', '--user', GONE.user, '--topic', '*', '--action', 'pub');
  for (const topic of ['history', 'load', 'orders']) await scene.mqRaft('topic', 'create', topic);
  const index = await scene.cluster.converged();
  await scene.mqRaft('send', 'history', ...HISTORY);
  await scene.addUser(ADMIN, '--super');
  for (const { user } of [GONE, BOSS]) await scene.mqRaft('user', 'delete', user);
  return index;
}

async function decidesNothing(owner: Owner, scene: AccessScene): Promise<void> {
  for (const port of PORTS) {
    for (const user of [GONE, ADMIN])
      match((await scene.sendAt('n4', port, user, 'history')) ?? 'stored', TRY_AGAIN);
  }
  const atNew = ['--endpoints', scene.cluster.node('n4').raft, '--timeout', '2s'];
  for (const words of ['user add back --super', 'consume history --group thief --max 1']) {
    const { code, stdout } = await scene
      .commandOf(owner, BOSS, ...words.split(' '), ...atNew)
      .end();
    notEqual(code, 0, stdout);
  }
  const ready = await readiness(scene);
  equal(ready.status, 503);
  // Heartbeats wait behind the entries.
  match(await ready.text(), /has not caught up|no leader is known/);
}

function readiness({ cluster }: AccessScene): Promise<Response> {
  return fetch(`http://${cluster.node('n4').http}/readyz`);
}

/** The official Node.js client at the gRPC port, and the Java client at the classic one. */
async function startClients(
  owner: Owner,
  { cluster }: AccessScene,
  classic: ForeignProgram,
  endpoints: string,
) {
  const signed = ['env', `ACCESS_KEY=${APP.user}`, `SECRET_KEY=${APP.secret}`] as const;
  const java = new ForeignClient(
    owner,
    { ...classic, command: [...signed, ...classic.command] },
    { mode: 'load', endpoints: cluster.nameServer, security: 'plaintext', topic: 'load' },
  );
  await sentMoreBy(java, 10);
  const received = new Set<string>();
  const take = ({ messageId }: { readonly messageId: string }) => {
    received.add(messageId);
    return ConsumeResult.SUCCESS;
  };
  await startPushConsumer(owner, endpoints, 'orders', 'billing', take, APP);
  const producer = await startProducer(owner, endpoints, 'orders', APP);
  const load = new LoadProducer(owner, producer, 'orders', 1);
  load.slow();
  const goOn = () => Promise.all([sentMore(load, 10), sentMoreBy(java, 10)]);
  const end = async (): Promise<void> => {
    await goOn();
    await Promise.all([load.stop(), java.stopSending()]);
    deepEqual([...load.failures, ...java.failures], []);
    const hasAll = () => load.sent.every(({ messageId }) => received.has(messageId));
    await waitFor('all orders', async () => hasAll() || null, STEP_MS);
    await consumesEverything(java);
    await java.kill();
    await closeClients(owner);
  };
  return { goOn, end };
}

async function namesItsUser(owner: Owner, scene: AccessScene): Promise<void> {
  const where = ['--namesrv', scene.cluster.nameServer, '--timeout', '30s'];
  const changed = await scene.commandOf(owner, ADMIN, 'transfer', 'n4', ...where).end();
  equal(changed.code, 0, changed.stderr);
  const events = jsonLines<{ actor: string }>(await scene.mqRaft('events', '-o', 'json'));
  ok(
    events.some(({ actor }) => actor === ADMIN.user),
    JSON.stringify(events),
  );
}
