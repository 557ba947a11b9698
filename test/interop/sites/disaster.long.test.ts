/** The page about a lost site, with two broker groups, access control and mutual TLS, while official clients work. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { EXIT_CODE } from '../../../src/base/errors.ts';
import { blocksRunBy, localShell, runBlock } from '../../docs/run-blocks.ts';
import { APP, CLUSTER_KEY, OPERATOR_HEADERS } from '../helpers/access-scene.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import {
  KEYED_CATCH_UP_MS,
  KEYED_NAMES,
  KEYED_TOPICS,
  type KeyedClient,
  keyedPrograms,
  startKeyedClients,
  untilMoreConsumed,
} from '../helpers/keyed-clients.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../helpers/owner.ts';
import { writeCertificates } from '../helpers/secured-sender.ts';
import { TestCluster, type TestClusterOptions, waitFor } from '../helpers/test-cluster.ts';

const PAGE = 'docs/operations/disaster.md';

/** A new group first raises its feature level and joins the catalogue. */
const SETUP_MS = 120_000;

const programs = await keyedPrograms();
const skip = typeof programs === 'string' && programs;

/** Each broker group has one voter in region `main`. Each region has a name server. */
async function openScene(owner: Owner) {
  const cwd = aWorkingDirectory(owner);
  const key = join(cwd, 'access.key');
  writeFileSync(key, `${CLUSTER_KEY}\n`);
  const secured = [
    ...writeCertificates(cwd).flags,
    '--tls-client-auth',
    'nodes',
    '--access-key-file',
    key,
  ];
  const plan = async (options: TestClusterOptions) => {
    const group = await TestCluster.plan({
      ...options,
      nodeCount: 1,
      httpHeaders: OPERATOR_HEADERS,
    });
    owner.after(() => group.close());
    return group;
  };
  const nameServers = [await plan({}), await plan({})] as const;
  await Promise.all(nameServers.map((each) => each.startNameServer(secured)));
  const nameServer = nameServers.map((each) => each.nameServer).join();
  const directoryOf = (id: string) => join(cwd, 'old', id);
  const a = await plan({ nameServer, directoryOf });
  const b = await plan({ nameServer, directoryOf, groupId: 'broker-b', nodePrefix: 'm' });
  const shell = localShell(owner, cwd, {
    MQ_RAFT_NAMESRV: nameServer,
    MQ_RAFT_CREDENTIALS: key,
    MQ_RAFT_CA: join(cwd, 'ca.crt'),
  });
  const eventually = (line: string) => waitFor(line, () => shell(line).catch(() => null), SETUP_MS);
  const inRegion = (region: string) => {
    for (const group of [a, b])
      group.brokerArgs = [...secured, '--access-mode', 'enforce', '--region', region];
  };
  inRegion('main');
  await Promise.all([a.startNode('n1'), b.startNode('m1')]);
  await eventually('mq-raft catalogue show | grep follows');
  inRegion('standby');
  const standbys = [
    [a, 'broker-a', 's1'],
    [a, 'broker-a', 's2'],
    [b, 'broker-b', 't1'],
  ] as const;
  for (const [group, name, id] of standbys) {
    const { raft } = await group.addNode(id);
    const ticket = await eventually(
      `mq-raft member add ${id} --addr ${raft} --as-standby --region standby --group ${name}`,
    );
    const [, token = ''] = /--token[\s=\\]+(\S+)/.exec(ticket) ?? [];
    await group.startNodeWith(id, ['--join', group.nodes[0]!.raft, '--token', token]);
  }
  writeFileSync(join(cwd, 'secret'), APP.secret);
  await shell(`mq-raft user add ${APP.user} --secret-file secret --timeout 30s`);
  for (const resource of ['--topic', '--group'])
    await shell(
      `mq-raft acl allow --user ${APP.user} ${resource} '${KEYED_NAMES}' --action pub,sub --timeout 30s`,
    );
  for (const topic of Object.values(KEYED_TOPICS))
    await shell(`mq-raft topic create ${topic} --fixed --queues 8 --timeout 30s`);
  await shell('mq-raft site set --standby-lag-max 10000 --yes --timeout 30s');
  return { a, b, nameServers, standbys, shell, inRegion };
}

