/**
 * A group of one in memory: the Replica port over the real derived state, with the test deciding when
 * proposals commit and who leads. Payloads are placed one after the other; nothing touches a disk.
 */

import { assert } from '../../src/base/assert.ts';
import { concatBytes } from '../../src/base/bytes.ts';
import { crc32 } from '../../src/base/crc32.ts';
import { advance, LogIndex, NodeId, PhysicalOffset, Term } from '../../src/base/units.ts';
import type { StoredPause } from '../../src/protocol/admin/pause.ts';
import { CHAIN_SEED, encodeEntry, headerCrcOf } from '../../src/protocol/log/entry-codec.ts';
import { levelOfRecords } from '../../src/protocol/log/records.ts';
import { patchPhysicalOffset } from '../../src/protocol/message/message-record.ts';
import { ENTRY_HEADER_SIZE_BYTES, entrySizeBytes, logOrigin } from '../../src/raft/entry.ts';
import { bootstrapMembership, type Membership } from '../../src/raft/membership.ts';
import type {
  ChangeOutcome,
  Leadership,
  NodeAddresses,
  ProposeOutcome,
  ReadOutcome,
  RecordsProposal,
  Replica,
  ReplicaStatus,
  TransferOutcome,
} from '../../src/replica/replica.ts';
import { type CommitLog, EntriesGone, type StoredEntry } from '../../src/store/log/commit-log.ts';
import { ORIGIN } from '../../src/store/log/segments/log-base.ts';
import type {
  CommittedEntry,
  DerivedState,
  RecordResult,
} from '../../src/store/state/derived-state.ts';
import type { Command } from '../../src/store/state/features/commands.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import type { KvStore } from '../../src/store/state/kv/kv-store.ts';
import { openDerivedState } from '../../src/store/state/open-derived-state.ts';
import { pauseOperation } from '../../src/store/state/tables/admin/admin-table.ts';
import type { AdminOperation } from '../../src/store/state/tables/admin/formats.ts';
import { DEDUP_WINDOW_BOUNDS } from '../../src/store/state/tables/messages/dedup-window.ts';
import { settled } from '../memory/manual-clock.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';

interface OpenProposal {
  readonly entry: CommittedEntry;
  readonly resolve: (outcome: ProposeOutcome) => void;
}

interface Payload extends Pick<CommittedEntry, 'term' | 'type'> {
  readonly index: LogIndex;
  readonly at: PhysicalOffset;
  readonly bytes: Uint8Array;
}

/** What its leader had applied when it placed the entry. */
const leaderCommits = new WeakMap<CommittedEntry, LogIndex>();

export class MemoryReplica implements Replica {
  readonly state: DerivedState;
  readonly log: CommitLog;
  readonly nodeId = NodeId('n1');
  groupId = 'g';
  clusterId = 'c';
  /** `auto`: proposals commit at the end of the turn. `held`: when the test says so. */
  commitMode: 'auto' | 'held' = 'auto';
  /** Others lead by now, and this node has not heard of it: nobody confirms its reads. */
  isDeposed = false;
  barrierCount = 0;
  /** What happens between the look into a queue and the read of the log. */
  beforeRead: (() => Promise<void>) | null = null;
  /** Answer of the next proposals instead of an append. */
  refusal: 'busy' | 'notLeader' | null = null;
  readonly addresses = new Map<NodeId, NodeAddresses>();
  /** null: this node is the only member. */
  membership: Membership | null = null;
  readonly connected = new Set<NodeId>();
  /** Of this node's present start, and of those of its peers. */
  bootId = 'boot-n1';
  readonly bootIds = new Map<NodeId, string>();
  readonly applied: CommittedEntry[] = [];
  /** By index: the results of the entries in which commands were refused. */
  readonly refusals = new Map<number, readonly RecordResult[]>();
  readonly #payloads: Payload[] = [];
  /** The first of `applied`, encoded when they are asked for. */
  readonly #stored: StoredEntry[] = [];
  #open: OpenProposal[] = [];
  #end = PhysicalOffset(4096);
  #nextIndex = LogIndex(1);
  #term = Term(0);
  #leadership: Leadership | null = null;
  #leader: NodeId | null = null;
  #applyScheduled = false;
  #isRemoved = false;
  readonly #onLeadership: ((leadership: Leadership | null) => void)[] = [];
  readonly #onRoleChange: ((status: ReplicaStatus) => void)[] = [];
  readonly #onApplied: ((entry: CommittedEntry, results: readonly RecordResult[]) => void)[] = [];

