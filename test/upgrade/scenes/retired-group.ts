/** Features of level 4: settings, the account of a retired broker group, a cluster file, a killed import and an encrypted archive. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { cpSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { FEATURE_LEVEL_MAX } from '../../../src/store/state/features/feature-levels.ts';
import { knownPart } from '../../compat/fixtures.ts';
import { LAST_RELEASE } from '../../compat/releases.ts';
import {
  ARCHIVE_KEY,
  essenceOf,
  type FrozenCluster,
  fill,
  RESTORED_RAFT,
  ROCKETMQ,
  SIGNED,
  VERIFY,
} from '../frozen-cluster.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from '../released-program.ts';
import type { Scene } from './scene.ts';

const QUESTIONS = [
  'cluster settings',
  'definitions export',
  'account payments',
  'account payments --losses',
  'account payments --day 2026-01-05',
  `account payments --day 2026-01-05 --archive archive ${ARCHIVE_KEY}`,
  VERIFY,
  'archive verify pruned --public-key signing.pub',
  `archive export archive payments ${ARCHIVE_KEY}`,
  `archive find archive A-1 ${ARCHIVE_KEY}`,
];
const PAYMENTS = ['consumed', 'skipped', 'skipped', 'waiting', 'upgraded'];

export const RETIRED_GROUP: Scene = {
  title: 'settings, a retired broker group, an import and an archive',
  fixtureName: 'cluster',
  since: 4,
  async make({ cluster }) {
    await begin(cluster);
    await retire(cluster);
    await cluster.stop();
    rmSync(join(cluster.home, 'b1'), { recursive: true });

    cluster.nowMs = Date.UTC(2026, 0, 6, 4);
    await cluster.start('broker-a');
    await beginImport(cluster);
    await closeDay(cluster);
    await cluster.run('cluster export cluster.yaml');
    return cluster.answersTo(QUESTIONS);
  },
  async check(t, { cluster }, answers) {
    await t.test('a recorded setting is in force', () => refusesLargeBody(cluster));
    await t.test('its cluster file has no drift', () => hasNoDrift(cluster));
    await t.test('the import copies the rest, and nothing twice', () => importGoesOn(cluster));
    await t.test('the archive is continued', () => archiveGoesOn(cluster, answers[VERIFY]));
    await t.test('the archive is restored', () => archiveIsRestored(cluster));
    const skip = whyNoReleasedProgram(LAST_RELEASE);
    await t.test('the last release opens it all', { skip }, () => goesBack(cluster));
    await t.test('the account goes on at the highest feature level', () => levelRises(cluster));
  },
};

async function begin(cluster: FrozenCluster): Promise<void> {
  await cluster.start('broker-a', 'broker-b');
  await cluster.until('catalogue show', /"phase":"following"/);
  writeFileSync(join(cluster.home, 'archive.key'), 'the-first-key-of-the-golden-archive\n');
  for (const setting of [
    'retention-hours 90d',
    'classic-repeats drop',
    'body-size-bytes-max 65536',
    'time-zone Asia/Shanghai',
    `archive ${join(cluster.home, 'archive')}`,
  ])
    await cluster.run(`cluster settings set ${setting}`);
  await cluster.run(`archive run archive ${SIGNED} --once`);
}

/** broker-b has stored three messages of `payments`: one was consumed, and two were skipped. */
async function retire(cluster: FrozenCluster): Promise<void> {
  const archiver = cluster.begin(`archive run archive ${SIGNED}`);
  for (const line of [
    'topic create payments --fixed --queues 1',
    'topic move payments --to broker-b --yes',
    'send payments consumed --key A-1 --tag paid',
    'send payments skipped --count 2',
    'consume payments --group billing --max 1',
    'group reset-offset billing --topic payments --to latest',
    'cluster retire broker-b --allow-duplicates --yes --wait 50s',
    'send payments waiting --key A-2',
    'group create audit',
    'group pause audit',
  ])
    await cluster.run(line);
  archiver.kill('SIGTERM');
  await archiver.end();
}

/** It is killed when it has copied four messages of each queue. */
async function beginImport(cluster: FrozenCluster): Promise<void> {
  const there = await cluster.startRocketMq();
  fill(there, 4);
  for (const queueId of [0, 1]) there.commit('legacy', 'billing', queueId, 1);
  there.members.set('billing', 1);
  const run = cluster.begin(`import ${ROCKETMQ} --from earliest -o json`);
  await cluster.until('message peek legacy --from earliest', /(?=.*legacy-0-3)(?=.*legacy-1-3)/s);
  run.kill('SIGKILL');
  await run.end();
}

