/**
 * The main site of some or all broker groups dies while its standby lags, once or twice in a run. Afterwards an operator reconciles the old disks with
 * the production code, and sends the lost messages again, while clients and other faults go on.
 */

import { Term } from '../../../src/base/units.ts';
import type { AssessedItem } from '../../../src/cli/site/reconcile/run.ts';
import { firstTermOf, incarnationOf } from '../../../src/raft/incarnation.ts';
import type { Command } from '../../../src/store/state/features/commands.ts';
import { MemoryReplica } from '../../broker/memory-replica.ts';
import { ACCESS, GUESTS, MISSED_REVOCATION } from '../features/access.ts';
import { SETTLE_MS } from '../features/decisions.ts';
import { aimMsOf, asFault, trouble } from '../features/faults.ts';
import type { Feature, Stage } from '../features/feature.ts';
import { retire, SWEEP } from '../features/moves.ts';
import { resumeAgain } from '../features/pauses.ts';
import { sendBurst } from '../features/sends.ts';
import type { Decision } from '../model/facts.ts';
import { IdealGroup } from '../world/ideal-group.ts';
import { patience } from '../world/patience.ts';
import { allowForLoss, commandsIn, judgeLists, type Loss, type LostGroup } from './loss.ts';
import { known, readDisks, reconcile } from './reconcile.ts';

const LAGS_MS = [0, 300, 5_000, 15_000, 30_000];
const PAUSE_MS_MAX = 20_000;
const CATCH_UP_MS = 1_000;

/** Changes the list, to plant a bug. */
export type Tamper = (items: readonly AssessedItem[]) => readonly AssessedItem[];

export const SITE_LOST = 'site lost';
/** The site of one broker group is lost, and no other. */
export const LONE_LOSS = 'lone loss';
/** It begins after the last failover, before the loss is reconciled. */
export const RETIRED_AFTER = 'retirement after a failover';
/**
 * The model cannot tell whether a deletion was lost, and so which topic or group of that name a message belongs to. A
 * broker group that begins or ends while the standby lags has no standby to fail over to, so RETIRED_AFTER stands in.
 */
export const NOT_WITH_SITES = [
  'topic made anew',
  'group made anew',
  'unsubscribed',
  'group added',
  'retirement',
  // The record of a setting may be lost, and the nodes' own then apply.
  'unequal settings',
  SWEEP.name,
  // A failover can lose a user, or its removal.
  ACCESS.name,
  GUESTS.name,
  MISSED_REVOCATION.name,
];

/** A full run that loses a site has these after all, because its standbys catch up with each of their commands. */
const NEVER_LOST = {
  features: ['topic made anew', 'group made anew', ACCESS.name],
  commands: new Set<Command['kind']>(['topicDelete', 'groupDelete', 'userPut', 'accessRulePut']),
};

export function withSites(features: readonly string[]): readonly string[] {
  const kept = features.filter(
    (name) => !NOT_WITH_SITES.includes(name) || NEVER_LOST.features.includes(name),
  );
  return [...kept, ...(features.includes('retirement') ? [RETIRED_AFTER] : []), SITE_LOST];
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
  const { random } = stage;
  const losses: Loss[] = [];
  const lists = new Map<string, readonly AssessedItem[]>();
  const count = stage.isSmall ? random.pick([1, 2, 2, 2]) : 1 + random.below(2);
  let lag: Lag | null = null;
  while (losses.length < count) {
    await stage.leadIn(5_000 + random.below(PAUSE_MS_MAX));
    const loss = await loseSite(stage, lag ?? (await beginLag(stage)));
    if (losses.push(loss) === 2) stage.saw('second site lost');
    if (losses.length === count && stage.has(RETIRED_AFTER))
      stage.linger(async () => (await retire(stage, {})) === 'done' && stage.saw(RETIRED_AFTER));
    await stage.meanwhile(random.below(PAUSE_MS_MAX));
    // The disks of the first site may return after the second failover.
    if (losses.length < count && random.chance(1, stage.isSmall ? 4 : 2)) continue;
    // Then the second failover loses what this run sends again.
    if (losses.length < count && stage.isSmall && random.chance(5, 6)) lag = await beginLag(stage);
    const lost = losses.flatMap(({ groups }) => groups);
    for (const name of new Set(lost.map((each) => each.name))) {
      // A broker group that is reconciled and has lost nothing since may retire at any moment, so its list stands.
      const isSpared = !loss.groups.some((each) => each.name === name);
      if (isSpared && lists.has(name) && stage.has(RETIRED_AFTER)) continue;
      const own = lost.filter((each) => each.name === name);
      lists.set(name, tamper(await reconcileTwice(stage, name, own)));
    }
    judgeLists(stage.ledger, losses, lists);
  }
  return true;
}

