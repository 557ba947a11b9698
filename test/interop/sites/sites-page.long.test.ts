/** The commands of the page about zones and regions. The part with two sites runs under access control. */
import { equal, match } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CLI_EXIT } from '../../../src/cli/invocation/exit-codes.ts';
import { localShell, pageTests, type Shell } from '../../docs/run-blocks.ts';
import { APP, CLUSTER_KEY, OPERATOR_HEADERS } from '../helpers/access-scene.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import type { Owner } from '../helpers/owner.ts';
import { openSender } from '../helpers/secured-sender.ts';
import { type TestCluster, waitFor } from '../helpers/test-cluster.ts';
import { startLocated } from './located-cluster.ts';

type RunNext = (shell: Shell) => Promise<string>;

pageTests(import.meta.url)('docs/operations/sites.md', null, async (owner, runNext) => {
  await inTwoCities(owner, runNext);
  await inTwoSites(owner, runNext);
});

async function inTwoCities(owner: Owner, runNext: RunNext): Promise<void> {
  const writing = localShell(owner, aWorkingDirectory(owner));
  await runNext(writing);
  match(await writing('cat payments/*/broker.yaml'), /^region: "west"\nzone: "west-1"$/m);

  const cluster = await startLocated(owner, ['east-1', 'east-1', 'east-2', 'east-2', 'west-1']);
  const variables = { MQ_RAFT_NAMESRV: cluster.nameServer };
  const shell = localShell(owner, aWorkingDirectory(owner), variables);
  await untilRecorded(shell);
  await shell('mq-raft transfer n1');
  match(await runNext(shell), /survives the loss of any one zone; losing region east/);
  await shell('mq-raft transfer n5');
  await waitFor('a leader in east-1', async () => /n[12]/.test(await cluster.leader()) || null);
  await cluster.close();
}

async function inTwoSites(owner: Owner, runNext: RunNext): Promise<void> {
  const directory = aWorkingDirectory(owner);
  const keyPath = join(directory, 'access.key');
  writeFileSync(keyPath, CLUSTER_KEY, { mode: 0o600 });
  const cluster = await startLocated(owner, ['east-1', 'east-1', 'west-1'], {
    brokerArgs: ['--access-mode', 'enforce', '--access-key-file', keyPath],
    httpHeaders: OPERATOR_HEADERS,
  });
  const variables = { MQ_RAFT_NAMESRV: cluster.nameServer, MQ_RAFT_CREDENTIALS: keyPath };
  const shell = localShell(owner, directory, variables);
  await untilRecorded(shell);
  await shell('mq-raft topic create payments --queues 1');
  await shell(
    `echo ${APP.secret} > secret; mq-raft user add ${APP.user} --super --secret-file secret`,
  );
  match(await runNext(shell), /losing region west loses nothing/);

  // The next leader cannot commit the first entry of its term.
  await shell('mq-raft transfer n3');
  await cluster.kill('n3');
  await untilGauge(cluster, 'mqraft_site_second_missing');
  match(await shell('mq-raft status', CLI_EXIT.unhealthy), /stopped +Broker group broker-a/);
  match(await shell('mq-raft check', CLI_EXIT.unhealthy), /FAILED +twoSites/);
  match(
    await shell('env -u MQ_RAFT_CREDENTIALS mq-raft site lift --yes || true'),
    /permission denied/,
  );
  match(
    await runNext(shell),
    /no voter\s+in\s+west\s+answers[\s\S]*lifted the rule of two regions/,
  );
  await untilGauge(cluster, 'mqraft_site_rule_lifted');
  match(await shell('mq-raft status'), /lifted +\S+ lifted the rule of two regions/);

  await cluster.startNode('n3');
  await cluster.converged();
  await runNext(shell);
  const { groups } = JSON.parse(await shell('mq-raft status -o json'));
  equal(groups[0].sites.policy.lifted, null);
  equal(groups[0].sites.policy.commitsInTwo, 'region');

  // This time the leader stays, and refuses what it cannot commit.
  await shell('mq-raft transfer n1');
  await cluster.kill('n3');
  await untilGauge(cluster, 'mqraft_site_second_missing');
  const options = { topic: 'payments', tls: null, credentials: APP };
  for (const port of ['grpc', 'remoting'] as const) {
    const sender = openSender(port, cluster.node('n2')[port], options);
    owner.after(async () => sender.close());
    match((await sender.send()) ?? '', /no voter in west answers.*mq-raft site lift/);
  }
}

function untilRecorded(shell: Shell): Promise<true> {
  return waitFor('the locations', async () => {
    const sites = JSON.parse(await shell('mq-raft site show -o json')).groups[0]?.sites;
    return sites?.members.every(({ zone }: { zone: unknown }) => zone !== null) || null;
  });
}

function untilGauge(cluster: TestCluster, name: string): Promise<true> {
  return waitFor(name, async () => {
    const all = await Promise.all(['n1', 'n2'].map((nodeId) => cluster.metrics(nodeId)));
    return all.some((metrics) => metrics?.get(name) === 1) || null;
  });
}
