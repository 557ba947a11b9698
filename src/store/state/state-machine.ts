/**
 * Derived state over a key-value store: applies entries to the tables, and commits them in batches
 * together with the applied index (H19).
 *
 * Invariants:
 * - Entries are applied in order, each exactly once; a commit never splits one.
 * - The rows at an index are the same bytes on every replica, whenever it flushed or restarted; but for
 *   dead rows, which are invisible and purged in the background. This includes a replica that began with a snapshot.
 */

import { assert } from '../../base/assert.ts';
import { viewOf } from '../../base/bytes.ts';
import { crc32 } from '../../base/crc32.ts';
import { FatalError } from '../../base/errors.ts';
import { advance, type LogIndex, type Term } from '../../base/units.ts';
import { isMessageAt, newerRecordAt, recordPlaceAt } from '../../protocol/log/records.ts';
import { MessageIndexReader } from '../../protocol/message/message-index-fields.ts';
import { incarnationOf } from '../../raft/incarnation.ts';
import { ApplyDigest } from './apply-digest.ts';
import { type ApplyRules, standardApplyRules } from './apply-rules.ts';
import type { DerivedState, RecordResult } from './derived-state.ts';
import { commitWithRoom, type RoomWait } from './disk-full-retry.ts';
import { noteTouch, touchOf } from './features/catalogue-journal.ts';
import { COMMANDS, type Command, type CommandResult } from './features/commands.ts';
import { PullingView } from './features/consumers/pulling-view.ts';
import type { CommandDeclaration } from './features/define-command.ts';
import { shownQueueOf } from './features/forks/forks.ts';
import { recordSeats } from './features/forks/seats.ts';
import { endIncarnation } from './features/forks/tables.ts';
import { HoldsView } from './features/holds/holds-view.ts';
import { applyMessage, digestMessage } from './features/messages/apply-message.ts';
import { TABLES } from './features/table-forms.ts';
import { TABLE } from './kv/key-codec.ts';
import type { KvStore, KvView } from './kv/kv-store.ts';
import { type ChangeListener, Overlay } from './kv/overlay.ts';
import { RowWriter } from './kv/row-codec.ts';
import {
  AUTO_FLUSH_CHANGES,
  BACKLOG_BATCH_QUEUES_MAX,
  BACKLOG_BATCH_SIZE_BYTES_MAX,
  DERIVED_FORMAT_VERSION,
  HOT_TAILS_MAX,
} from './limits.ts';
import { encodeMeta, type Meta } from './meta-row.ts';
import { type StateSnapshot, snapshotOf } from './snapshot/state-snapshot.ts';
import { StateReader } from './state-reader.ts';
import type { DedupWindowBounds } from './tables/messages/dedup-window.ts';
import { openTables, type Tables } from './tables/tables.ts';
import type { CommittedEntry, StateWatcher } from './tables/values.ts';

export interface StateMachineOptions {
  readonly store: KvStore;
  /** The meta row that the store had when it was opened. */
  readonly meta: Meta;
  readonly windowBounds: DedupWindowBounds;
  /** Runs once, when a commit fails; the next `flush` throws. */
  readonly onCommitFailed: (error: Error) => void;
  /** null: a commit that finds no room has failed. */
  readonly roomWait: RoomWait | null;
  /** For tests: production leaves it out. */
  readonly rules?: ApplyRules | undefined;
  /** Runs when a commit begins to wait for room. */
  readonly onCommitWaits: () => void;
}

interface AppliedRecords {
  readonly results: RecordResult[];
  /** The declaration of each command in the entry, in order. Messages have none. */
  readonly rules: CommandDeclaration<Command, CommandResult>[];
}

interface ViewWaiter {
  readonly resolve: (view: KvView) => void;
  readonly reject: (error: Error) => void;
}

