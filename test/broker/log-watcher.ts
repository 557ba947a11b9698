/**
 * Watches a log for entries that change nothing: each entry is applied again, alone, to a derived state of
 * its own, whose rows are compared before and after.
 */
import { LogIndex } from '../../src/base/units.ts';
import type { CommittedEntry } from '../../src/store/state/derived-state.ts';
import { decodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { END_KEY, FIRST_KEY, TABLE } from '../../src/store/state/kv/key-codec.ts';
import type { KvView } from '../../src/store/state/kv/kv-store.ts';
import { openDerivedState } from '../../src/store/state/open-derived-state.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import type { MemoryReplica } from './memory-replica.ts';

/** Rows that tell how far the database is, and say nothing to anybody outside. */
const BOOKKEEPING: ReadonlySet<string> = new Set([
  TABLE.meta,
  TABLE.purge,
  TABLE.trim,
  TABLE.windowMeta,
]);

export class LogWatcher {
  readonly entries: CommittedEntry[] = [];

  /** Of a replica that has applied nothing yet but the beginning of its leadership. */
  constructor(replica: MemoryReplica) {
    replica.onApplied((entry) => this.entries.push(entry));
  }

  get dataCount(): number {
    return this.entries.filter(({ type }) => type === 'data').length;
  }

  /** The commands of all entries that changed nothing, in words; empty when the rule holds. */
  async idleEntries(): Promise<readonly string[]> {
    const state = await openDerivedState({
      kv: new MemoryKvStore(),
      durableIndexMax: LogIndex(0),
      onEvent: () => {},
    });
    const idle: string[] = [];
    let before = '';
    for (const entry of this.entries) {
      state.apply(entry);
      const view = await state.takeView();
      const after = textOf(view);
      view.close();
      if (entry.type === 'data' && after === before) {
        idle.push(`${entry.index}: ${JSON.stringify(decodeCommandRecord(entry.payload))}`);
      }
      before = after;
    }
    await state.close();
    return idle;
  }
}

function textOf(view: KvView): string {
  const rows: string[] = [];
  for (const { key, value } of view.range(FIRST_KEY, END_KEY)) {
    if (BOOKKEEPING.has(key.charAt(0))) continue;
    rows.push(`${key} ${Buffer.from(value).toString('latin1')}`);
  }
  return rows.join('\n');
}