/** The archive gets a second data key, and the day that has ended. A copy of it is pruned. */
async function closeDay(cluster: FrozenCluster): Promise<void> {
  const [key, newKey] = [join(cluster.home, 'archive.key'), join(cluster.home, 'new.key')];
  writeFileSync(newKey, 'the-second-key-of-the-golden-archive\n');
  await cluster.run(`archive rotate-key archive ${SIGNED} --new-key-file new.key`);
  renameSync(newKey, key);
  await cluster.run(`archive run archive ${SIGNED} --once`);
  cpSync(join(cluster.home, 'archive'), join(cluster.home, 'pruned'), { recursive: true });
  await cluster.run(`archive prune pruned ${SIGNED} --keep 1h --yes`);
}

async function refusesLargeBody(cluster: FrozenCluster): Promise<void> {
  const { code, stderr } = await cluster.begin('send payments large --size 65537').end();
  match(`exit ${code}: ${stderr}`, /^exit [1-9].*65536/s);
}

async function hasNoDrift(cluster: FrozenCluster): Promise<void> {
  const [plan] = await cluster.lines<{ readonly hasDrift: boolean }>(
    'cluster apply cluster.yaml --dry-run',
  );
  equal(plan?.hasDrift, false, JSON.stringify(plan));
}

/** The release has copied four messages of each queue. Since then, billing has consumed its second at RocketMQ, and has stopped. */
async function importGoesOn(cluster: FrozenCluster): Promise<void> {
  const there = await cluster.startRocketMq();
  const [consumed, rest] = [fill(there, 2), fill(there, 5)];
  for (const queueId of [0, 1]) there.commit('legacy', 'billing', queueId, 2);
  match(await cluster.run(`import ${ROCKETMQ} --from earliest --once`), /billing +may start here/);
  const stored = await cluster.bodiesOf('message peek legacy --from earliest --limit 99');
  deepEqual(stored.toSorted(), [...consumed, ...rest].sort());
  const delivered = await cluster.bodiesOf(`consume legacy --group billing --max ${rest.length}`);
  deepEqual(delivered.toSorted(), rest.toSorted());
  const [proof] = await cluster.lines<{ readonly verdict: string }>(`import ${ROCKETMQ} --verify`);
  equal(proof?.verdict, 'equal');
}

async function archiveGoesOn(
  cluster: FrozenCluster,
  [report]: readonly object[] = [],
): Promise<void> {
  await cluster.run(`cluster settings set archive ${join(cluster.home, 'archive')}`);
  await cluster.run('send payments upgraded');
  await cluster.run(`archive run archive ${SIGNED} --once`);
  writeFileSync(join(cluster.home, 'report.json'), JSON.stringify(report));
  await cluster.run(`${VERIFY} --since report.json --cluster`);
  deepEqual(await cluster.bodiesOf(`archive export archive payments ${ARCHIVE_KEY}`), PAYMENTS);
}

/** The entries of one message were archived by the release, and those of the other by this build. */
async function archiveIsRestored(cluster: FrozenCluster): Promise<void> {
  await cluster.run(
    `restore archive ${ARCHIVE_KEY} --group broker-a --cluster-id undo --to new --node m1=${RESTORED_RAFT}`,
  );
  match(
    await cluster.run('log dump new/m1 --records --topic payments --bodies text'),
    /waiting.*upgraded/s,
  );
}

async function goesBack(cluster: FrozenCluster): Promise<void> {
  const account = await cluster.lines('account payments');
  await restart(cluster, releasedProgram(LAST_RELEASE).binFolder);
  const said = essenceOf(await cluster.lines('account payments'));
  deepEqual(knownPart(essenceOf(account), said), said);
  await cluster.run(`archive run archive ${SIGNED} --once`);
  deepEqual(await cluster.bodiesOf(`archive export archive payments ${ARCHIVE_KEY}`), PAYMENTS);
  await restart(cluster, THIS_BUILD);
}

async function levelRises(cluster: FrozenCluster): Promise<void> {
  await cluster.run(`cluster features --finalize ${FEATURE_LEVEL_MAX} --yes`);
  deepEqual(await cluster.bodiesOf('consume payments --group billing --max 2'), PAYMENTS.slice(-2));
  const [account] = await cluster.lines<{ readonly groups: readonly object[] }>(
    'account payments --group billing',
  );
  const wanted = { stored: 5, acknowledged: 3, skipped: 2, waiting: 0, balanced: true };
  deepEqual(knownPart(account?.groups[0], wanted), wanted);
}

async function restart(cluster: FrozenCluster, binFolder: string): Promise<void> {
  await cluster.stop();
  cluster.binFolder = binFolder;
  await cluster.start('broker-a');
}