export class StateMachine extends StateReader implements DerivedState {
  readonly #store: KvStore;
  readonly #overlay: Overlay;
  readonly #rows = new RowWriter();
  readonly #message = new MessageIndexReader();
  readonly tables: Tables;
  readonly holds: HoldsView;
  readonly pulling: PullingView;
  readonly #options: StateMachineOptions;
  readonly #digest: ApplyDigest;
  readonly #onChange: ChangeListener = (key, value) => this.#digest.addChange(key, value);
  readonly #shownQueue = (topic: string, queueId: number) =>
    shownQueueOf(this.tables, topic, queueId, incarnationOf(this.#appliedTerm));
  /** Callers that wait for a commit of what is applied. */
  #viewWaiters: ViewWaiter[] = [];
  readonly #watchers: StateWatcher[] = [];
  #appliedIndex: LogIndex;
  #appliedTerm: Term;
  /** Applied index of the last finished commit. */
  #flushedIndex: LogIndex;
  /** Owns the running commit; never rejects. */
  #commit: Promise<void> | null = null;
  #flushAgain = false;
  /** Whether the last entry was part of a backlog. */
  #isInBacklog = false;
  #commitFailure: Error | null = null;
  /** The process stops, because there is no room or no way to apply the next entry: no commit begins any more. */
  #hasGivenUp = false;
  #closing: Promise<void> | null = null;

  constructor(options: StateMachineOptions) {
    super();
    const { store, meta, windowBounds } = options;
    this.#options = options;
    this.#store = store;
    this.#overlay = new Overlay(store);
    this.#appliedIndex = meta.appliedIndex;
    this.#appliedTerm = meta.appliedTerm;
    this.#flushedIndex = meta.appliedIndex;
    const forms = options.rules?.tables ?? TABLES;
    this.#digest = new ApplyDigest(meta.digest.high, meta.digest.low, forms);
    this.tables = openTables(this.#overlay, this.#rows, meta, windowBounds, forms);
    // The tables have noted all that they loaded.
    this.tables.changes.length = 0;
    this.holds = new HoldsView(this.tables);
    this.pulling = new PullingView(this.tables);
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get appliedTerm(): Term {
    return this.#appliedTerm;
  }

  get featureLevelMax(): number {
    return (this.#options.rules?.commands ?? COMMANDS).levelMax;
  }

  digest(): string {
    return this.#digest.toString();
  }

  get unflushedEntries(): number {
    return this.#appliedIndex - this.#flushedIndex;
  }

  get isBatchFull(): boolean {
    const { groupAccounts, queues } = this.tables;
    const rowCount = this.#overlay.changeCount + groupAccounts.dirtyRowCount;
    if (!this.#isInBacklog) return rowCount + 2 * queues.dense.dirtyCount >= AUTO_FLUSH_CHANGES;
    return (
      rowCount >= AUTO_FLUSH_CHANGES ||
      queues.dense.dirtyCount >= BACKLOG_BATCH_QUEUES_MAX ||
      this.#overlay.changeSizeBytes >= BACKLOG_BATCH_SIZE_BYTES_MAX
    );
  }

  apply(entry: CommittedEntry, isBacklog = false): readonly RecordResult[] {
    assert(this.#closing === null, 'a closed state takes no entry');
    assert(entry.index === this.#appliedIndex + 1, 'entries are applied in order', () => ({
      index: entry.index,
      appliedIndex: this.#appliedIndex,
    }));
    assert(entry.term >= this.#appliedTerm, 'terms do not decrease');
    const messagesBefore = this.tables.messageList.next;
    const applied: AppliedRecords = { results: [], rules: [] };
    // The checksum comes first, because its sequential read brings the records into the processor's cache.
    const payloadCrc = crc32(entry.payload);
    const incarnation = incarnationOf(this.#appliedTerm);
    if (incarnationOf(entry.term) > incarnation) {
      const end = () => endIncarnation(this.tables, incarnation, entry);
      this.#overlay.listenDuring(this.#onChange, end);
    }
    if (entry.type === 'data') this.#applyWhole(entry, applied);
    else if (entry.type === 'config') {
      this.#overlay.listenDuring(this.#onChange, () => recordSeats(this.tables, entry.payload));
    }
    this.tables.purge.step();
    this.tables.trim.step(this.tables.messageList.next - messagesBefore);
    this.tables.hashes.trim();
    this.tables.onceKeys.trim();
    this.#digest.addEntry(entry, payloadCrc);
    let commandCount = 0;
    for (const result of applied.results) {
      if (result.kind === 'messageStored' || result.kind === 'messageHeld')
        digestMessage(this.#digest, result);
      else applied.rules[commandCount++]?.digest(this.#digest, result);
    }
    this.#appliedIndex = entry.index;
    this.#appliedTerm = entry.term;
    const changes = this.tables.changes.length > 0 ? this.tables.changes.splice(0) : null;
    if (changes !== null) for (const watcher of this.#watchers) watcher(changes);
    this.#isInBacklog = isBacklog;
    if (!isBacklog && this.#commit === null && this.isBatchFull) this.flush();
    return applied.results;
  }

  watch(watcher: StateWatcher): void {
    this.#watchers.push(watcher);
  }

  flush(): void {
    if (this.#commitFailure !== null) throw failureOf(this.#commitFailure);
    if (this.#commit !== null) {
      this.#flushAgain = true;
      return;
    }
    if (this.unflushedEntries === 0 || this.#hasGivenUp) return;
    this.#commit = this.#commitApplied();
  }

  async flushed(): Promise<void> {
    while (this.#commit !== null) await this.#commit;
  }

  async takeSnapshot(): Promise<StateSnapshot> {
    return snapshotOf(await this.takeView(), this.#options.rules?.tables);
  }

  async takeView(): Promise<KvView> {
    assert(this.#closing === null, 'a closed state is not looked at');
    assert(this.#appliedIndex > 0, 'a view is taken of something');
    if (this.#commitFailure !== null) throw failureOf(this.#commitFailure);
    if (this.#hasGivenUp) throw failureOf(new Error('The process is stopping'));
    if (this.unflushedEntries === 0) return this.#store.view();
    const taken = new Promise<KvView>((resolve, reject) => {
      this.#viewWaiters.push({ resolve, reject });
    });
    this.flush();
    return taken;
  }

  scrubStep(): boolean {
    if (this.#closing !== null || this.#commitFailure !== null || this.#hasGivenUp) return false;
    const step = this.#store.scrubStep?.() ?? 'finished';
    // Entries that are not flushed yet bring a commit by themselves.
    if (step === 'needsCommit' && this.unflushedEntries === 0)
      this.#commit ??= this.#commitApplied();
    return step === 'finished';
  }

  close(): Promise<void> {
    this.#closing ??= this.#flushAndClose();
    return this.#closing;
  }

  /** An entry is applied whole or not at all: no part of a failed entry may reach the database. */
  #applyWhole(entry: CommittedEntry, applied: AppliedRecords): void {
    try {
      this.#overlay.listenDuring(this.#onChange, () => this.#applyRecords(entry, applied));
    } catch (error) {
      // After a record of a newer program, or a bug, half of the entry is in memory and stays there.
      this.#hasGivenUp = true;
      throw error;
    }
  }

  #applyRecords({ index, payload, payloadOffset }: CommittedEntry, applied: AppliedRecords): void {
    const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
    const view = viewOf(payload);
    const { commandOf, commands = COMMANDS } = this.#options.rules ?? standardApplyRules;
    for (let at = 0; at < payload.length;) {
      const offset = advance(payloadOffset, at);
      if (isMessageAt(view, at)) {
        const message = this.#message.read(bytes, view, at);
        applied.results.push(applyMessage(this.tables, bytes, view, message, offset));
        at += message.sizeBytes;
        continue;
      }
      const { kind, sizeBytes } = recordPlaceAt(view, at);
      if (kind === 'newer') throw newerRecordAt(view, at);
      const command = commandOf(commands.decode(bytes, at, view));
      const rules = commands.rulesOf(command);
      const end = advance(offset, sizeBytes);
      const { levelMax } = commands;
      const place = {
        index,
        offset,
        end,
        digestBefore: this.#digest,
        levelMax,
        shownQueue: this.#shownQueue,
      };
      const result = rules.apply(this.tables, command, place);
      applied.results.push(result);
      applied.rules.push(rules);
      const touch = touchOf(this.tables, command);
      if (touch !== null) noteTouch(this.tables, touch, crc32(bytes.subarray(at, at + sizeBytes)));
      at += sizeBytes;
      for (let left = result.kind === 'idsChecked' ? result.refusedCount : 0; left > 0; left--) {
        assert(at < payload.length, 'a refused item is inside its entry');
        assert(!isMessageAt(view, at), 'only commands are refused');
        applied.results.push(result);
        applied.rules.push(rules);
        at += recordPlaceAt(view, at).sizeBytes;
      }
    }
    this.tables.holds.settle();
    this.tables.groupAccounts.settle(this.#digest);
  }

  async #commitApplied(): Promise<void> {
    const index = this.#appliedIndex;
    const viewWaiters = this.#takeViewWaiters();
    this.#flushAgain = false;
    this.tables.queues.dense.writeDirty(
      this.#isInBacklog ? BACKLOG_BATCH_QUEUES_MAX : HOT_TAILS_MAX,
    );
    this.tables.messageList.writeDirty();
    this.tables.window.writeDirty();
    this.tables.onceKeys.writeDirty();
    this.tables.trim.writeDirty();
    this.tables.groupAccounts.writeDirty();
    const meta = encodeMeta(this.#rows, {
      version: DERIVED_FORMAT_VERSION,
      appliedIndex: index,
      appliedTerm: this.#appliedTerm,
      nextTopicNumber: this.tables.topics.nextNumber,
      digest: this.#digest.words,
      logStart: this.tables.logStart,
    });
    this.#overlay.put(TABLE.meta, meta);
    try {
      const isCommitted = await commitWithRoom(this.#options, this.#overlay.freeze());
      if (!isCommitted) {
        this.#hasGivenUp = true;
        this.#commit = null;
        this.#failViews(viewWaiters, new Error('The disk is full, and the process is stopping'));
        return;
      }
    } catch (error) {
      // Whatever the database says, nothing after this point is committed; `flush` rethrows it.
      this.#commitFailure = error instanceof Error ? error : new Error(String(error));
      this.#commit = null;
      this.#failViews(viewWaiters, this.#commitFailure);
      this.#options.onCommitFailed(this.#commitFailure);
      return;
    }
    this.#overlay.thaw();
    this.#flushedIndex = index;
    this.#commit = null;
    // This commit also serves later waiters, if nothing was applied meanwhile.
    if (this.unflushedEntries === 0) viewWaiters.push(...this.#takeViewWaiters());
    // The views are taken before the next commit begins, so they show this index.
    for (const { resolve } of viewWaiters) resolve(this.#store.view());
    if (this.#flushAgain) this.flush();
  }

  #failViews(waiting: readonly ViewWaiter[], cause: Error): void {
    const failed = [...waiting, ...this.#takeViewWaiters()];
    for (const { reject } of failed) reject(failureOf(cause));
  }

  #takeViewWaiters(): ViewWaiter[] {
    const waiters = this.#viewWaiters;
    this.#viewWaiters = [];
    return waiters;
  }

  async #flushAndClose(): Promise<void> {
    await this.flushed();
    if (this.#commitFailure === null) this.flush();
    await this.flushed();
    await this.#store.close();
  }
}

function failureOf(cause: Error): FatalError {
  return new FatalError('diskFailed', 'The database of derived state cannot be written', { cause });
}
