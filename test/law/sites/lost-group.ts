/**
 * All nodes of a broker group die for good, and an operator declares it lost while clients and other faults go on. Mostly
 * a disk is left, and `site reconcile` sends again what somebody still lacked.
 */
import { assert } from '../../../src/base/assert.ts';
import { LastState } from '../../../src/store/offline/reconcile/last-state.ts';
import { listLoss } from '../../../src/store/offline/reconcile/list-loss.ts';
import { lostBranchesOf } from '../../../src/store/offline/reconcile/lost-branches.ts';
import type { LostMessage } from '../../../src/store/offline/reconcile/lost-items.ts';
import { MemoryKvStore } from '../../memory/memory-kv-store.ts';
import { asFault, trouble } from '../features/faults.ts';
import type { Feature, Stage } from '../features/feature.ts';
import { SKEW_MS_MAX } from '../model/facts.ts';
import { IdealGroup } from '../world/ideal-group.ts';
import { patience } from '../world/patience.ts';
import { leaveBacklog, NOT_WITH_SITES, repeatChanges } from './disaster.ts';
import { known, type OldDisks, readDisks, reconcile } from './reconcile.ts';

const PAUSE_MS_MAX = 20_000;
const POLL_MS = 500;
/** The heir's copy of the catalogue is no further behind. */
const STALE_MS_MAX = 30_000;

export const GROUP_LOST = 'broker group lost';
export const GROUP_LOSS_MARKS = [
  GROUP_LOST,
  'catalogue lost',
  'disks lost',
  'state resent',
  'state consumed',
];

export function withLostGroup(features: readonly string[]): readonly string[] {
  return [...features.filter((name) => !NOT_WITH_SITES.includes(name)), GROUP_LOST];
}

export const LOST_GROUP: Feature = { name: GROUP_LOST, perMinute: 'once', act: play };

async function play(stage: Stage): Promise<boolean> {
  const { cluster, ledger, random, timeline } = stage;
  await stage.leadIn(5_000 + random.below(2 * PAUSE_MS_MAX));
  await leaveBacklog(stage);
  const brokers = cluster.pick();
  assert(brokers instanceof IdealGroup, 'a broker group is lost only on the ideal log');
  const goOn = patience(timeline);
  // Other faults end by starting a node or electing a leader.
  while (!brokers.isWhole || brokers.leader === null || brokers.lagging !== null) {
    goOn(`${brokers.options.name} has not recovered from its faults`);
    await timeline.sleep(POLL_MS);
  }
  const { name } = brokers.options;
  const [lostMs, hasDisk] = [ledger.nowMs(), random.chance(3, 4)];
  const hadCatalogue = name === cluster.home;
  trouble(stage, `${name} is lost ${hasDisk ? 'but for a disk' : 'with its disks'}`);
  const disks = [stopForGood(brokers)];
  cluster.dismiss(brokers);
  const span = { brokerGroups: [name], fromMs: lostMs - SKEW_MS_MAX, untilMs: lostMs };
  ledger.siteLosses.push(span);
  ledger.lostGroups.push({ name, lostMs });
  // What every consumer group had finished stays behind, as after a retirement.
  ledger.decisions.push({ kind: 'leftBehind', topic: null, ...span });
  const heir = await asFault(stage, () => declare(stage, name));
  if (hadCatalogue) {
    stage.saw('catalogue lost');
    cluster.home = heir;
  }
  const old = await readDisks(stage, { groupId: name, heir }, disks);
  const last = await LastState.of(
    lostBranchesOf(old.logs, old.history)[0]!,
    new MemoryKvStore(),
    old,
  );
  allowForLoss(stage, { name, lostMs, hasDisk }, await owedIn(old, last));
  if (hadCatalogue) await repeatChanges(stage, lostMs - STALE_MS_MAX);
  await stage.meanwhile(random.below(PAUSE_MS_MAX));
  if (hasDisk) {
    await reconcile(stage, old, { last });
    for (const item of await reconcile(stage, old, { last })) {
      if (item.kind !== 'message' || item.state !== 'resent') continue;
      ledger.violate('twice', `entry ${item.index} was sent again twice`, null, null);
    }
  } else stage.saw('disks lost');
  await last.close();
  return true;
}

/** @returns its disk. `site reconcile` counts the open entries on that, so the witness has to see them too. */
export function stopForGood(brokers: IdealGroup) {
  const disk = [...brokers.options.log.storedEntries()];
  brokers.stop('survive');
  return disk;
}

/** `cluster declare-lost`, which is refused while another broker group is silent. @returns the heir */
async function declare(stage: Stage, name: string): Promise<string> {
  const { cluster, ledger, operator, random, timeline } = stage;
  await stage.meanwhile(random.below(PAUSE_MS_MAX));
  const request = { kind: 'lossDeclare', brokerGroups: [name], actor: 'ann' } as const;
  const goOn = patience(timeline);
  for (let told = ''; ;) {
    const { heir, isDone, waits } = known(await operator.ask(request, random.pick(cluster.names)));
    if (isDone) {
      trouble(stage, `${name} is declared lost, and ${heir} is its heir`);
      return heir;
    }
    const what = `the declaration waits for ${waits.map(({ what }) => what).join('; ')}`;
    if (what !== told) ledger.tell(null, what);
    told = what;
    goOn(what);
    await timeline.sleep(POLL_MS);
  }
}

/** The messages that the list calls not consumed. The law still asks for the others, unless the ledger shows that they were. */
async function owedIn(old: OldDisks, last: LastState): Promise<readonly LostMessage[]> {
  const owed: LostMessage[] = [];
  for (const branch of lostBranchesOf(old.logs, old.history)) {
    await listLoss(branch, {
      ...old,
      last,
      scratch: new MemoryKvStore(),
      onItem: async (item) => {
        if (item.kind === 'message' && item.isConsumed !== true) owed.push(item);
      },
    });
  }
  return owed;
}

/** With a disk the messages stay owed, and come late. */
function allowForLoss(
  { ledger, witness }: Stage,
  { hasDisk, lostMs, name }: { name: string; lostMs: number; hasDisk: boolean },
  owed: readonly LostMessage[],
): void {
  const offsets = new Set(owed.map(({ found }) => found.message.physicalOffset));
  for (const { copy, send } of witness.lose(name, offsets, lostMs)) {
    for (const reader of ledger.readers.filter(({ group }) => !hasDisk && group === copy.group))
      ledger.accountOf(reader, send).lostBy = 'lostWithGroup';
    if (copy.role !== 'original') continue;
    if (!hasDisk) send.lostBy ??= 'lostWithGroup';
    send.isLate = true;
    const places = send.places.filter(({ brokerGroup }) => brokerGroup !== name);
    send.places.splice(0, Infinity, ...places);
  }
}
