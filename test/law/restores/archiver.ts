/** `mq-raft archive run` on a store that fails now and then, and the moments that `restore` takes from its archive. */
import { createPrivateKey } from 'node:crypto';
import { BrokerError } from '../../../src/broker/common/broker-api.ts';
import { NoNodesKnown } from '../../../src/client/node-directory.ts';
import { StoreError } from '../../../src/io/object-store.ts';
import { rowsOfValues } from '../../../src/protocol/cluster-settings.ts';
import { BackupNodeFailure } from '../../../src/protocol/nodes/backup.ts';
import { Archive } from '../../../src/store/archive/archive.ts';
import { FOLDER, streamOf, streamOfName } from '../../../src/store/archive/format/records.ts';
import { ArchiveRefusal } from '../../../src/store/archive/format/seal.ts';
import { ARCHIVE_LIMITS, ARCHIVE_POLL_MS } from '../../../src/store/archive/limits.ts';
import { agreedCuts } from '../../../src/store/archive/read/links.ts';
import { cutsAt, extentOf } from '../../../src/store/archive/read/moment.ts';
import { archiveSource } from '../../../src/store/archive/read/restore-source.ts';
import { Verification } from '../../../src/store/archive/read/verify.ts';
import { ArchiveWriter } from '../../../src/store/archive/write/archive-writer.ts';
import { Follower, type FollowerEvent } from '../../../src/store/archive/write/follower.ts';
import { MemoryObjectStore, type WriteFault } from '../../memory/memory-object-store.ts';
import type { Stage } from '../features/feature.ts';
import { SKEW_MS_MAX } from '../model/facts.ts';
import type { BrokerGroup } from '../world/broker-group.ts';
import { backupNodesOf, NEVER } from './backup-nodes.ts';
import type { Bugs } from './bugs.ts';
import type { Saved, SavedGroups } from './saved.ts';

/** Small blocks and frequent snapshots, so that a run has several of each. */
const LIMITS = { ...ARCHIVE_LIMITS, blockSizeBytes: 8_000, snapshotPeriodMs: 30_000 };
const REPORT_MS = 3_000;
const WRITE_FAULTS: readonly WriteFault[] = ['lose', 'truncate', 'refuse', 'storeAndFail'];
const WRITES_PER_FAULT = 25;
const ROUNDS_PER_KILL = 60;
/** Without faults. A node that has failed is asked last for a minute. */
const CATCH_UP_MS_MAX = 90_000;
const PKCS8_OF_ED25519 = '302e020100300506032b657004220420';
/** A fixed key and no encryption, since a run must not depend on chance. */
const KEYS = {
  signingKey: createPrivateKey({
    key: Buffer.from(PKCS8_OF_ED25519 + '07'.repeat(32), 'hex'),
    format: 'der',
    type: 'pkcs8',
  }),
  masterKey: null,
};

/** The archiver of one cluster. A broker group that is restored into that cluster goes on in the same archive. */
export class Archiver {
  readonly #stage: Stage;
  readonly #bugs: Bugs;
  readonly #clusterName: string;
  readonly #store = new MemoryObjectStore();
  /** The last entry of each broker group's present log that is archived. */
  readonly #archived = new WeakMap<BrokerGroup['options']['log'], number>();
  /** By stream: the manifests that the store has truncated since the last whole one. */
  readonly #torn = new Map<string, readonly string[]>();
  #processCount = 0;
  /** The time of the newest entries in any broker group. */
  #activeMs = 0;

  constructor(stage: Stage, bugs: Bugs) {
    this.#stage = stage;
    this.#bugs = bugs;
    this.#clusterName = stage.cluster.name;
  }

