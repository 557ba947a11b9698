/**
 * Serves entries to a replica under repair: from an open log, or from the good parts of a log that is under repair
 * itself. So replicas heal each other without a leader, as long as every entry is good on one of them.
 */
import { assert } from '../../../base/assert.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { LogIndex, Term } from '../../../base/units.ts';
import type { EntryId } from '../../../raft/entry.ts';
import {
  type CommitLog,
  EntriesGone,
  type StoredEntry,
  type StoreIdentity,
} from '../commit-log.ts';
import { REPAIR_READ_ENTRIES_MAX } from '../limits.ts';
import { tipOfBase } from '../segments/log-base.ts';

export interface RepairRange {
  readonly from: LogIndex;
  readonly to: LogIndex;
  /** Which end the answer must contain. */
  readonly anchor: 'first' | 'last';
  readonly sizeBytesMax: number;
}

export interface RepairAnswer {
  /** Contiguous, with the anchor, within the range; empty: the anchor is not here. */
  readonly entries: readonly StoredEntry[];
  /** The last entry known as committed; index 0 if none is. The `entries` up to it are committed. */
  readonly committed: EntryId;
  /** The first retained entry. Earlier ones were committed and have been compacted. */
  readonly firstIndex: LogIndex;
}

export interface RepairSource {
  readonly identity: StoreIdentity;
  read(range: RepairRange): Promise<RepairAnswer>;
}

export const NOTHING_COMMITTED: EntryId = { index: LogIndex(0), term: Term(0) };

type Readable = Pick<CommitLog, 'identity' | 'base' | 'readEntries' | 'lastIndex' | 'repairs'>;

/** Two replicas that waited for their own repairs could not supply each other. */
const AT_ONCE = { waitsForRepair: false };

/**
 * The log of a replica in service. Its `read` throws CorruptionError if the anchor is damaged here: an empty answer
 * would tell the caller that this replica never had the entry.
 */
export function sourceOf(log: Readable, commitIndex: () => LogIndex): RepairSource {
  return {
    identity: log.identity,
    read: async (range) => {
      try {
        // The committed entry is determined before the read: committed entries cannot be truncated while the read runs.
        const committed = await committedIn(log, commitIndex());
        const entries = await entriesIn(log, range);
        return { entries, committed, firstIndex: firstIndexOf(log) };
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error;
        const entries = await salvaged(log, range);
        if (entries.length === 0) throw error;
        // Salvaged entries may be stale, so the caller must prove them by its own chain.
        return { entries, committed: NOTHING_COMMITTED, firstIndex: firstIndexOf(log) };
      }
    },
  };
}

/** The entries from the anchor up to the damage. */
async function salvaged(log: Readable, range: RepairRange): Promise<readonly StoredEntry[]> {
  const [anchor, step] = range.anchor === 'first' ? [range.from, 1] : [range.to, -1];
  const near = await log.repairs.salvage(anchor);
  const byIndex = new Map<number, StoredEntry>(near.map((entry) => [entry.desc.index, entry]));
  const entries: StoredEntry[] = [];
  let sizeBytes = 0;
  for (let index: number = anchor; index >= range.from && index <= range.to; index += step) {
    const entry = byIndex.get(index);
    if (entry === undefined) break;
    sizeBytes += entry.bytes.length;
    if (entries.length > 0 && sizeBytes > range.sizeBytesMax) break;
    entries.push(entry);
  }
  return step === 1 ? entries : entries.reverse();
}

function firstIndexOf({ base }: Readable): LogIndex {
  return LogIndex(tipOfBase(base).index + 1);
}

async function committedIn(log: Readable, index: LogIndex): Promise<EntryId> {
  if (index === 0) return NOTHING_COMMITTED;
  const base = tipOfBase(log.base);
  if (index <= base.index) return { index: base.index, term: base.term };
  const [last] = await unlessGone(() => log.readEntries(index, index, 1, AT_ONCE));
  // If the entry was compacted meanwhile, the base is a later committed entry.
  return last?.desc ?? tipOfBase(log.base);
}

function entriesIn(log: Readable, range: RepairRange): Promise<readonly StoredEntry[]> {
  const first = firstIndexOf(log);
  if (range.anchor === 'first') {
    return range.from < first ? NOTHING : unlessGone(() => readForth(log, range));
  }
  const from = LogIndex(Math.max(range.from, first));
  return range.to < from ? NOTHING : unlessGone(() => readBack(log, { ...range, from }));
}

const NOTHING: Promise<readonly StoredEntry[]> = Promise.resolve([]);

/** Entries that are compacted during the read count as absent. */
async function unlessGone(
  read: () => Promise<readonly StoredEntry[]>,
): Promise<readonly StoredEntry[]> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof EntriesGone) return [];
    throw error;
  }
}

async function readForth(log: Readable, range: RepairRange): Promise<readonly StoredEntry[]> {
  const { from, sizeBytesMax } = range;
  if (from > log.lastIndex) return [];
  const to = Math.min(range.to, from + REPAIR_READ_ENTRIES_MAX - 1, log.lastIndex);
  return log.readEntries(from, LogIndex(to), sizeBytesMax, AT_ONCE);
}

/** The log only reads forwards, so this retries with fewer entries until the last one fits the size bound. */
async function readBack(log: Readable, range: RepairRange): Promise<readonly StoredEntry[]> {
  const { to, sizeBytesMax } = range;
  let count = Math.min(to - range.from + 1, REPAIR_READ_ENTRIES_MAX);
  assert(count >= 1, 'a range has an entry', () => ({ from: range.from, to }));
  while (to <= log.lastIndex && to >= firstIndexOf(log)) {
    const from = LogIndex(Math.max(to - count + 1, firstIndexOf(log)));
    const entries = await log.readEntries(from, to, sizeBytesMax, AT_ONCE);
    if (entries.at(-1)?.desc.index === to || count === 1) return entries;
    count = Math.max(1, Math.min(Math.floor(count / 2), entries.length));
  }
  return [];
}

/** A damaged entry counts as absent. */
export async function unlessRotten(
  read: () => Promise<readonly StoredEntry[]>,
): Promise<readonly StoredEntry[]> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof CorruptionError) return [];
    throw error;
  }
}
