/**
 * Three replicas, two archivers and a store that loses, delays and truncates writes. Nodes and archivers are killed, the
 * log expires as far as the mark allows, and the archive is pruned.
 *
 * Law: the archive verifies, exports every message once, and gives at any cut the digest that the live state had there.
 */

import { deepEqual, equal, ok } from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { CorruptionError } from '../../src/base/errors.ts';
import { LogIndex, NodeId } from '../../src/base/units.ts';
import type { GroupContext } from '../../src/broker/group/core/context.ts';
import { ArchiveReconciler } from '../../src/broker/group/messaging/archive/archive-reconciler.ts';
import { firstUnarchivedOf } from '../../src/broker/group/messaging/archive/archived-end.ts';
import { StoreError } from '../../src/io/object-store.ts';
import { LEVEL_OF } from '../../src/protocol/level-of.ts';
import { BackupNodeFailure } from '../../src/protocol/nodes/backup.ts';
import type { ArchiveReportRequest, ArchiveStanding } from '../../src/protocol/requests/archive.ts';
import { Archive } from '../../src/store/archive/archive.ts';
import { TIME_SLACK_MS } from '../../src/store/archive/limits.ts';
import { cutAtIndex } from '../../src/store/archive/read/cut.ts';
import { messagesOf } from '../../src/store/archive/read/messages.ts';
import { cutsAt, extentOf } from '../../src/store/archive/read/moment.ts';
import { archiveSource } from '../../src/store/archive/read/restore-source.ts';
import { Verification } from '../../src/store/archive/read/verify.ts';
import { ArchiveWriter } from '../../src/store/archive/write/archive-writer.ts';
import { Follower } from '../../src/store/archive/write/follower.ts';
import { planPrune, prune } from '../../src/store/archive/write/prune.ts';
import { restoreBackup } from '../../src/store/offline/restore/restore.ts';
import { type Command, encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { MemoryDisk } from '../memory/memory-disk.ts';
import { MemoryObjectStore, type WriteFault } from '../memory/memory-object-store.ts';
import { Prng } from '../prng.ts';
import { liveDumpOf } from '../store/rows.ts';
import { BackedUpGroup, NEVER, planOf } from './backup-fixture.ts';
import { nextOffset, storedOf } from './group-views.ts';
import { messageProposal, type RunningNode } from './replica-group.ts';
import { RestoredGroup } from './restored-group.ts';

const URL = '/archive';
const LIMITS = {
  blockSizeBytes: 2_000,
  blockCountMax: 2,
  periodMs: 0,
  idlePeriodMs: 60_000,
  snapshotPeriodMs: 300,
};
const FAULTS: readonly WriteFault[] = ['lose', 'truncate', 'delay', 'refuse', 'storeAndFail'];
const KEYS = {
  signingKey: generateKeyPairSync('ed25519').privateKey,
  masterKey: new Uint8Array(32).fill(7),
};

/** `unchecked`: a write is not read back. `eagerRetention`: the log expires whatever the mark says. `lateCut`: a cut by time takes the whole piece. */
export type PlantedBug = 'unchecked' | 'eagerRetention' | 'lateCut';

class NoLeader extends Error {}

export class ArchiveSimulation {
  readonly seen = { faults: 0, branches: 0, expiries: 0, prunings: 0, snapshots: 0 };
  readonly #it: BackedUpGroup;
  readonly #random: Prng;
  readonly #bug: PlantedBug | null;
  readonly #store = new MemoryObjectStore();
  readonly #reconcilers = new WeakMap<RunningNode, ArchiveReconciler>();
  readonly #archivers: (Promise<Follower> | null)[] = [null, null];
  /** The store time of each message, by queue offset. */
  readonly #timesMs: number[] = [];
  #faultPercent = 0;
  #archiverCount = 0;
  #keptFromMs = 0;

  private constructor(it: BackedUpGroup, seed: number, bug: PlantedBug | null) {
    this.#it = it;
    this.#random = new Prng(seed, 'archive');
    this.#bug = bug;
    this.#store.faultOf = () => {
      if (!this.#random.chance(this.#faultPercent, 100)) return null;
      this.seen.faults++;
      return this.#random.pick(FAULTS);
    };
  }

  static async run(seed: number, stepCount: number, bug: PlantedBug | null = null) {
    const run = new ArchiveSimulation(await BackedUpGroup.started(seed), seed, bug);
    try {
      await run.#raiseLevel();
      await run.#send();
      await run.#archive([0]);
      run.#faultPercent = 20;
      for (let step = 0; step < stepCount; step++) await run.#step();
      run.#faultPercent = 0;
      run.#store.land();
      for (const _ of ['a failure', 'all']) await run.#archive([0]);
      await run.#judge();
    } finally {
      await run.#it.stop();
    }
    return run.seen;
  }

  async #raiseLevel(): Promise<void> {
    const { group } = this.#it;
    const { replica } = await group.leader();
    const line = {
      atMs: 0,
      actor: '',
      action: '',
      phase: '',
      planHash: '',
      configIndex: LogIndex(0),
      details: '',
    };
    const records = encodeCommandRecord({
      kind: 'admin',
      line,
      deed: { kind: 'setFeatureLevel', level: LEVEL_OF.archive },
    });
    await group.outcomeOf(replica.propose({ records, messageRecordAt: [] }));
    equal(replica.state.featureLevel, LEVEL_OF.archive);
  }

  async #step(): Promise<void> {
    const { group } = this.#it;
    const roll = this.#random.below(20);
    if (roll < 7) return this.#send();
    if (roll < 12) return this.#archive(this.#random.pick([[0], [0], [1], [0, 1]]));
    if (roll < 13) this.#archivers[this.#random.below(2)] = null;
    else if (roll < 14) this.#store.land();
    else if (roll < 15) await this.#it.putGroup(`g${this.#random.below(3)}`, 0);
    else if (roll < 18) await this.#expire();
    else if (roll < 19) {
      const victim = this.#random.pick(group.nodeIds);
      await group.kill(victim);
      await this.#it.start(victim);
    } else await this.#prune();
  }

  async #send(): Promise<void> {
    const { group } = this.#it;
    for (let count = 1 + this.#random.below(8); count > 0; count--) {
      await group.pass(20);
      const leader = await group.leader();
      const options = {
        bodySizeBytes: 1 + this.#random.below(3_000),
        storeTimestampMs: group.clock.wallMs(),
      };
      this.#timesMs.push(options.storeTimestampMs);
      storedOf(
        await group.outcomeOf(leader.replica.propose(messageProposal(nextOffset(leader), options))),
      );
    }
  }

  #contextOf(node: RunningNode): GroupContext {
    const { clock } = this.#it.group;
    const { replica } = node;
    const proposeCommand = async (_term: number, command: Command) => {
      const outcome = await replica.propose({
        records: encodeCommandRecord(command),
        messageRecordAt: [],
      });
      if (outcome.kind !== 'applied') throw new NoLeader();
    };
    const proposer = { requireTerm: () => replica.status().term, proposeCommand };
    const { groupId } = replica.status();
    const parts = {
      clock,
      groupId,
      proposer,
      replica,
      settings: { get: () => URL },
      state: replica.state,
      time: { nowMs: () => clock.wallMs() },
    };
    return parts as unknown as GroupContext;
  }

  async #ask(request: ArchiveReportRequest): Promise<ArchiveStanding> {
    const leader = this.#it.group.serving;
    if (leader === null) throw new NoLeader();
    const reconciler =
      this.#reconcilers.get(leader) ?? new ArchiveReconciler(this.#contextOf(leader));
    this.#reconcilers.set(leader, reconciler);
    return reconciler
      .handlers()
      .archiveReport.answer(request, { remainingMs: 1_000, signal: NEVER, isRetry: false });
  }

  async #open(): Promise<Follower> {
    const writer = await ArchiveWriter.open(this.#store, 'c', KEYS);
    const store = this.#store;
    if (this.#bug === 'unchecked') {
      const put = store.put.bind(store);
      const written = new Map<string, Uint8Array>();
      Object.assign(writer.archive, {
        store: {
          list: (folder: string) => store.list(folder),
          put: (name: string, bytes: Uint8Array) =>
            put(name, bytes).then(() => void written.set(name, bytes)),
          get: async (name: string) => written.get(name) ?? store.get(name),
        },
      });
    }
    return new Follower({
      writer,
      url: URL,
      archiver: `a${++this.#archiverCount}`,
      needsLease: false,
      ask: (request) => this.#ask(request),
      nodes: async () => this.#it.nodes(),
      limits: LIMITS,
      clock: this.#it.group.clock,
      signal: NEVER,
      onEvent: (event) => {
        ok(event.kind !== 'gap' && event.kind !== 'forked', `the archive has a ${event.kind}`);
        if (event.kind === 'written' && event.piece.snapshot !== null) this.seen.snapshots++;
      },
    });
  }

  /** At the same time, and while messages are sent. */
  async #archive(which: readonly number[]): Promise<void> {
    await this.#it.group.leader();
    const rounds = which.map(async (at) => {
      this.#archivers[at] ??= this.#open();
      await (await this.#archivers[at]).round(Number.POSITIVE_INFINITY);
    });
    const ended = Promise.allSettled(rounds);
    if (this.#faultPercent > 0 && this.#random.chance(1, 2)) await this.#send();
    for (const each of await this.#it.group.outcomeOf(ended)) {
      const isExpected = (error: unknown) =>
        [StoreError, NoLeader, BackupNodeFailure].some((kind) => error instanceof kind);
      if (each.status === 'rejected' && !isExpected(each.reason)) throw each.reason;
    }
  }

  async #expire(): Promise<void> {
    const leader = await this.#it.group.leader();
    const { replica } = leader;
    const limit =
      this.#bug === 'eagerRetention' ? Infinity : firstUnarchivedOf(this.#contextOf(leader));
    const start = replica
      .logExtent(false)
      .segments.findLast(({ firstIndex }) => firstIndex <= limit);
    if (start === undefined || start.firstIndex <= replica.state.logStart.index) return;
    const { firstIndex, physicalOffset } = start;
    const command = {
      kind: 'advanceLogStart',
      firstIndex,
      physicalOffset,
      reason: 'size',
      storeTimestampMs: 0,
      atMs: 0,
    } as const;
    await this.#it.group.outcomeOf(
      replica.propose({ records: encodeCommandRecord(command), messageRecordAt: [] }),
    );
    // A node keeps its files for a minute after it has offered a snapshot.
    await this.#it.group.pass(2_000);
    await this.#it.compacted();
    this.seen.expiries++;
  }

  async #read(): Promise<Archive> {
    return (await Archive.open(this.#store, {
      publicKey: KEYS.signingKey,
      masterKey: KEYS.masterKey,
    }))!;
  }

  async #prune(): Promise<void> {
    const writer = new ArchiveWriter(await this.#read(), KEYS.signingKey);
    const extent = await extentOf(writer.archive);
    const atMs = Math.min(extent.untilMs, this.#random.pick(this.#timesMs));
    const faultPercent = this.#faultPercent;
    this.#faultPercent = 0;
    try {
      const plan = await planPrune(writer.archive, extent, atMs + TIME_SLACK_MS);
      if (plan.streams.length === 0) return;
      await prune(writer, plan, NEVER);
      this.#keptFromMs = Math.max(this.#keptFromMs, atMs);
      this.seen.prunings++;
    } catch (error) {
      // The remains of a truncated write at the end stop it before it removes anything.
      if (!(error instanceof CorruptionError)) throw error;
    } finally {
      this.#faultPercent = faultPercent;
    }
  }

  async #judge(): Promise<void> {
    const archive = await this.#read();
    const found = await Verification.of(archive, {
      expected: [],
      hasKey: true,
      signal: NEVER,
      onBytes: () => {},
    });
    deepEqual([...found.problems], []);
    const extent = await extentOf(archive);
    const { last, runs } = found.streams[0]!;
    const manifestCount = [...this.#store.objects.keys()].filter((name) =>
      name.startsWith('manifests/'),
    ).length;
    if (manifestCount > last.sequence) this.seen.branches++;
    const fromMs = Math.max(this.#keptFromMs, runs[0]!.fromMs);
    ok(
      this.#keptFromMs === 0 || fromMs === this.#keptFromMs,
      'every moment that was kept is restorable',
    );
    const offsets: number[] = [];
    const range = { fromMs: this.#keptFromMs, toMs: Infinity, onGap: () => ok(false, 'a gap') };
    for await (const { message } of messagesOf(archive, extent, 't', range))
      offsets.push(message.queueOffset);
    deepEqual(
      offsets,
      this.#timesMs.flatMap((atMs, offset) => (atMs >= range.fromMs ? offset : [])),
    );
    for (const _ of ['first', 'second']) {
      const atMs = fromMs + this.#random.below(extent.untilMs - fromMs + 1);
      const [timed] = (await cutsAt(archive, extent, atMs, null)).values();
      const cut = this.#bug === 'lateCut' ? { ...timed!, position: timed!.piece.to } : timed!;
      equal(
        await this.#restore(archive, cut, atMs),
        this.#timesMs.filter((each) => each <= atMs).length,
      );
      const index = cut.position.index + this.#random.below(last.to.index - cut.position.index + 1);
      await this.#restore(archive, (await cutAtIndex(archive, last, index))!, atMs);
    }
  }

  /** @returns how many messages the restored queue has had */
  async #restore(
    archive: Archive,
    cut: Parameters<typeof archiveSource>[0]['cut'],
    atMs: number,
  ): Promise<number> {
    const { manifest, source } = await archiveSource({
      archive,
      cut,
      cuts: new Map(),
      atMs,
      signal: NEVER,
      onBytes: () => {},
    });
    const [disk, plan] = [new MemoryDisk(), planOf(manifest, ['m1'])];
    await restoreBackup({ disk, source, plan, signal: NEVER });
    const group = new RestoredGroup(disk, plan);
    const node = await group.start(NodeId('m1'));
    await group.until(
      'it leads, and has stored its state',
      () => group.serving !== null && node.replica.state.unflushedEntries === 0,
    );
    const { digest, rows } = await this.#it.rowsAfter(node, LogIndex(cut.position.index));
    equal(node.replica.state.digest(), digest);
    deepEqual(liveDumpOf(node.kv), rows);
    const { next } = node.replica.state.queueRange('t', 0);
    await group.close();
    return next;
  }
}