  async run(): Promise<void> {
    const { cluster, operator, random, spawn, timeline } = this.#stage;
    const writer = await ArchiveWriter.open(this.#store, this.#clusterName, KEYS);
    for (const row of rowsOfValues({ archive: this.#url }))
      await operator.ask({ kind: 'settingPut', ...row, isDryRun: false });
    this.#store.faultOf = (name) => {
      const isHit = !this.#stage.isCalm && random.chance(1, WRITES_PER_FAULT);
      const fault = isHit ? random.pick(WRITE_FAULTS) : null;
      if (name.startsWith(FOLDER.manifests)) this.#noteManifest(name, fault);
      return fault;
    };
    const followed = new Set<BrokerGroup>();
    for (; this.#isWanted; await timeline.sleep(ARCHIVE_POLL_MS)) {
      for (const group of cluster.groups.filter((each) => !followed.has(each))) {
        followed.add(group);
        spawn(() => this.#follow(writer, group));
      }
    }
  }

  /**
   * As `restore --until` chooses the cuts.
   *
   * @param only null: all broker groups
   * @param beforeEndMs so long before the last time that can be restored
   * @returns null: the command refuses
   */
  async moment(only: string | null, beforeEndMs: number): Promise<SavedGroups | null> {
    const { ledger, timeline } = this.#stage;
    try {
      const archive = await this.#read();
      const extent = await extentOf(archive);
      const atMs = (extent.groups.get(only ?? '') ?? extent).untilMs - beforeEndMs;
      const wanted = await cutsAt(archive, extent, atMs, only);
      const cuts = wanted.size > 1 ? await agreedCuts(archive, wanted, atMs) : wanted;
      const wholeUntilMs = atMs - timeline.wallMs() + ledger.nowMs() - SKEW_MS_MAX;
      const all = new Map<string, Saved>();
      for (const [name, right] of cuts) {
        const cut = this.#bugs.cut?.(right) ?? right;
        const asked = { archive, atMs, cut, cuts, signal: NEVER, onBytes: () => {} };
        all.set(name, { kind: 'archive', wholeUntilMs, ...(await archiveSource(asked)) });
      }
      return all;
    } catch (error) {
      if (!(error instanceof ArchiveRefusal)) throw error;
      ledger.tell(null, `the archive refuses a restore: ${error.message}`);
      return null;
    }
  }

  /** After the faults, the archive catches up with every broker group, and verifies. */
  async judge(): Promise<void> {
    const { cluster, ledger, timeline } = this.#stage;
    const untilMs = ledger.nowMs() + CATCH_UP_MS_MAX;
    for (const group of [...cluster.groups]) {
      const { log, name } = group.options;
      // The last entry may be the one that records how far the archive is.
      const index = log.state.appliedIndex - 1;
      while (cluster.groups.includes(group) && (this.#archived.get(log) ?? 0) < index) {
        if (ledger.nowMs() > untilMs)
          return ledger.violate(
            'unsaved',
            `the archive lacks entry ${index} of ${name}`,
            null,
            null,
          );
        await timeline.sleep(ARCHIVE_POLL_MS);
      }
    }
    const asked = { expected: [], hasKey: true, signal: NEVER, onBytes: () => {} };
    const { problems } = await Verification.of(await this.#read(), asked);
    for (const name of this.#lastingDamage()) {
      this.#stage.saw('a torn manifest at the end of a history');
      if (!problems.delete(`${name} was modified`))
        ledger.violate('unsaved', `archive verify misses ${name}`, null, null);
    }
    for (const problem of problems)
      ledger.violate('unsaved', `archive verify finds ${JSON.stringify(problem)}`, null, null);
  }

  #noteManifest(name: string, fault: WriteFault | null): void {
    const stream = streamOfName(name);
    if (fault === 'truncate') this.#torn.set(stream, [...(this.#torn.get(stream) ?? []), name]);
    if (fault === null || fault === 'storeAndFail') this.#torn.delete(stream);
  }

  /** Only the next manifest of its history can disown a torn one. If the history has ended, verification must report it. */
  #lastingDamage(): ReadonlySet<string> {
    const live = this.#stage.cluster.groups.map(({ clusterId, options }) =>
      streamOf({ clusterId, groupId: options.name }),
    );
    return new Set(
      [...this.#torn].flatMap(([stream, names]) => (live.includes(stream) ? [] : names)),
    );
  }

  get #url(): string {
    return `/archives/${this.#clusterName}`;
  }

  get #isWanted(): boolean {
    return this.#stage.cluster.name === this.#clusterName;
  }

  async #read(): Promise<Archive> {
    return (await Archive.open(this.#store, { publicKey: KEYS.signingKey, masterKey: null }))!;
  }

  async #follow(writer: ArchiveWriter, group: BrokerGroup): Promise<void> {
    const { cluster, random, timeline } = this.#stage;
    let follower = this.#followerOf(writer, group);
    while (this.#isWanted && cluster.groups.includes(group)) {
      try {
        await follower.round(this.#activeMs);
      } catch (error) {
        if (this.#isWanted && !isPassing(error)) throw error;
      }
      await timeline.sleep(ARCHIVE_POLL_MS);
      if (!this.#stage.isCalm && random.chance(1, ROUNDS_PER_KILL))
        follower = this.#followerOf(writer, group);
    }
  }

  #followerOf(writer: ArchiveWriter, group: BrokerGroup): Follower {
    const { cluster, timeline: clock } = this.#stage;
    const client = cluster.client({ brokerGroup: '', clock, isAlive: () => true }, REPORT_MS);
    return new Follower({
      writer,
      clock,
      url: this.#url,
      archiver: `archiver ${++this.#processCount}`,
      needsLease: true,
      ask: (request) => {
        // It has the name servers of its own cluster.
        if (!this.#isWanted) throw new StoreError('The archiver is stopped');
        return client.askGroup(group.options.name, request);
      },
      nodes: async () => (this.#isWanted ? backupNodesOf(group) : []),
      limits: LIMITS,
      signal: NEVER,
      onEvent: (event) => this.#onEvent(group, event),
    });
  }

  #onEvent({ clusterId, options }: BrokerGroup, event: FollowerEvent): void {
    const { ledger, saw } = this.#stage;
    saw(`archive ${event.kind}`);
    if (event.kind === 'gap' || event.kind === 'forked')
      ledger.violate('unsaved', `archiving ${options.name}: ${JSON.stringify(event)}`, null, null);
    if (event.kind !== 'written' || event.piece.clusterId !== clusterId) return;
    const { entries, to, untilMs } = event.piece;
    this.#archived.set(options.log, to.index);
    if (entries !== null) this.#activeMs = Math.max(this.#activeMs, untilMs);
  }
}

/** The archiver reports these, and tries again. */
function isPassing(error: unknown): boolean {
  if (error instanceof BrokerError) return error.code !== 'internal';
  if (error instanceof ArchiveRefusal) return error.message.includes('the clock of the leader');
  return [StoreError, BackupNodeFailure, NoNodesKnown].some((kind) => error instanceof kind);
}
