/**
 * Backups and an archiver run beside everything else. Once or twice in a run, a broker group or the whole cluster is lost and
 * restored with the production code, and an operator resumes it. The clients live on.
 */
import { Term } from '../../../src/base/units.ts';
import type { CommittedEntry } from '../../../src/store/state/derived-state.ts';
import type { Command } from '../../../src/store/state/features/commands.ts';
import { MemoryReplica } from '../../broker/memory-replica.ts';
import { asFault, trouble } from '../features/faults.ts';
import type { Feature, Stage } from '../features/feature.ts';
import { SWEEP } from '../features/moves.ts';
import { isDisturbed } from '../features/replicas.ts';
import { sendBurst } from '../features/sends.ts';
import { ANSWER_MS_MAX } from '../model/facts.ts';
import { endLostExpiries } from '../sites/disaster.ts';
import { allowForLoss, commandsIn } from '../sites/loss.ts';
import type { BrokerGroup } from '../world/broker-group.ts';
import type { GroupLogs } from '../world/cluster.ts';
import { IdealGroup } from '../world/ideal-group.ts';
import { CLUSTER_NAME } from '../world/names.ts';
import { RealGroup } from '../world/real-group.ts';
import { Archiver } from './archiver.ts';
import { Backups } from './backups.ts';
import type { Bugs } from './bugs.ts';
import { type Directories, restoreDirectories } from './directories.ts';
import { judgeRestored, noteLost } from './loss.ts';
import { resume } from './resume.ts';
import type { Saved, SavedGroups } from './saved.ts';

export const RESTORED = 'restored';

/** The sweep would have a broker group down for most of the run. */
export function withRestores(features: readonly string[]): readonly string[] {
  return [...features.filter((name) => name !== SWEEP.name), RESTORED];
}

export const RESTORE_MARKS = [
  ...['restored from backup', 'restored from archive', 'restored twice'],
  ...['restored into its cluster', 'restored as a new cluster', 'restored paused'],
];

export function restores(bugs: Bugs = {}, only?: Saved['kind']): Feature {
  const act = (stage: Stage) => {
    if (!stage.isSmall) return new Drill(stage, bugs, only).play();
    return new Drill(stage, bugs, only ?? stage.random.pick(SOURCES)).playInSteps();
  };
  return { name: RESTORED, perMinute: 'once', act };
}

/** Before each restore, as a share of the time until the calm. */
const PAUSE_SHARE = { min: 0.1, max: 0.35 };
const RETRY_MS = 1_000;
/** In a small world, for other faults to end or the archive to catch up. */
const TRIES_MAX = 15;
/** A backup is older, so it more often has to undo what no restore may. */
const SOURCES: readonly Saved['kind'][] = ['backup', 'backup', 'backup', 'archive'];
const BEFORE_END_MS = [0, 0, 700, 3_000, 12_000];
const DOWN_MS = [50, 1_500, 6_000];
const UNRESUMED_MS = [0, 2_000, 12_000];

/**
 * No restore undoes one of these. The model could not tell which topic, consumer group or broker group of a name a message
 * belongs to, and a consumer group would stay paused.
 */
const NEVER_UNDONE: readonly Command['kind'][] = [
  ...(['topicDelete', 'topicLeave', 'groupDelete', 'groupLeave', 'groupPolicyPut'] as const),
  ...(['brokerGroupPut', 'retirementPut', 'groupPausePut'] as const),
];
/** These are undone only in a broker group that takes them from the catalogue again. */
const OF_CATALOGUE: readonly Command['kind'][] = [
  ...(['settingPut', 'userPut', 'userSecretPut', 'userSecretRotate', 'userDelete'] as const),
  ...(['accessRulePut', 'accessRuleTake'] as const),
];

interface Restored extends Directories {
  readonly group: BrokerGroup;
  readonly saved: Saved;
  readonly logs: GroupLogs;
}

class Drill {
  readonly #stage: Stage;
  readonly #bugs: Bugs;
  readonly #only: Saved['kind'] | undefined;
  readonly #backups: Backups;
  readonly #committedMs = new WeakMap<CommittedEntry, number>();
  #archiver: Archiver;
  #count = 0;
  /** Nothing older is restored. */
  #resumedMs = 0;

  constructor(stage: Stage, bugs: Bugs, only: Saved['kind'] | undefined) {
    this.#stage = stage;
    this.#bugs = bugs;
    this.#only = only;
    this.#backups = new Backups(stage, bugs);
    this.#archiver = new Archiver(stage, bugs);
  }

