/** Features of level 5: once keys, suspects, the epochs of pull consumers, a lost broker group and its archive. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { EXIT_CODE } from '../../../src/base/errors.ts';
import { QUEUE_OFFSETS_PER_INCARNATION } from '../../../src/protocol/fork-offsets.ts';
import type { Owner } from '../../interop/helpers/owner.ts';
import { ackRaw, CODE_OK } from '../../interop/helpers/raw-calls.ts';
import {
  type Answers,
  ARCHIVE_KEY,
  type FrozenCluster,
  RESTORED_RAFT,
  SIGNED,
  VERIFY,
} from '../frozen-cluster.ts';
import { JOB_COUNT, Puller, Worker } from '../frozen-consumers.ts';
import type { Scene } from './scene.ts';

const QUESTIONS = [
  'account payments',
  'account ledger',
  'account ledger --losses',
  VERIFY,
  `archive export archive ledger ${ARCHIVE_KEY}`,
];
/** Broker groups read each other's counts about every 30 s. */
const COUNTS_TIMEOUT_MS = 90_000;

interface Receipt {
  readonly queueOffset: string;
}

interface Losses {
  readonly losses: readonly { readonly firstAt: string }[];
}

export const LOST_GROUP: Scene = {
  title: 'once keys, suspects, epochs and a lost broker group',
  fixtureName: 'level-5-cluster',
  since: 5,
  async make({ owner, cluster }) {
    await begin(cluster);
    await cluster.stop();

    await cluster.start('broker-a');
    await cluster.run(['cluster', 'declare-lost', 'broker-b', '--confirm', 'lose broker-b']);
    await cluster.run('send ledger later');
    await reset(owner, cluster);
    await cluster.run(`archive run archive ${SIGNED} --once`);
    const answers = await cluster.answersTo(QUESTIONS);
    await crash(owner);
    return answers;
  },
  async check(t, { owner, cluster }, answers) {
    await t.test('its keys are still taken', () => keysAreTaken(cluster));
    await t.test('its suspects are still suspects', () => suspectsAreSeparated(owner));
    await t.test('a member that has missed a reset is still fenced', () => epochsHold(owner));
    await t.test('the lost broker group stays lost', () => groupStaysLost(cluster));
    await t.test('its directory gives its messages back', () => isReconciled(cluster));
    await t.test('the archive goes on, and restores it', () => archiveGoesOn(cluster, answers));
  },
};

/** broker-b has stored three messages of `ledger`, and archived them. One was consumed. */
async function begin(cluster: FrozenCluster): Promise<void> {
  await cluster.start('broker-a', 'broker-b');
  await cluster.until('catalogue show', /"phase":"following"/);
  writeFileSync(join(cluster.home, 'archive.key'), 'the-first-key-of-the-golden-archive\n');
  await cluster.run(`cluster settings set archive ${join(cluster.home, 'archive')}`);
  const fill = async (topic: string, owner: string, lines: readonly string[]) => {
    await cluster.run(`topic create ${topic} --fixed --queues 1`);
    await cluster.run(`topic move ${topic} --to ${owner} --yes`);
    for (const line of lines) await cluster.run(line);
  };
  await Promise.all([
    fill('ledger', 'broker-b', [
      'send ledger consumed',
      'send ledger lost --count 2',
      'consume ledger --group billing --max 1',
    ]),
    fill('payments', 'broker-a', [
      'topic set payments --once 7d',
      'send payments first --once-key pay-1',
      'send payments second --once-key pay-2',
      'send payments first --once-key pay-1',
    ]),
    fill('jobs', 'broker-a', [`send jobs job --count ${JOB_COUNT}`]),
    fill('pulled', 'broker-a', ['send pulled row --count 8']),
  ]);
  await cluster.run(`archive run archive ${SIGNED} --once`);
  await cluster.until(
    'log dump a1 --live --records',
    /countsPut.*ledger.*billing/,
    COUNTS_TIMEOUT_MS,
  );
}

/** Both consumer groups were reset from 6 to 2, and `paused` has missed that. In `resumed`, another member went on to 3. */
async function reset(owner: Owner, cluster: FrozenCluster): Promise<void> {
  for (const group of ['idle', 'resumed']) {
    const paused = new Puller(owner, group, 'paused');
    equal(await paused.pull(0), 1);
    ok(await paused.save(6));
    await cluster.run(`group reset-offset ${group} --topic pulled --to 2`);
  }
  const awake = new Puller(owner, 'resumed', 'awake');
  equal(await awake.pull(2), 3);
  ok(await awake.save(3));
}