/** @returns the list of the first run with the best disks */
async function reconcileTwice(stage: Stage, name: string, lost: readonly LostGroup[]) {
  const { ledger, operator, random } = stage;
  const group = { groupId: name };
  if (random.chance(1, 3)) {
    stage.saw('worse disk first');
    const { disk, keptCount } = lost.at(-1)!;
    const worse = disk.slice(0, keptCount + random.below(disk.length - keptCount + 1));
    await reconcile(stage, await readDisks(stage, group, [worse]), { mayLackRecalls: true });
  }
  const disks = lost.map(({ disk }) => disk);
  const items = await reconcile(stage, await readDisks(stage, group, disks));
  for (const item of await reconcile(stage, await readDisks(stage, group, disks))) {
    if (item.kind !== 'message' || item.state !== 'resent') continue;
    ledger.violate('twice', `entry ${item.index} was sent again twice`, null, null);
  }
  const incarnations = lost.map(({ old }) => incarnationOf(old.term()));
  if (stage.has(RETIRED_AFTER))
    await operator.ask({ kind: 'lostReconciled', incarnations, isAll: false }, name);
  return items;
}

export async function leaveBacklog(stage: Stage): Promise<void> {
  const { groups, isSmall, random } = stage;
  // It has steps for that.
  if (isSmall) return;
  const resting = random.pick(groups);
  const seats = resting.seats.filter(({ program }) => program !== null && random.chance(1, 2));
  for (const seat of seats) resting.stop(seat);
  await sendBurst(stage);
  if (!resting.isClosed) for (const seat of seats) resting.start(seat);
}

type Lag = Awaited<ReturnType<typeof beginLag>>;

/** From now on, the standbys of some broker groups hear nothing. */
async function beginLag(stage: Stage) {
  const { cluster, ledger, random } = stage;
  const first = cluster.pick();
  const ideal = cluster.groups.filter((each) => each instanceof IdealGroup);
  const doomed = ideal.filter(
    (each) => each === first || (!stage.has(LONE_LOSS) && random.chance(2, 3)),
  );
  const standbys = [];
  for (const { options } of doomed) {
    standbys.push({
      log: await MemoryReplica.open(),
      copy: options.copy && (await MemoryReplica.open()),
    });
  }
  // A backlog that the standby has is consumed in entries that it lacks.
  await leaveBacklog(stage);
  const fromMs = ledger.nowMs();
  const keptCounts = doomed.map(({ options }) => options.log.applied.length);
  const names = doomed.map(({ options }) => options.name);
  ledger.tell(null, `the standbys of ${names} hear nothing after entries ${keptCounts}`);
  return { doomed, first, fromMs, ideal, keptCounts, names, standbys };
}

/** Whether the standbys would lack a part of a deletion, of the creation that follows it, or of the set-up of access control. */
function lacksTooMuch({ groups, ledger }: Stage, { doomed, fromMs, keptCounts }: Lag): boolean {
  const isBarred = (command: Command) =>
    NEVER_LOST.commands.has(command.kind) ||
    (command.kind === 'admin' && command.deed.kind === 'require');
  const isRecent = (each: Decision) =>
    (each.kind === 'topicDeletion' && each.remade.atMs >= fromMs) ||
    (each.kind === 'groupDeletion' &&
      (each.untilMs >= fromMs ||
        groups.some(({ isClosed, name }) => isClosed && name === each.group)));
  return (
    ledger.decisions.some(isRecent) ||
    doomed.some(({ options }, at) =>
      commandsIn(options.log.applied.slice(keptCounts[at])).some(isBarred),
    )
  );
}