  async play(): Promise<boolean> {
    const { afterFaults, calmMs, cluster, ledger, random, saw, spawn, timeline } = this.#stage;
    for (const { log } of cluster.options.logs) this.#time(log);
    spawn(() => this.#backups.run());
    spawn(() => this.#archiver.run());
    afterFaults.push(() => this.#archiver.judge());
    for (let left = 1 + random.below(2); left > 0; left--) {
      const spreadMs = Math.round(calmMs * (PAUSE_SHARE.max - PAUSE_SHARE.min));
      await timeline.sleep(calmMs * PAUSE_SHARE.min + random.below(spreadMs));
      if (ledger.nowMs() < calmMs) await sendBurst(this.#stage);
      while (ledger.nowMs() < calmMs && !(await this.#restore())) await timeline.sleep(RETRY_MS);
    }
    if (this.#count > 1) saw('restored twice');
    return this.#count > 0;
  }

  /** One backup, the next steps, and the restore that undoes them. */
  async playInSteps(): Promise<boolean> {
    const stage = this.#stage;
    const { afterFaults, cluster, random, spawn, timeline } = stage;
    for (const { log } of cluster.options.logs) this.#time(log);
    if (this.#only === 'archive') {
      spawn(() => this.#archiver.run());
      afterFaults.push(() => this.#archiver.judge());
    }
    for (let left = random.pick([1, 1, 1, 2]); left > 0; left--) {
      await timeline.sleep(1);
      if (this.#only === 'backup') await this.#backups.takeAll();
      for (const group of this.#only === 'backup' && left === 1 ? cluster.groups : [])
        if (group instanceof IdealGroup) group.alignMessages();
      await stage.meanwhile(RETRY_MS);
      for (let count = 1; !(await this.#restore()) && count < TRIES_MAX; count++)
        await timeline.sleep(RETRY_MS);
    }
    return this.#count > 0;
  }

  #time(log: MemoryReplica): void {
    log.onApplied((entry) => this.#committedMs.set(entry, this.#stage.ledger.nowMs()));
  }

  /** @returns false: nothing has happened */
  async #restore(): Promise<boolean> {
    const { cluster, ledger, random, saw, spawn } = this.#stage;
    // A broker group that has retired or is starting has no backup.
    const isWhole = cluster.groups.length === cluster.everStarted.length;
    const isNew = isWhole && random.chance(1, this.#stage.isSmall ? 4 : 2);
    const doomed = isNew ? [...cluster.groups] : [cluster.pick()];
    const all = doomed.every(isCalm) ? await this.#choose(doomed, isNew) : null;
    if (all === null || !this.#mayUndo(doomed, all, isNew)) return false;
    const name = isNew ? `${CLUSTER_NAME}-${this.#count + 2}` : cluster.name;
    const suffix = isNew ? (doomed.length > 1 ? '.restored' : '') : `.r${this.#count + 1}`;
    const choices = { clusterId: name + suffix, pausesTimers: random.chance(1, 3) };
    const restored: Restored[] = [];
    for (const group of doomed) {
      const saved = all.get(group.options.name)!;
      const copy = group.options.copy && (await MemoryReplica.open());
      const logs = { log: await MemoryReplica.open(), copy };
      const directories = await restoreDirectories(this.#stage, group, saved, choices);
      restored.push({ group, saved, logs, ...directories });
    }
    this.#count++;
    saw(`restored from ${restored[0]!.saved.kind}`);
    saw(isNew ? 'restored as a new cluster' : 'restored into its cluster');
    if (restored.some(({ entries }) => entries[0]!.index > 1))
      saw('restored without its first entry');
    if (choices.pausesTimers) saw('restored paused');
    cluster.name = name;
    const [fromMs, lostMs] = [this.#replace(restored), ledger.nowMs()];
    await asFault(this.#stage, async () => {
      await Promise.all(restored.map((each) => this.#start(each)));
      if (!this.#stage.isSmall) spawn(() => sendBurst(this.#stage));
      await this.#stage.meanwhile(random.pick(UNRESUMED_MS));
      const isHome = ({ options }: BrokerGroup) => Number(options.name === cluster.home);
      for (const group of doomed.toSorted((a, b) => isHome(b) - isHome(a)))
        await resume(this.#stage, group);
    });
    this.#resumedMs = ledger.nowMs();
    if (isNew && (!this.#stage.isSmall || this.#only === 'archive')) {
      this.#archiver = new Archiver(this.#stage, this.#bugs);
      spawn(() => this.#archiver.run());
    }
    await endLostExpiries(this.#stage, fromMs);
    const noting = this.#noteLost(lostMs);
    // The next steps of a small world need not wait for that.
    if (this.#stage.isSmall) this.#stage.afterFaults.push(() => noting);
    else await noting;
    return true;
  }

  async #noteLost(lostMs: number): Promise<void> {
    const { ledger, timeline } = this.#stage;
    await timeline.sleep(lostMs + ANSWER_MS_MAX - ledger.nowMs());
    noteLost(ledger, lostMs);
  }

  async #choose(doomed: readonly BrokerGroup[], isNew: boolean): Promise<SavedGroups | null> {
    const { random } = this.#stage;
    if ((this.#only ?? random.pick(SOURCES)) === 'backup')
      return this.#backups.taken.at(random.pick([-1, -1, -2])) ?? null;
    const only = isNew ? null : doomed[0]!.options.name;
    return this.#archiver.moment(only, random.pick(BEFORE_END_MS));
  }

  #mayUndo(doomed: readonly BrokerGroup[], all: SavedGroups, isNew: boolean): boolean {
    const { decisions } = this.#stage.ledger;
    const { home } = this.#stage.cluster;
    return doomed.every(({ clusterId, options: { log, name } }) => {
      const saved = all.get(name);
      if (saved?.manifest.identity.clusterId !== clusterId) return false;
      const { manifest, wholeUntilMs } = saved;
      const isRemade = decisions.some(
        (each) => each.kind === 'topicDeletion' && each.remade.atMs >= wholeUntilMs,
      );
      const kinds = [...NEVER_UNDONE, ...(isNew || name === home ? OF_CATALOGUE : [])];
      const isBarred = (command: Command) =>
        kinds.includes(command.kind) ||
        (command.kind === 'admin' && command.deed.kind === 'require');
      const lost = commandsIn(log.applied.slice(manifest.last.index));
      return wholeUntilMs > this.#resumedMs && !isRemade && !lost.some(isBarred);
    });
  }

  /** The former nodes are lost, and the ledger learns what has gone with them. @returns when the first lost entry committed */
  #replace(restored: readonly Restored[]): number {
    const { cluster, ledger, witness } = this.#stage;
    const committedMs = (entry: CommittedEntry | undefined) =>
      entry === undefined ? ledger.nowMs() : (this.#committedMs.get(entry) ?? 0);
    const losses = restored.map(({ disks, entries, group, logs, plan, saved }) => {
      const [{ log: old, name }, keptCount] = [group.options, saved.manifest.last.index];
      const what = `${keptCount} of its ${old.applied.length} entries`;
      trouble(
        this.#stage,
        `${name} is lost, and the ${saved.kind} gives ${plan.clusterId} ${what}`,
      );
      judgeRestored(ledger, { name, saved, committedMs, old: old.applied, restored: entries });
      witness.watch(name, logs.log, keptCount);
      this.#time(logs.log);
      cluster.nameServer.drop({ cluster: group.clusterId, group: name });
      group.clusterId = plan.clusterId;
      const planted = entries.map((entry) =>
        entry.index > keptCount ? (this.#bugs.appended?.(entry) ?? entry) : entry,
      );
      // Those who judge the run need the entries before the base too.
      const whole = [...old.applied.slice(0, entries[0]!.index - 1), ...planted];
      if (group instanceof IdealGroup) group.moveToStandby(logs, whole);
      if (group instanceof RealGroup) group.moveToRestored(logs.log, whole, plan.membership, disks);
      witness.noteRestored(name, logs.log);
      const lost = { name, keptCount, old, disk: [], survivor: logs.log };
      return { fromMs: committedMs(old.applied[keptCount]), groups: [lost] };
    });
    const logs = cluster.everStarted.map(({ options }) => options.log);
    for (const loss of losses) {
      const spared = logs.filter((log) => log !== loss.groups[0]!.survivor);
      allowForLoss(ledger, { ...loss, spared });
    }
    return Math.min(...losses.map(({ fromMs }) => fromMs));
  }

  async #start({ group, plan }: Restored): Promise<void> {
    const { random, timeline } = this.#stage;
    await timeline.sleep(random.pick(DOWN_MS));
    if (group instanceof IdealGroup)
      group.options.onElection(group.elect(Term(plan.term + 1)).nodeId);
    if (group instanceof RealGroup) group.replicas.startAll();
    await group.recovered();
  }
}

/** Other faults end by starting a node or electing a leader. */
function isCalm(group: BrokerGroup): boolean {
  return group.isWhole && group.leader !== null && group.lagging === null && !isDisturbed(group);
}