  static async open(
    windowBounds = DEDUP_WINDOW_BOUNDS,
    kv: KvStore = new MemoryKvStore(),
  ): Promise<MemoryReplica> {
    const state = await openDerivedState({
      windowBounds,
      kv,
      durableIndexMax: LogIndex(0),
      onEvent: () => {},
    });
    return new MemoryReplica(state);
  }

  private constructor(state: DerivedState) {
    this.state = state;
    this.log = this.#memoryLog();
  }

  /** Wins an election: what is open commits first, as a new leader's no-op would make it. */
  lead(term = Term(this.#term + 1)): void {
    this.#term = term;
    this.#leader = this.nodeId;
    this.#tellRole();
    this.#apply(this.#place(new Uint8Array(), 'noop'));
    this.#leadership = { term: this.#term };
    for (const listener of this.#onLeadership) listener(this.#leadership);
  }

  /** As the leader does when every member is able. */
  raiseLevel(level = this.state.featureLevelMax, atMs?: number): Promise<void> {
    return this.#administer({ kind: 'setFeatureLevel', level }, atMs);
  }

  /** Appends the commands as one entry, past all services. This is how a test writes what an earlier release did. */
  async commit(...commands: readonly Command[]): Promise<void> {
    const records = concatBytes(commands.map(encodeCommandRecord));
    const { kind } = await this.propose({ records, messageRecordAt: [] });
    assert(kind === 'applied', 'the level allows the commands');
  }

  /** As a restore does, or `resume`. */
  setPaused(pause: StoredPause, isPaused: boolean): Promise<void> {
    return this.#administer(pauseOperation(pause, isPaused));
  }

  /** Appends the audit line of a restore, after which offsets count as reused. */
  noteRestore(): Promise<void> {
    return this.#administer(pauseOperation('deletion', true), 1, 'restore');
  }

  async #administer(deed: AdminOperation, atMs = 1, action = 'raise'): Promise<void> {
    const words = { actor: 'n1', action, phase: 'done', planHash: '', details: '' };
    const records = encodeCommandRecord({
      kind: 'admin',
      line: { ...words, atMs, configIndex: LogIndex(0) },
      deed,
    });
    await this.propose({ records, messageRecordAt: [] });
  }

  /**
   * Open proposals end as unknown. `survive`: their entries commit all the same, later;
   * `vanish`: they were never on a majority.
   */
  loseLeadership(leader: NodeId | null, openEntries: 'survive' | 'vanish' = 'vanish'): void {
    const open = this.#open;
    this.#open = [];
    this.#leader = leader;
    if (leader !== null) this.#term = Term(this.#term + 1);
    this.#leadership = null;
    for (const listener of this.#onLeadership) listener(null);
    this.#tellRole();
    for (const { resolve } of open) resolve({ kind: 'unknown' });
    if (openEntries === 'survive') {
      for (const { entry } of open) this.#apply(entry);
    } else if (open[0] !== undefined) {
      this.#nextIndex = open[0].entry.index;
      this.#end = advance(open[0].entry.payloadOffset, -ENTRY_HEADER_SIZE_BYTES);
    }
  }

  /** Applies an entry that another replica has committed. */
  follow(entry: CommittedEntry): void {
    this.#nextIndex = advance(entry.index, 1);
    this.#end = advance(
      entry.payloadOffset,
      entrySizeBytes(entry.payload.length) - ENTRY_HEADER_SIZE_BYTES,
    );
    this.#apply(entry);
  }

  setLeader(leader: NodeId | null): void {
    this.#leader = leader;
    this.#term = Term(this.#term + 1);
    this.#tellRole();
  }

  /** It has heard that it is no member any more. */
  beRemoved(): void {
    this.#isRemoved = true;
    this.#tellRole();
  }

  /** The log as a disk would hold it in one segment, open proposals included. */
  storedEntries(): readonly StoredEntry[] {
    const all = this.#stored;
    for (const entry of this.applied.slice(all.length)) all.push(storedOf(entry, all.at(-1)));
    const open: StoredEntry[] = [];
    for (const { entry } of this.#open) open.push(storedOf(entry, open.at(-1) ?? all.at(-1)));
    return open.length === 0 ? all : [...all, ...open];
  }

  /** The log can then no longer be read as a segment. */
  leaveGap(sizeBytes: number): void {
    this.#end = advance(this.#end, sizeBytes);
  }

  get openCount(): number {
    return this.#open.length;
  }

  commitOpen(count = this.#open.length): void {
    const open = this.#open.splice(0, count);
    for (const { entry, resolve } of open) {
      const results = this.#apply(entry);
      resolve({ kind: 'applied', index: entry.index, term: entry.term, results });
    }
  }

  /** Starts each act while all that the earlier ones have proposed is uncommitted, and waits for them. */
  async overlap(...acts: readonly (() => Promise<unknown>)[]): Promise<void> {
    this.commitMode = 'held';
    const running: Promise<unknown>[] = [];
    for (const act of acts) {
      running.push(act());
      await settled();
    }
    this.commitMode = 'auto';
    this.commitOpen();
    await Promise.all(running);
  }

  propose(
    { records: lent, messageRecordAt }: RecordsProposal,
    onQueued?: () => void,
  ): Promise<ProposeOutcome> {
    if (this.#leadership === null) return Promise.resolve({ kind: 'rejected', why: 'notLeader' });
    if (this.refusal !== null) return Promise.resolve({ kind: 'rejected', why: this.refusal });
    const records = new Uint8Array(lent);
    if (levelOfRecords(records).level > this.state.featureLevel) {
      return Promise.resolve({ kind: 'rejected', why: 'levelTooLow' });
    }
    const entry = this.#place(records);
    for (const at of messageRecordAt) {
      patchPhysicalOffset(records, at, advance(entry.payloadOffset, at));
    }
    return new Promise((resolve) => {
      this.#open.push({ entry, resolve });
      onQueued?.();
      if (this.commitMode === 'held' || this.#applyScheduled) return;
      this.#applyScheduled = true;
      queueMicrotask(() => {
        this.#applyScheduled = false;
        if (this.commitMode === 'auto') this.commitOpen();
      });
    });
  }

  status(): ReplicaStatus {
    const last = LogIndex(this.#nextIndex - 1);
    return {
      nodeId: this.nodeId,
      clusterId: this.clusterId,
      groupId: this.groupId,
      storeUuid: 'u',
      bootId: this.bootId,
      role: this.#leader === this.nodeId ? 'leader' : 'follower',
      term: this.#term,
      leader: this.#leader,
      lastIndex: last,
      durableIndex: last,
      commitIndex: this.state.appliedIndex,
      appliedIndex: this.state.appliedIndex,
      membership: logOrigin(
        this.membership ?? bootstrapMembership([{ nodeId: this.nodeId, raftAddress: 'n1:1' }]),
      ).membership,
      isMembershipCommitted: true,
      isSecondSiteMissing: false,
      supersededBy: null,
      endOffset: this.#end,
      firstIndex: LogIndex(1),
      logStart: { index: LogIndex(1), offset: PhysicalOffset(0) },
      keptBytes: 0,
      install: null,
      transferTo: null,
      isDiskStalled: false,
      peers: [...this.addresses].map(([nodeId, addresses]) => ({
        nodeId,
        connected: this.connected.has(nodeId),
        isReachable: this.connected.has(nodeId),
        bootId: this.connected.has(nodeId) ? (this.bootIds.get(nodeId) ?? null) : null,
        addresses,
        matchIndex: null,
        lagBytes: null,
        isActive: this.#leadership === null ? null : this.connected.has(nodeId),
        isDiskStalled: false,
      })),
      refusedBy: [],
      isRemoved: this.#isRemoved,
    };
  }

  leadership(): Leadership | null {
    return this.#leadership;
  }

  /** The test chooses the level. */
  awaitsMigration = (): boolean => false;

  term(): Term {
    return this.status().term;
  }

  leader(): NodeId | null {
    return this.#leader;
  }

  addressesOf(nodeId: NodeId): NodeAddresses | null {
    return this.addresses.get(nodeId) ?? null;
  }

  readBarrier(): Promise<ReadOutcome> {
    const index = this.state.appliedIndex;
    this.barrierCount++;
    if (this.#leadership === null || this.isDeposed)
      return Promise.resolve({ kind: 'rejected', why: 'notLeader' });
    return Promise.resolve({ kind: 'ok', index });
  }

  transferLeadership(): Promise<TransferOutcome> {
    return Promise.resolve({ kind: 'refused', why: 'notVoter' });
  }

  changeMembership(): Promise<ChangeOutcome> {
    return Promise.resolve({ kind: 'refused', problems: [{ kind: 'noRoom' }] });
  }

  onLeadership(listener: (leadership: Leadership | null) => void): void {
    this.#onLeadership.push(listener);
  }

  onRoleChange(listener: (status: ReplicaStatus) => void): void {
    this.#onRoleChange.push(listener);
  }

  onApplied(listener: (entry: CommittedEntry, results: readonly RecordResult[]) => void): void {
    this.#onApplied.push(listener);
  }

  async close(): Promise<void> {
    await this.state.close();
  }

  #tellRole(): void {
    const status = this.status();
    for (const listener of this.#onRoleChange) listener(status);
  }

  #place(payload: Uint8Array, type: CommittedEntry['type'] = 'data'): CommittedEntry {
    const payloadOffset = advance(this.#end, ENTRY_HEADER_SIZE_BYTES);
    const index = this.#nextIndex;
    this.#end = advance(this.#end, entrySizeBytes(payload.length));
    this.#nextIndex = advance(index, 1);
    const entry = { index, term: this.#term, type, payloadOffset, payload };
    leaderCommits.set(entry, this.state.appliedIndex);
    return entry;
  }

  #apply(entry: CommittedEntry): readonly RecordResult[] {
    const { index, term, type, payloadOffset: at, payload: bytes } = entry;
    this.#payloads.push({ index, term, type, at, bytes });
    this.applied.push(entry);
    const results = this.state.apply(entry);
    if (results.some(isRefusal)) this.refusals.set(index, results);
    for (const listener of this.#onApplied) listener(entry, results);
    return results;
  }

  /** What the broker uses of a log; the rest belongs to the replica's own driver. */
  #memoryLog(): CommitLog {
    const log: Pick<
      CommitLog,
      'readEntryAt' | 'readEntries' | 'readHeaderCrc' | 'readRecord' | 'diskStats' | 'base'
    > & { readonly recovered: Partial<CommitLog['recovered']> } = {
      recovered: { bootCount: 1, hardState: { term: Term(1), votedFor: null } },
      base: ORIGIN,
      readEntryAt: async (offset) => {
        const found = this.#payloads.find(
          ({ at, bytes }) => at <= offset && offset < at + bytes.length,
        );
        return found === undefined ? null : entryOf(found);
      },
      readEntries: async (from) => {
        const found = this.storedEntries().find(({ desc }) => desc.index === from);
        assert(found !== undefined, 'the entry is in the log');
        return [found];
      },
      readHeaderCrc: async (index) => {
        const found = this.storedEntries().find(({ desc }) => desc.index === index);
        return found === undefined ? null : headerCrcOf(found.bytes);
      },
      readRecord: async (at, sizeBytes) => {
        await this.beforeRead?.();
        const { logStart } = this.state;
        if (at < logStart.offset) throw new EntriesGone(`The record at ${at}`, logStart.index);
        const found = this.#payloads.findLast(
          ({ at: start, bytes }) => start <= at && at + sizeBytes <= start + bytes.length,
        );
        assert(found !== undefined, 'the record lies in an applied entry');
        return found.bytes.subarray(at - found.at, at - found.at + sizeBytes);
      },
      diskStats: {
        syncCount: 0,
        writtenBytes: 0,
        oldestPendingMs: () => 0,
        withoutProgressMs: () => 0,
        waitsForRoom: () => false,
        syncMsAt: () => null,
        syncSecondsBuckets: () => [],
        syncSecondsSum: 0,
      },
    };
    const durable = (): CommitLog['durable'] => ({
      term: this.#term,
      last: { index: LogIndex(this.#nextIndex - 1), term: this.applied.at(-1)?.term ?? Term(0) },
    });
    return Object.defineProperty(log, 'durable', { get: durable }) as CommitLog;
  }
}

function entryOf({ index, term, type, at, bytes }: Payload): StoredEntry {
  const header = new Uint8Array(ENTRY_HEADER_SIZE_BYTES);
  const physicalOffset = advance(at, -header.length);
  const sizeBytes = entrySizeBytes(bytes.length);
  const place = { index, term, physicalOffset, sizeBytes };
  const desc = { ...place, type, payloadSizeBytes: bytes.length, payloadCrc: 0 };
  return { desc, bytes: Buffer.concat([header, bytes]) };
}

function storedOf(entry: CommittedEntry, before: StoredEntry | undefined): StoredEntry {
  const { index, term, type, payload, payloadOffset } = entry;
  const desc = {
    index,
    term,
    type,
    physicalOffset: advance(payloadOffset, -ENTRY_HEADER_SIZE_BYTES),
    sizeBytes: entrySizeBytes(payload.length),
    payloadSizeBytes: payload.length,
    payloadCrc: crc32(payload),
  };
  const leaderCommit = leaderCommits.get(entry) ?? LogIndex(0);
  const prevHeaderCrc = before === undefined ? CHAIN_SEED : headerCrcOf(before.bytes);
  return { desc, bytes: encodeEntry({ ...desc, leaderCommit, prevHeaderCrc }, payload) };
}

/** Whether the command has done nothing, because of an id or of what a topic keeps. */
export function isRefusal(result: RecordResult | undefined): boolean {
  if (result?.kind === 'logStartAdvanced') return !result.advanced;
  if (result?.kind === 'queueThinned') return !result.isThinned;
  if (result?.kind === 'topicPurged') return result.messageCount === 0;
  return result?.kind === 'idsChecked' && result.refusedCount > 0;
}