async function loseSite(stage: Stage, lag: Lag): Promise<Loss> {
  const { cluster, ledger, random, timeline } = stage;
  const { doomed, first, fromMs, ideal, keptCounts, names, standbys } = lag;
  await stage.meanwhile(random.pick(LAGS_MS));
  if (!stage.isSmall || random.chance(1, 3)) stage.spawn(() => sendBurst(stage));
  // Other faults end by starting a node or electing a leader.
  const isReady = () =>
    doomed.every((each) => each.isWhole && each.leader !== null && each.lagging === null);
  const goOn = patience(timeline);
  for (let ms = 0; !isReady() || (ms < aimMsOf(stage) && first.options.log.openCount === 0); ms++) {
    goOn(`${names} have not recovered from their faults`);
    await timeline.sleep(isReady() ? 1 : 100);
  }
  if (lacksTooMuch(stage, lag)) {
    await timeline.sleep(CATCH_UP_MS);
    return loseSite(stage, await beginLag(stage));
  }
  const terms = cluster.groups.map(({ options }) => options.log.term());
  const lost: LostGroup[] = [];
  for (const [at, brokers] of doomed.entries()) {
    const [{ log: old, name }, standby, keptCount] = [
      brokers.options,
      standbys[at]!,
      keptCounts[at]!,
    ];
    const disk = [...old.storedEntries()];
    trouble(
      stage,
      `${name} is lost with ${old.applied.length} committed entries of ${disk.length}`,
    );
    stage.witness.watch(name, standby.log, keptCount);
    brokers.moveToStandby(standby, old.applied.slice(0, keptCount));
    lost.push({ name, keptCount, disk, old, survivor: standby.log });
  }
  const spared = ideal.filter((each) => !doomed.includes(each));
  const loss = allowForLoss(ledger, {
    fromMs,
    groups: lost,
    spared: spared.map(({ options }) => options.log),
  });
  await asFault(stage, () => failOver(stage, doomed, Math.max(...terms.map(incarnationOf))));
  await repeatChanges(stage, fromMs);
  return loss;
}

/** As `site fail-over` does it. */
async function failOver(stage: Stage, doomed: readonly IdealGroup[], incarnationMax: number) {
  const { operator, random, timeline } = stage;
  const finish = {
    kind: 'failOverFinish',
    to: 'west',
    actor: 'ann',
    loss: { sentence: 'Some' },
  } as const;
  await Promise.all(
    doomed.map(async (brokers) => {
      await timeline.sleep(random.pick([50, 1_500, 6_000]));
      const leader = brokers.elect(Term(firstTermOf(incarnationMax + 1 + random.below(3)) + 1));
      trouble(stage, `${leader.nodeId} leads at the standby`);
      const { findings } = known(await operator.ask(finish, brokers.options.name));
      trouble(stage, `${brokers.options.name} has failed over. ${findings}`);
    }),
  );
}

/** The creation of a topic or consumer group may be lost, and so may the end of a topic's retention. */
export async function repeatChanges(stage: Stage, fromMs: number): Promise<void> {
  const { groups, operator } = stage;
  await asFault(stage, async () => {
    for (const topic of stage.topics) await operator.extendTopic(topic);
    for (const group of groups) await operator.createGroup(group);
  });
  await endLostExpiries(stage, fromMs);
  await resumeAgain(stage);
}

export async function endLostExpiries(stage: Stage, fromMs: number): Promise<void> {
  const { ledger, operator, timeline } = stage;
  for (const each of [...ledger.decisions]) {
    if (each.kind !== 'expiry' || each.topic === null || each.untilMs < fromMs) continue;
    const again = { ...each, untilMs: Infinity };
    ledger.decisions.push(again);
    const change = { topic: each.topic, mayCreate: false, messageTypes: [], maxRetentionMs: 0 };
    await operator.ask({ kind: 'topicChange', ...change });
    await timeline.sleep(SETTLE_MS);
    again.untilMs = ledger.nowMs();
  }
}
