/**
 * The main site dies while its standby lags, once or twice in a run. Afterwards an operator reconciles the old disks with
 * the production code, and sends the lost messages again, while clients and other faults go on.
 */
import { Term } from '../../../src/base/units.ts';
import { type JudgedItem, reconcileBranches } from '../../../src/cli/site/reconcile/run.ts';
import { firstTermOf, incarnationOf } from '../../../src/raft/incarnation.ts';
import type { StoredEntry } from '../../../src/store/log/commit-log.ts';
import { lostBranchesOf } from '../../../src/store/offline/reconcile/lost-branches.ts';
import { readOldLog } from '../../../src/store/offline/reconcile/old-log.ts';
import { SurvivingHistory } from '../../../src/store/offline/reconcile/surviving-history.ts';
import { MemoryReplica } from '../../broker/memory-replica.ts';
import { MemoryDisk } from '../../memory/memory-disk.ts';
import { MemoryKvStore } from '../../memory/memory-kv-store.ts';
import { writeOldDirectory } from '../../store/old-directory.ts';
import { asFault, trouble } from '../features/faults.ts';
import type { Feature, Stage } from '../features/feature.ts';
import { sendBurst } from '../features/sends.ts';
import { CLUSTER_NAME } from '../world/names.ts';
import { TOPICS } from '../world/world.ts';
import { allowForLoss, judgeList, type Loss, noteResent } from './loss.ts';

const LAGS_MS = [0, 300, 5_000, 15_000, 30_000];
const PAUSE_MS_MAX = 20_000;
/** The site dies at a moment when it has open entries, if one comes within this time. */
const AIM_MS = 2_000;

/** Changes the list, to plant a bug. */
export type Tamper = (items: readonly JudgedItem[]) => readonly JudgedItem[];

export const SITE_LOST = 'site lost';
/** The model cannot tell whether a deletion was lost, and so which topic or group of that name a message belongs to. */
const NOT_WITH_SITES = ['topic made anew', 'group made anew'];

export function withSites(features: readonly string[]): readonly string[] {
  return [...features.filter((name) => !NOT_WITH_SITES.includes(name)), SITE_LOST];
}

export const SITE_MARKS = [
  ...['site lost', 'second site lost', 'worse disk first', 'listed unknown'],
  ...['listed plain', 'listed delayed', 'listed half', 'listed acknowledgement', 'listed decision'],
  ...['state resent', 'state resentBefore', 'state present', 'state withdrawn', 'role sentBack'],
];

export function disaster(tamper: Tamper = (items) => items): Feature {
  return { name: SITE_LOST, perMinute: 'once', act: (stage) => play(stage, tamper) };
}

async function play(stage: Stage, tamper: Tamper): Promise<boolean> {
  const { random, timeline } = stage;
  const losses: Loss[] = [];
  const count = 1 + random.below(2);
  while (losses.length < count) {
    await timeline.sleep(5_000 + random.below(PAUSE_MS_MAX));
    const loss = await loseSite(stage);
    if (losses.push(loss) === 2) stage.saw('second site lost');
    await timeline.sleep(random.below(PAUSE_MS_MAX));
    // The disks of the first site may return after the second fail-over.
    if (losses.length < count && random.chance(1, 2)) continue;
    if (random.chance(1, 3)) {
      stage.saw('worse disk first');
      const { disk, keptCount } = loss;
      // It may lack the recall of a message that it has.
      for (const send of loss.recalled) send.recall = 'asked';
      await reconcile(stage, [
        disk.slice(0, keptCount + random.below(disk.length - keptCount + 1)),
      ]);
    }
    const disks = losses.map(({ disk }) => disk);
    judgeList(stage.ledger, losses, tamper(await reconcile(stage, disks)));
    const again = await reconcile(stage, disks);
    for (const item of again) {
      if (item.kind !== 'message' || item.state !== 'resent') continue;
      stage.ledger.violate('twice', `entry ${item.index} was sent again twice`, null, null);
    }
  }
  return true;
}

