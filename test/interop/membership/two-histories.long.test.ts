/** A group whose leader comes back from an earlier state of its directory, and two groups under one name. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { cpSync, renameSync, rmSync } from 'node:fs';
import { test } from 'node:test';
import { readWholeTopic } from '../helpers/audit.ts';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'payments';
const COUNT = 50;
const OPTIONS = { timeout: 170_000 };

async function aGroup(owner: Owner, options: Parameters<typeof TestCluster.start>[0] = {}) {
  const cluster = await TestCluster.start(options);
  owner.after(() => cluster.close());
  const cwd = aWorkingDirectory(owner);
  const run = async (...words: readonly string[]) => {
    const { code, stdout, stderr } = await mqRaft(owner, cwd, ...words);
    return { code, stdout, text: (stdout + stderr).replace(/\s+/g, ' ') };
  };
  const at = (nodeId: string, ...words: readonly string[]) =>
    run(...words, '--endpoints', cluster.node(nodeId).raft);
  const printed = (nodeId: string, pattern: RegExp, ...words: readonly string[]) =>
    waitFor(`${words.join(' ')} to print ${pattern}`, async () =>
      pattern.exec((await at(nodeId, ...words)).text),
    );
  return { cluster, run, at, printed };
}

/** The leader's directory is copied, a follower stops, messages are sent, and the copy starts with that follower. */
async function afterTheCopy(owner: Owner) {
  const group = await aGroup(owner);
  const { cluster, at } = group;
  const copied = await cluster.leader();
  const others = cluster.nodes.map(({ nodeId }) => nodeId).filter((each) => each !== copied);
  const [behind, holder] = others as [string, string];
  equal((await at(copied, 'topic', 'create', TOPIC)).code, 0);
  await cluster.converged();
  const { directory } = cluster.node(copied);
  process.kill(cluster.pidOf(copied), 'SIGSTOP');
  cpSync(directory, `${directory}-copy`, { recursive: true });
  process.kill(cluster.pidOf(copied), 'SIGCONT');
  await cluster.kill(behind);
  const sent = await at(copied, 'send', TOPIC, 'paid', '--count', String(COUNT));
  equal(sent.code, 0, sent.text);
  await Promise.all([cluster.kill(holder), cluster.kill(copied)]);
  rmSync(directory, { recursive: true });
  renameSync(`${directory}-copy`, directory);
  await Promise.all([cluster.startNode(copied), cluster.startNode(behind)]);
  const waiting = new RegExp(`is a copy.*until it has met ${holder}.* rm (\\S+)`);
  const [, mark] = await group.printed(copied, waiting, 'status');
  return { ...group, copied, behind, holder, mark: mark! };
}

test('a copied directory elects nobody until the node with the messages is back', OPTIONS, () =>
  owning(async (owner) => {
    const { cluster, copied, holder } = await afterTheCopy(owner);
    await cluster.startNode(holder);
    equal(await cluster.leader(), holder);
    await cluster.converged();
    equal((await readWholeTopic(cluster, TOPIC)).length, COUNT);
    await cluster.kill(holder);
    await cluster.leader();
    match(cluster.logOf(copied), /directory\.copied[\s\S]*directory\.trusted/);
  }),
);

test(
  'all directories of a stopped group move to new disks, and a renamed one is no copy',
  OPTIONS,
  () =>
    owning(async (owner) => {
      const { cluster } = await aGroup(owner);
      const ids = cluster.nodes.map(({ nodeId }) => nodeId);
      const moveAll = async (
        move: (from: string, to: string) => void,
        started: readonly string[],
      ) => {
        for (const nodeId of ids) await cluster.kill(nodeId, 'SIGTERM');
        for (const { directory } of cluster.nodes) move(directory, `${directory}-moved`);
        cluster.nodes = cluster.nodes.map((node) => ({
          ...node,
          directory: `${node.directory}-moved`,
        }));
        await Promise.all(started.map((nodeId) => cluster.startNode(nodeId)));
        await cluster.leader();
        await cluster.converged(started);
      };
      await moveAll((from, to) => cpSync(from, to, { recursive: true }), ids);
      await waitFor('all to be trusted', async () =>
        ids.every((nodeId) => cluster.logOf(nodeId).includes('directory.trusted')) ? true : null,
      );
      await moveAll(renameSync, ids.slice(1));
      for (const nodeId of ids) equal(cluster.logOf(nodeId).split('directory.copied').length, 2);
    }),
);

test(
  'of two groups founded under one name only the first is routed to, and check fails on both',
  OPTIONS,
  () =>
    owning(async (owner) => {
      const first = await aGroup(owner, { nodeCount: 1 });
      const { nameServer } = first.cluster;
      const second = await aGroup(owner, { nodeCount: 1, nameServer, nodePrefix: 'm' });
      await second.printed('m1', /founded under the same names/, 'check');
      equal((await second.at('m1', 'check')).code, 8);
      // A new topic makes the first group register at once.
      await first.at('n1', 'topic', 'create', TOPIC);
      await first.printed('n1', /refuses broker-a of test at node m1/, 'check');
      equal((await first.at('n1', 'check')).code, 8);
      const { text } = await first.run('status', '--namesrv', nameServer, '-o', 'json');
      const { groups } = JSON.parse(text) as { groups: { nodes: { id: string }[] }[] };
      deepEqual(
        groups.flatMap(({ nodes }) => nodes.map(({ id }) => id)),
        ['n1'],
      );
      ok(second.cluster.isRunning('m1'));
    }),
);

test(
  'after a rollback the node with the messages is kept, and the printed command stores them again',
  OPTIONS,
  () =>
    owning(async (owner) => {
      const { cluster, at, run, copied, holder, mark } = await afterTheCopy(owner);
      // A wrong confirmation makes the copy what a rolled-back disk is: nothing tells it from the original.
      rmSync(mark);
      await cluster.leader();
      equal((await at(copied, 'send', TOPIC, 'later')).code, 0);
      await cluster.startNode(holder);
      const alerts = (count: number) =>
        waitFor(`${count} stranded`, async () =>
          (await cluster.metrics(copied))?.get('mqraft_stranded_members') === count ? true : null,
        );
      await alerts(1);
      await cluster.kill(holder);
      const replace = ['member', 'replace', holder, 'n4', '--addr', '127.0.0.1:1', '--dry-run'];
      for (const words of [replace, ['member', 'remove', holder, '--force-below-3', '--yes']])
        match(
          (await at(copied, ...words)).text,
          /has committed entries that the broker group lacks/,
        );
      await cluster.startNode(holder);
      const [, command] = /^ +mq-raft (.*)$/m.exec((await at(copied, 'check')).stdout) ?? [];
      for (let round = 0; round < 2; round++) {
        const { code, text } = await run(...command!.split(' '));
        equal(code, 0, text);
        match(text, new RegExp(`lost: ${COUNT} messages.*The list is complete`));
      }
      await alerts(0);
      const replaced = await at(copied, ...replace);
      equal(replaced.code, 0, replaced.text);
      await cluster.kill(holder);
      cluster.dropNode(holder);
      equal((await readWholeTopic(cluster, TOPIC)).length, COUNT + 1);
    }),
);
