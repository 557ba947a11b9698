/** A node or a command of this build that meets a running older cluster says how to upgrade it, and changes nothing. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { EXIT_CODE } from '../../src/base/errors.ts';
import { CLI_EXIT } from '../../src/cli/invocation/exit-codes.ts';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { LAST_RELEASE, RELEASES, type Release } from '../compat/releases.ts';
import { extent } from '../extent.ts';
import { aWorkingDirectory } from '../interop/helpers/dev-process.ts';
import { type Owner, owning } from '../interop/helpers/owner.ts';
import { TestCluster, waitFor } from '../interop/helpers/test-cluster.ts';
import { FeatureOperator } from './feature-operator.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const NODES = ['n1', 'n2', 'n3'];
const STOP_ALL = /stop all nodes/;
const NODE_BY_NODE = /features --finalize 6`, and then upgrade node by node/;

/** Three nodes of the release at this feature level, with one message. */
async function startOlder(owner: Owner, release: Release, level = release.level) {
  const { binFolder } = releasedProgram(release);
  const upgraded = new Set<string>();
  const cluster = await TestCluster.start({
    brokerArgs: ['--stop-grace-seconds', '0'],
    argsOf: () => (level < release.level ? ['--feature-level', String(level)] : []),
    binFolderOf: (name) => (upgraded.has(name) ? THIS_BUILD : binFolder),
  });
  owner.after(() => cluster.close());
  const cwd = aWorkingDirectory(owner);
  const old = new FeatureOperator(owner, cluster, cwd, binFolder);
  await old.awaitLevelOf({ ...release, level });
  await old.run('send', 'orders', 'before');
  return { cluster, cwd, upgraded, old, operator: new FeatureOperator(owner, cluster, cwd) };
}

type Older = Awaited<ReturnType<typeof startOlder>>;

async function commandsRefuse({ cluster, cwd, operator }: Older, way: RegExp, other: RegExp) {
  const restarts = ['--command', 'touch restarted-{node}'];
  const lastIndex = await cluster.converged();
  for (const words of [
    ['send', 'orders', 'refused', '--count', '2'],
    ['rolling-restart', ...restarts],
    ['machine', 'restart', '127.0.0.1', ...restarts],
    ...extent(
      [],
      [
        ['topic', 'list'],
        ['consume', 'orders', '--group', 'billing'],
        ['drain', 'n1'],
      ],
    ),
  ]) {
    const { code, stderr } = await operator.attempt(...words);
    equal(code, CLI_EXIT.refused, `${words}: ${stderr}`);
    match(stderr, way);
    doesNotMatch(stderr, other);
  }
  await operator.run('status');
  await operator.run('cluster', 'features');
  equal(await cluster.converged(), lastIndex);
  equal(
    NODES.some((nodeId) => existsSync(join(cwd, `restarted-${nodeId}`))),
    false,
  );
}

/** Afterwards the release runs on that directory again. */
async function nodeRefuses({ cluster, upgraded }: Older): Promise<void> {
  const leader = await cluster.leader();
  const nodeId = NODES.find((each) => each !== leader)!;
  await cluster.kill(nodeId, 'SIGTERM');
  upgraded.add(nodeId);
  // It may end before it is ready.
  await Promise.allSettled([cluster.startNode(nodeId)]);
  equal(await cluster.exitOf(nodeId), EXIT_CODE.programTooOld);
  const namesBoth = () => [STOP_ALL, NODE_BY_NODE].every((way) => way.test(cluster.logOf(nodeId)));
  await waitFor('both ways in its log', async () => namesBoth() || null);
  upgraded.delete(nodeId);
  await cluster.startNode(nodeId);
  await cluster.converged();
}

async function goesOn({ operator }: Older): Promise<void> {
  await operator.run('send', 'orders', 'after');
  const words = ['consume', 'orders', '--group', 'billing', '--until-empty'];
  const messages = await operator.lines<{ readonly body: string }>(...words);
  deepEqual(messages.map(({ body }) => body).sort(), ['after', 'before']);
}

const earlier = RELEASES.slice(0, -1);
for (const release of extent(earlier.slice(-1), earlier)) {
  const options = { skip: whyNoReleasedProgram(release) };
  test(`${release.version} is refused until all its nodes have stopped`, options, () =>
    owning(async (owner) => {
      const older = await startOlder(owner, release);
      const { cluster, upgraded, old, operator } = older;
      const features = await old.lines('cluster', 'features');
      await commandsRefuse(older, STOP_ALL, NODE_BY_NODE);
      await nodeRefuses(older);
      deepEqual(await old.lines('cluster', 'features'), features);

      await Promise.all(NODES.map((nodeId) => cluster.kill(nodeId, 'SIGTERM')));
      for (const nodeId of NODES) upgraded.add(nodeId);
      // A majority migrates, and the last node follows.
      await Promise.all(['n1', 'n2'].map((nodeId) => cluster.startNode(nodeId)));
      await goesOn(older);
      await cluster.startNode('n3');
      await cluster.converged();
      await operator.shows(LAST_RELEASE.level, FEATURE_LEVEL_MAX);
    }),
  );
}

const options = { skip: whyNoReleasedProgram(LAST_RELEASE) };
test(`${LAST_RELEASE.version} is refused until its feature level is raised`, options, () =>
  owning(async (owner) => {
    const older = await startOlder(owner, LAST_RELEASE, LAST_RELEASE.level - 1);
    await commandsRefuse(older, NODE_BY_NODE, STOP_ALL);
    await nodeRefuses(older);
    await older.operator.raise(LAST_RELEASE.level - 1, LAST_RELEASE.level);
    await goesOn(older);
  }),
);
