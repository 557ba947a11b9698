/**
 * Derived state that can be replaced as a whole: every holder sees the new one from then on. A
 * replica that installs a snapshot goes on with another database.
 */
import type { LogIndex, Term } from '../../base/units.ts';
import type { DerivedState, RecordResult } from './derived-state.ts';
import type { PullingView } from './features/consumers/pulling-view.ts';
import type { HoldsView } from './features/holds/holds-view.ts';
import type { KvView } from './kv/kv-store.ts';
import type { StateSnapshot } from './snapshot/state-snapshot.ts';
import { StateReader } from './state-reader.ts';
import type { Tables } from './tables/tables.ts';
import type { CommittedEntry, StateWatcher } from './tables/values.ts';

export class SwitchableState extends StateReader implements DerivedState {
  readonly #watchers: StateWatcher[] = [];
  #current: DerivedState;

  constructor(first: DerivedState) {
    super();
    this.#current = first;
  }

  /** @returns the previous state, which the caller must close */
  switchTo(next: DerivedState): DerivedState {
    const before = this.#current;
    this.#current = next;
    for (const watcher of this.#watchers) next.watch(watcher);
    for (const watcher of this.#watchers) watcher(null);
    return before;
  }

  watch(watcher: StateWatcher): void {
    this.#watchers.push(watcher);
    this.#current.watch(watcher);
  }

  get tables(): Tables {
    return this.#current.tables;
  }

  get appliedIndex(): LogIndex {
    return this.#current.appliedIndex;
  }

  get appliedTerm(): Term {
    return this.#current.appliedTerm;
  }

  get pulling(): PullingView {
    return this.#current.pulling;
  }

  get holds(): HoldsView {
    return this.#current.holds;
  }

  override get featureLevel(): number {
    return this.#current.featureLevel;
  }

  get featureLevelMax(): number {
    return this.#current.featureLevelMax;
  }

  get unflushedEntries(): number {
    return this.#current.unflushedEntries;
  }

  digest(): string {
    return this.#current.digest();
  }

  apply(entry: CommittedEntry, isBacklog = false): readonly RecordResult[] {
    return this.#current.apply(entry, isBacklog);
  }

  get isBatchFull(): boolean {
    return this.#current.isBatchFull;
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

  scrubStep(): boolean {
    return this.#current.scrubStep();
  }

  close(): Promise<void> {
    return this.#current.close();
  }
}
