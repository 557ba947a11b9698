/**
 * Derived state that can be replaced as a whole: whoever holds this sees the new one from then on. A
 * replica that installs a snapshot goes on with another database.
 */
import type { LogIndex, PhysicalOffset, QueueOffset, Term } from '../../base/units.ts';
import type {
  CommittedEntry,
  DerivedState,
  GroupConfig,
  InFlightMessages,
  LogStart,
  MessagePlace,
  QueueOfGroup,
  QueueProgress,
  QueueUnit,
  RecordResult,
  TopicConfig,
} from './derived-state.ts';
import type { KvView } from './kv/kv-store.ts';
import type { StateSnapshot } from './snapshot/state-snapshot.ts';
import type { AccessView } from './tables/access/access-table.ts';
import type { AdminView } from './tables/admin/admin-view.ts';
import type { Checkpoint } from './tables/checkpoints/checkpoint-table.ts';
import type { PullingView } from './tables/consumers/pulling-view.ts';
import type { Columns, RowForm } from './tables/define-table.ts';
import type { HoldsView } from './tables/holds/holds-view.ts';
import type { IndexTerms } from './tables/messages/index-terms.ts';
import type { QuotaView } from './tables/quotas/quota-table.ts';
import type { RowTableView } from './tables/row-table.ts';

export class SwitchableState implements DerivedState {
  #current: DerivedState;

  constructor(first: DerivedState) {
    this.#current = first;
  }

  /** @returns the one before, which is the caller's to close */
  switchTo(next: DerivedState): DerivedState {
    const before = this.#current;
    this.#current = next;
    return before;
  }

  get appliedIndex(): LogIndex {
    return this.#current.appliedIndex;
  }

  get appliedTerm(): Term {
    return this.#current.appliedTerm;
  }

  get logStart(): LogStart {
    return this.#current.logStart;
  }

  rows<Key extends Columns, Value extends Columns>(
    form: RowForm<Key, Value>,
  ): RowTableView<Key, Value> {
    return this.#current.rows(form);
  }

  get pulling(): PullingView {
    return this.#current.pulling;
  }

  get holds(): HoldsView {
    return this.#current.holds;
  }

  get featureLevel(): number {
    return this.#current.featureLevel;
  }

  get featureLevelMax(): number {
    return this.#current.featureLevelMax;
  }

  get admin(): AdminView {
    return this.#current.admin;
  }

  get quotas(): QuotaView {
    return this.#current.quotas;
  }

  get access(): AccessView {
    return this.#current.access;
  }

  get unflushedEntries(): number {
    return this.#current.unflushedEntries;
  }

  digest(): string {
    return this.#current.digest();
  }

  storeTimeFrom(offset: PhysicalOffset): number | null {
    return this.#current.storeTimeFrom(offset);
  }

  apply(entry: CommittedEntry): readonly RecordResult[] {
    return this.#current.apply(entry);
  }

  flush(): void {
    this.#current.flush();
  }

  flushed(): Promise<void> {
    return this.#current.flushed();
  }

  takeSnapshot(): Promise<StateSnapshot> {
    return this.#current.takeSnapshot();
  }

  takeView(): Promise<KvView> {
    return this.#current.takeView();
  }

  checkpoints(): readonly Checkpoint[] {
    return this.#current.checkpoints();
  }

  close(): Promise<void> {
    return this.#current.close();
  }

  topic(name: string): TopicConfig | null {
    return this.#current.topic(name);
  }

  topicNumber(topic: string): number {
    return this.#current.topicNumber(topic);
  }

  topics(): readonly TopicConfig[] {
    return this.#current.topics();
  }

  group(name: string): GroupConfig | null {
    return this.#current.group(name);
  }

  groups(): readonly GroupConfig[] {
    return this.#current.groups();
  }

  topicCount(): number {
    return this.#current.topicCount();
  }

  groupCount(): number {
    return this.#current.groupCount();
  }

  queueRange(topic: string, queueId: number) {
    return this.#current.queueRange(topic, queueId);
  }

  queueUnit(topic: string, queueId: number, at: QueueOffset): QueueUnit | null {
    return this.#current.queueUnit(topic, queueId, at);
  }

  orderedQueueCount(topic: string): number | null {
    return this.#current.orderedQueueCount(topic);
  }

  nextInOrder(
    topic: string,
    queueId: number,
    orderKey: number,
    from: QueueOffset,
  ): QueueOffset | null {
    return this.#current.nextInOrder(topic, queueId, orderKey, from);
  }

  findByKey(topic: string, key: string, countMax: number): readonly PhysicalOffset[] {
    return this.#current.findByKey(topic, key, countMax);
  }

  progress(group: string, topic: string, queueId: number): QueueProgress {
    return this.#current.progress(group, topic, queueId);
  }

  inFlightOf(group: string, topic: string, queueId: number): InFlightMessages {
    return this.#current.inFlightOf(group, topic, queueId);
  }

  queuesDue(atMs: number): readonly QueueOfGroup[] {
    return this.#current.queuesDue(atMs);
  }

  topicsOf(group: string): readonly string[] {
    return this.#current.topicsOf(group);
  }

  maybeKnownIds(topic: string, idHashes: readonly number[]): readonly number[] {
    return this.#current.maybeKnownIds(topic, idHashes);
  }

  placesOfId(
    topic: string,
    id: IndexTerms,
    countMax: number,
    afterOffset?: number,
  ): readonly MessagePlace[] {
    return this.#current.placesOfId(topic, id, countMax, afterOffset);
  }

  get dedupWindowStart(): number {
    return this.#current.dedupWindowStart;
  }
}