async function loseSite(stage: Stage): Promise<Loss> {
  const { cluster, groups, ledger, operator, random, timeline } = stage;
  const brokers = cluster.pick();
  const { log, copy } = brokers.options;
  const standby = { log: await MemoryReplica.open(), copy: copy && (await MemoryReplica.open()) };
  // A backlog that the standby has is consumed in entries that it lacks.
  const resting = random.pick(groups);
  const seats = resting.seats.filter(({ program }) => program !== null && random.chance(1, 2));
  for (const seat of seats) resting.stop(seat);
  await sendBurst(stage);
  if (!resting.isClosed) for (const seat of seats) resting.start(seat);
  const [fromMs, keptCount] = [ledger.nowMs(), log.applied.length];
  ledger.tell(null, `the standby hears nothing after entry ${keptCount}`);
  await timeline.sleep(random.pick(LAGS_MS));
  stage.spawn(() => sendBurst(stage));
  // Other faults end by starting a node or electing a leader.
  const isReady = () => brokers.isWhole && brokers.leader !== null && brokers.lagging === null;
  for (let ms = 0; !isReady() || (ms < AIM_MS && log.openCount === 0); ms++) {
    await timeline.sleep(isReady() ? 1 : 100);
  }
  const term = log.term();
  const disk = [...log.storedEntries()];
  trouble(stage, `the site is lost with ${log.applied.length} committed entries of ${disk.length}`);
  brokers.moveToStandby(standby, log.applied.slice(0, keptCount));
  const loss = allowForLoss(ledger, { fromMs, keptCount, disk, old: log, survivor: standby.log });
  await asFault(stage, async () => {
    await timeline.sleep(random.pick([50, 1_500, 6_000]));
    const leader = brokers.elect(Term(firstTermOf(incarnationOf(term) + 1) + 1));
    trouble(stage, `${leader.nodeId} leads at the standby`);
    ledger.electionsMs.push(ledger.nowMs());
    // Their creation may be lost.
    for (const topic of TOPICS) await operator.extendTopic(topic);
    for (const group of groups) await operator.createGroup(group);
  });
  return loss;
}

/** `site reconcile --resend --into-new-topics`, until nothing is refused. */
async function reconcile(
  stage: Stage,
  disks: readonly (readonly StoredEntry[])[],
): Promise<readonly JudgedItem[]> {
  const { cluster, ledger, operator, timeline } = stage;
  const [disk, { signal }] = [new MemoryDisk(), new AbortController()];
  const names = { clusterId: CLUSTER_NAME, groupId: cluster.pick().options.name, nodeId: 'old' };
  const history = new SurvivingHistory(known(await operator.ask({ kind: 'termHistory' })));
  const logs = [];
  for (const [at, entries] of disks.entries()) {
    await writeOldDirectory(disk, { ...names, directory: `/${at}`, entries });
    logs.push(await readOldLog({ disk, directory: `/${at}`, signal }, history));
  }
  for (;;) {
    const items: JudgedItem[] = [];
    await reconcileBranches(lostBranchesOf(logs, history), {
      disk,
      signal,
      scratch: new MemoryKvStore(),
      isResending: true,
      allowsNewTopics: true,
      mayLackRecalls: false,
      ask: async (request) => known(await operator.ask(request)).outcomes,
      onItem: async (item) => void items.push(item),
    });
    for (const item of items) {
      if (item.kind === 'unreadable') continue;
      stage.saw(`listed ${item.kind === 'message' ? item.found.form : item.kind}`);
      if (!item.isCommitted) stage.saw('listed unknown');
      if (item.kind !== 'message') continue;
      stage.saw(`state ${item.state}`);
      stage.saw(`role ${item.found.role}`);
      noteResent(ledger, item);
    }
    if (!items.some((item) => item.kind === 'message' && item.state === 'refused')) return items;
    await timeline.sleep(2_000);
  }
}

function known<Answer>(answer: Answer | null): Answer {
  if (answer === null) throw new Error('A request of site reconcile was refused');
  return answer;
}