/** Each consumer group has been given every message that was acknowledged after the first `count`. */
function hasAllAfter({ client }: KeyedClient, count: number): boolean {
  const ways = new Set(client.received.map(({ way }) => way));
  const given = new Set(client.received.map(({ way, messageId }) => `${way} ${messageId}`));
  const ids = [...client.sent.keys()].slice(count);
  return [...ways].every((way) => ids.every((id) => given.has(`${way} ${id}`)));
}

test(
  'clients go on after a failover that loses messages, and the old site stays out',
  { skip },
  () =>
    owning(async (owner) => {
      ok(typeof programs !== 'string');
      const { a, b, nameServers, standbys, shell, inRegion } = await openScene(owner);
      const clients = await startKeyedClients(owner, programs, {
        // As a DNS name would do after the old region is gone.
        grpc: ['s1', 's2'].map((id) => a.node(id).grpc),
        classic: nameServers.map(({ nameServer }) => nameServer),
      });
      match(
        await shell('mq-raft site fail-over --to standby --confirm fenced', 4),
        /still\s+answers/,
      );

      await Promise.all(standbys.map(([group, , id]) => group.kill(id)));
      // Consumers get to offsets that the standbys have never seen.
      await untilMoreConsumed(clients);
      await Promise.all([a.kill('n1'), b.kill('m1'), nameServers[0].kill('namesrv')]);
      await Promise.all(standbys.map(([group, , id]) => group.startNodeWith(id, [])));
      const sentCounts = clients.map(({ client }) => client.sent.size);

      const blocks = [...blocksRunBy(import.meta.url, PAGE)];
      const runNext = async () =>
        (await runBlock(shell, PAGE, blocks.shift()!)).replace(/\s+/g, ' ');
      const text = (await runNext()) + (await runNext());
      match(text, /broker-a: s1, s2 will vote.*At most 10000.*broker-b: t1 will vote.*dry run/);
      match(
        text,
        /broker-a: Incarnation \d serves.*broker-b: Incarnation \d serves.*site reconcile/,
      );
      match(text, /fail-over to standby, incarnation \d/);
      const { groups } = JSON.parse(await shell('mq-raft site fail-over --to standby -o json'));
      const keptCount = groups[0].kept.messageCount + groups[1].kept.messageCount;
      ok(keptCount < sentCounts[0]! + sentCounts[1]!, 'messages were lost');
      match(await shell('mq-raft audit list --find failOverFence'), /failOverFence/);

      await untilMoreConsumed(clients);
      for (const [at, each] of clients.entries()) {
        await each.client.stopSending();
        ok(each.client.sent.size > sentCounts[at]!);
        const hasAll = () => hasAllAfter(each, sentCounts[at]!);
        await each.client.until('every new message', hasAll, KEYED_CATCH_UP_MS);
      }

      match(await runNext(), /lacking.*sent again/);
      equal(blocks.length, 0);
      match(await shell('mq-raft site reconcile old/m1 --resend'), /is complete/);
      for (const each of clients) {
        await each.client.until(
          'every lost message',
          () => hasAllAfter(each, 0),
          KEYED_CATCH_UP_MS,
        );
      }

      // The first old node meets a survivor or the name server. The second can meet only the name server.
      inRegion('main');
      await b.kill('t1');
      for (const [group, id] of [
        [a, 'n1'],
        [b, 'm1'],
      ] as const) {
        await group.startNode(id).catch((error: Error) => match(error.message, /exited with 85/));
        equal(await group.exitOf(id), EXIT_CODE.superseded);
      }
      await Promise.all([a.kill('s1'), a.kill('s2'), nameServers[1].kill('namesrv')]);
      await rejects(a.startNode('n1'), /exited with 85/);
      const lines = await waitFor('its log', async () => {
        const found = a.logOf('n1').match(/failed over without.*site reconcile/g) ?? [];
        return found.length === 2 ? found : null;
      });
      deepEqual(
        lines.map((line) => line.includes('SUPERSEDED')),
        [false, true],
      );
    }, LONG_BODY_TIMEOUT_MS),
);
