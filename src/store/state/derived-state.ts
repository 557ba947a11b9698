/**
 * The contract of derived state: everything a client can observe, as a function of the committed
 * log. `apply` is deterministic: no clock, no chance, no local configuration; time travels in the
 * records. Delete the directory and it is rebuilt.
 *
 * Reads see every applied entry at once, also those that the database has not committed yet.
 */

import type { LogIndex, Term } from '../../base/units.ts';
import type { CommandResult } from './features/commands.ts';
import type { MessageResult } from './features/messages/apply-message.ts';
import type { KvView } from './kv/kv-store.ts';
import type { StateSnapshot } from './snapshot/state-snapshot.ts';
import type { StateReader } from './state-reader.ts';
import type { HandleOutcome } from './tables/consumers/formats.ts';
import type { InFlightMessages } from './tables/consumers/queue-order.ts';
import type { CommittedEntry, StateWatcher } from './tables/values.ts';

export type * from './tables/values.ts';
export type { InFlightMessages };

/** What applying one record did; one per record of the entry, in order. */
export type RecordResult = MessageResult | CommandResult;
export type { HandleOutcome };

export interface DerivedState extends StateReader {
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  /** Digest of all applied entries and their results: equal on two replicas at the same index (H19). */
  digest(): string;

  /**
   * Requires `entry.index === appliedIndex + 1`. Throws InvariantError if the log is impossible.
   * @param isBacklog more entries follow at once. No commit starts by itself then: the caller watches `isBatchFull`
   */
  apply(entry: CommittedEntry, isBacklog?: boolean): readonly RecordResult[];
  /** Whether the changes since the last flush have reached their bound. That of a backlog is higher. */
  readonly isBatchFull: boolean;
  /** The watcher runs at the end of each `apply` that has changes, and when the state is replaced. */
  watch(watcher: StateWatcher): void;
  /** Entries applied that no finished database transaction covers yet. */
  readonly unflushedEntries: number;
  /**
   * Starts to commit applied entries and the applied index in one database transaction, beside the
   * event loop. While one runs, the next starts when it ends. Throws FatalError after a failed one.
   */
  flush(): void;
  /**
   * Resolves when no commit runs, in success or not. A caller that replays many entries awaits it between
   * batches: applied entries that the database has not taken yet are kept in memory.
   */
  flushed(): Promise<void>;
  /**
   * A snapshot of everything applied so far, which can be exported while applying goes on. The caller
   * closes it before this state is closed.
   * @throws FatalError when the database cannot be written
   */
  takeSnapshot(): Promise<StateSnapshot>;
  /** Like `takeSnapshot`, but with all rows, for comparison. */
  takeView(): Promise<KvView>;
  /** Verifies a few rows, or gives them checksums. @returns whether a pass has ended @throws FatalError at damage */
  scrubStep(): boolean;
  /** Commits what is applied, then releases the database. Idempotent. */
  close(): Promise<void>;
  /** The highest feature level that this program supports. */
  readonly featureLevelMax: number;
}