/** In both consumer groups, `second` holds all jobs. Those of `crashed` are suspects, because `first` ended with them. */
async function crash(owner: Owner): Promise<void> {
  const first = new Worker(owner, 'crashed', 'first');
  await first.take(JOB_COUNT, 10);
  await first.vanish();
  for (const group of ['crashed', 'healthy'])
    await new Worker(owner, group, 'second').take(JOB_COUNT, 50);
}

async function keysAreTaken(cluster: FrozenCluster): Promise<void> {
  const offsetOf = async (words: string) =>
    Number((await cluster.lines<Receipt>(`send payments ${words}`))[0]?.queueOffset);
  equal(await offsetOf('second --once-key pay-2'), 1);
  const { code, stderr } = await cluster.begin('send payments other --once-key pay-1').end();
  match(`exit ${code}: ${stderr}`, /^exit [1-9].*ONCE_CONFLICT/s);
  equal(await offsetOf('third --once-key pay-3'), 2);
}

/** The consumer that held all jobs crashes. Only in `crashed` is that their second crash, so they come in parts. */
async function suspectsAreSeparated(owner: Owner): Promise<void> {
  for (const group of ['healthy', 'crashed']) {
    await new Worker(owner, group, 'second').vanish();
    const third = new Worker(owner, group, 'third');
    const batchSizes: number[] = [];
    const offsets = new Set<unknown>();
    while (offsets.size < JOB_COUNT) {
      const messages = await third.take(1, 60);
      batchSizes.push(messages.length);
      for (const { systemProperties } of messages) {
        equal(systemProperties?.deliveryAttempt, 1);
        offsets.add(systemProperties.queueOffset);
        const acked = await ackRaw(
          third.client,
          'jobs',
          group,
          `${systemProperties.receiptHandle}`,
        );
        equal(acked.status?.code, CODE_OK);
      }
    }
    equal(batchSizes.length > 1, group === 'crashed', `${group} got batches of ${batchSizes}`);
  }
}

async function epochsHold(owner: Owner): Promise<void> {
  for (const [group, groupOffset] of [
    ['idle', 2],
    ['resumed', 3],
  ] as const) {
    const paused = new Puller(owner, group, 'paused');
    // The pull shows that this has no effect.
    await paused.save(7);
    equal(await paused.pull(6), groupOffset, group);
  }
  // It has entered the epoch, so it need not pull before it saves.
  ok(await new Puller(owner, 'resumed', 'awake').save(4));
}

async function groupStaysLost(cluster: FrozenCluster): Promise<void> {
  // This would wait for a broker group that is only down.
  await cluster.run('topic create refunds --fixed');
  const [receipt] = await cluster.lines<Receipt>('send ledger upgraded');
  equal(Number(receipt?.queueOffset), QUEUE_OFFSETS_PER_INCARNATION + 1);
  const { code, stderr } = await cluster.beginBroker('broker-b').end();
  equal(code, EXIT_CODE.superseded, stderr);
}

async function isReconciled(cluster: FrozenCluster): Promise<void> {
  match(await cluster.run('site reconcile b1 --resend'), /messages: 2 sent again, 1 consumed/);
  const bodies = await cluster.bodiesOf('consume ledger --group billing --max 4');
  deepEqual(bodies, ['later', 'upgraded', 'lost', 'lost']);
}

async function archiveGoesOn(cluster: FrozenCluster, answers: Answers): Promise<void> {
  await cluster.run(`cluster settings set archive ${join(cluster.home, 'archive')}`);
  await cluster.run(`archive run archive ${SIGNED} --once`);
  writeFileSync(join(cluster.home, 'report.json'), JSON.stringify(answers[VERIFY]?.[0]));
  await cluster.run(`${VERIFY} --since report.json --cluster`);
  const bodies = await cluster.bodiesOf(`archive export archive ledger ${ARCHIVE_KEY}`);
  deepEqual(bodies.toSorted(), ['consumed', 'later', 'lost', 'lost', 'lost', 'lost', 'upgraded']);
  const [report] = (answers['account ledger --losses'] ?? []) as readonly Losses[];
  const beforeLoss = new Date(Date.parse(`${report?.losses[0]?.firstAt}`) - 1_000).toISOString();
  await cluster.run(
    `restore archive ${ARCHIVE_KEY} --group broker-b --until ${beforeLoss} --cluster-id undo --to new --node m1=${RESTORED_RAFT}`,
  );
  match(
    await cluster.run('log dump new/m1 --records --topic ledger --bodies text'),
    /consumed.*lost.*lost/s,
  );
}
