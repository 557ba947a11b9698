/**
 * Opens the commit log of a directory: lock, identity, scan, recovery, and only then a log to write to.
 *
 *     LOCK  superblock  base  durable.ring  data[-<generation>]/<20 digits>.seg[.index]  quarantine/
 *
 * A directory is new as long as it has no superblock and no segment. The superblock is written atomically and makes
 * it a store. A node with segments but no valid superblock has forgotten its vote, and must not come back under its
 * old name (H7, H22).
 *
 * If entries that were durable here are damaged, the log is not opened shorter (H4): a repairer fetches them from
 * the other replicas and then opens the log again (repair/).
 *
 * When this resolves, everything recovered is on the disk itself: bytes that may only have been in the page
 * cache, after a kill or a failed sync, have been written and synced again (H2).
 */
import { CorruptionError, FatalError } from '../../base/errors.ts';
import { advance, LogIndex, type PhysicalOffset } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import { type DirectoryLock, type Disk, DiskError } from '../../io/disk.ts';
import type { CommitLog } from './commit-log.ts';
import { DiskTimes } from './disk-times.ts';
import type { EntryLocator } from './index/entry-locator.ts';
import {
  BOOT_IDS_KEPT_MAX,
  END_ZEROS_SIZE_BYTES,
  INDEX_SIZES,
  type IndexSizes,
  TAIL_CACHE_SIZE_BYTES_DEFAULT,
} from './limits.ts';
import { LogNeedsRepair } from './repair/log-needs-repair.ts';
import { LogRepairer, type RepairerParts } from './repair/log-repairer.ts';
import { fromDevice, isMarked, unmark } from './repair/repair-mark.ts';
import { SegmentedCommitLog } from './segmented-commit-log.ts';
import { type BaseRecord, tipOfBase } from './segments/log-base.ts';
import { LogLane } from './segments/log-lane.ts';
import { LogPaths } from './segments/log-paths.ts';
import { SegmentSet, type SegmentSetOptions } from './segments/segment-set.ts';
import type { Superblock } from './segments/superblock.ts';
import { SuperblockWriter } from './segments/superblock-writer.ts';
import { type DurableNote, newestNote, noteOf, noteOnBase } from './segments/sync-watermark.ts';
import { RecoveredOnce } from './startup/recovered-log.ts';
import type { RecoveryVerdict } from './startup/recovery.ts';
import { type ScanFindings, scanLog } from './startup/scan.ts';
import { ScanIndex } from './startup/scan-index.ts';
import { StartupWriter } from './startup/startup-writer.ts';
import {
  checkLogIdentity,
  type LogIdentity,
  openStore,
  readOrEmpty,
  removeLeftovers,
  type StoreDirectory,
} from './startup/store-directory.ts';
import { type StoreRules, standardStoreRules } from './store-rules.ts';
import { UnreadablePlaces } from './walk/segment-source.ts';

export interface OpenLogOptions {
  readonly directory: string;
  /** Written into a new directory; an existing one must match it. */
  readonly identity: LogIdentity;
  readonly mintUuid: () => string;
  /** Returns sixteen random hex digits, different at each start (remembered-peer.ts). */
  readonly mintBootId: () => string;
  readonly clock: Clock;
  readonly tailCacheSizeBytes?: number;
  /**
   * Whether the caller can fetch missing entries from other replicas. If not, a log with missing entries cannot be
   * opened, and a tail that may be torn or rotten counts as torn.
   */
  readonly mayAskPeers?: boolean;
  /** Reports the progress of each scan, including the one after a repair. */
  readonly onScanProgress?: (doneBytes: number, totalBytes: number) => void;
  /** Called when a read finds this index file damaged. Reads continue, more slowly, and the next start rebuilds the file. */
  readonly onIndexDamage?: (path: string) => void;
  /** For the simulator: production leaves it out. */
  readonly indexSizes?: IndexSizes;
  /** For the simulator: production leaves it out. */
  readonly rules?: StoreRules;
  /** Called at most once; nothing is durable afterwards. The owner ends the process. */
  readonly onFatal: (error: FatalError) => void;
}

/**
 * @throws FatalError with a message for the operator; its subclass LogNeedsRepair if entries must and may be
 * fetched from peers
 */
export async function openCommitLog(disk: Disk, options: OpenLogOptions): Promise<CommitLog> {
  checkLogIdentity(options.identity);
  const paths = new LogPaths(options.directory);
  return withReasons(async () => {
    await disk.makeDirectory(paths.quarantine);
    const lock = await disk.lock(options.directory);
    return openOwned({ disk, options, paths, lock }, 0);
  });
}

interface Owned {
  readonly disk: Disk;
  readonly options: OpenLogOptions;
  readonly paths: LogPaths;
  readonly lock: DirectoryLock;
}

async function openOwned(owned: Owned, tornBytes: number): Promise<CommitLog> {
  try {
    return await openLocked(owned, tornBytes);
  } catch (error) {
    // The repairer keeps the lock.
    if (!(error instanceof LogNeedsRepair)) await owned.lock.release();
    throw error;
  }
}

async function withReasons<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof DiskError) {
      throw new FatalError('diskFailed', error.message, { cause: error });
    }
    if (error instanceof CorruptionError) {
      throw new FatalError('logDamaged', error.message, { cause: error });
    }
    throw error;
  }
}

async function openLocked(owned: Owned, tornBytesBefore: number): Promise<CommitLog> {
  const { disk, options, lock } = owned;
  const store = await openStore(disk, owned.paths, options);
  const { superblock, paths, segments, shortages } = store;
  const { identity } = superblock;
  const base = tipOfBase(store.base.base);
  const ringNote = newestNote(await readOrEmpty(disk, paths.durableRing));
  const note = noteOnBase(ringNote, { ...store.base, base });
  const cleanEnd = superblock.cleanEnd?.physicalOffset ?? null;
  const rules = options.rules ?? standardStoreRules;
  const isDoubted = await isMarked(disk, paths);
  const { findings, locator } = await scanStore(owned, store, { note, isDoubted, rules });
  const { mayAskPeers = false } = options;
  const verdict = rules.decideRecovery(findings, { superblock, note, mayAskPeers });
  const times = new DiskTimes();
  const startup = new StartupWriter(disk, paths, identity.segmentSizeBytes, (durationMs) =>
    times.observe(durationMs),
  );
  try {
    if (verdict.kind !== 'intact' && verdict.kind !== 'cut') {
      // A note that this start acts on may still be in the page cache only. If a power cut took it, the
      // next start would know less, and take the damage for a torn tail.
      if (ringNote !== null) await startup.writeNote(ringNote);
      const damage = { paths, base: store.base, superblock, note, findings, locator, verdict };
      throw damageOf(owned, damage, tornBytesBefore);
    }
    if (store.isBaseDamaged) await startup.writeBase(store.base);
    await removeLeftovers(disk, store);
    await keepIndexFiles(disk, locator, store.indexFiles);
    const booted = bootedAfter(superblock, options.mintBootId());
    for (const [segment, sizeBytes] of shortages) await startup.complete(segment, sizeBytes);
    if (verdict.kind === 'cut') {
      await startup.quarantineAndZero(verdict.ranges, `boot-${booted.bootCount}`);
    }
    for (const header of findings.damagedHeaders) await startup.replaceHeader(header);
    const end = findings.table.end;
    // Old entries were durable before they were indexed.
    const rewriteFrom = rules.rewriteStart(
      { base: findings.table.base.end, end },
      { superblock, note },
    );
    if (rewriteFrom !== null) await startup.rewrite(rewriteFrom, end);
    if (cleanEnd === null) await startup.syncFromEnd(end, segments);
    const durable = noteOf((note?.sequence ?? 0) + 1, findings.table);
    // The note is written first, so that it exists once the clean end is erased.
    await startup.writeNote(durable);
    await startup.writeSuperblock(booted);
    if (isDoubted) await unmark(disk, paths);

    const tornBytes = tornBytesBefore + (verdict.kind === 'cut' ? verdict.tornBytes : 0);
    const recovered = new RecoveredOnce({
      hardState: booted.hardState,
      base: store.base.base,
      outline: locator.outline,
      entries: findings.entries,
      memberships: findings.memberships,
      provenCommitIndex: provenCommitOf(findings, superblock),
      bootCount: booted.bootCount,
      bootIds: booted.bootIds,
      tornBytes,
      hasTornTail: tornBytes > 0,
    });
    const opened = { disk, options, paths, lock, startup, booted, durable, recovered, locator };
    const readyEnd = advance(base.end, segments.length * identity.segmentSizeBytes);
    return build({ ...opened, base: store.base, readyEnd, times });
  } catch (error) {
    await startup.writer.close();
    throw error;
  }
}

async function scanStore(
  { disk, options }: Owned,
  store: StoreDirectory,
  known: {
    readonly note: DurableNote | null;
    readonly isDoubted: boolean;
    readonly rules: StoreRules;
  },
): Promise<{ readonly findings: ScanFindings; readonly locator: EntryLocator }> {
  const { note, isDoubted, rules } = known;
  const { superblock, paths, segments, shortages } = store;
  const { identity } = superblock;
  const base = tipOfBase(store.base.base);
  const { indexSizes: sizes = INDEX_SIZES, onIndexDamage: onDamage = () => {} } = options;
  const parts = { disk, segmentSizeBytes: identity.segmentSizeBytes, sizes, onDamage };
  const durableIndex = note?.index ?? base.index;
  const index = await ScanIndex.read({ parts, paths, base, durableIndex, isDoubted, rules }, store);
  const { commitHint, cleanEnd } = superblock;
  const notedIndex = LogIndex(Math.max(durableIndex, commitHint, cleanEnd?.index ?? 0));
  const scan = {
    disk: isDoubted ? fromDevice(disk) : disk,
    paths,
    identity,
    base,
    segments,
    shortages,
    unreadable: new UnreadablePlaces(),
    cleanEnd: cleanEnd?.physicalOffset ?? null,
    end: note === null ? undefined : { notedIndex, zerosSizeBytes: END_ZEROS_SIZE_BYTES },
    forgives: rules.forgives,
    onProgress: options.onScanProgress,
  };
  const findings = await scanLog(scan, index);
  return { findings, locator: index.locator };
}

/** Writes the indexes that the scan made, and removes the files of all that are not in use. */
async function keepIndexFiles(
  disk: Disk,
  { index }: EntryLocator,
  found: ReadonlySet<string>,
): Promise<void> {
  await index.save();
  const used = new Set(index.segments.map(({ path }) => path));
  for (const path of found) if (!used.has(path)) await disk.remove(path);
}

type Damage = Pick<
  RepairerParts,
  'paths' | 'base' | 'superblock' | 'note' | 'findings' | 'locator'
> & {
  readonly verdict: Exclude<RecoveryVerdict, { readonly kind: 'intact' | 'cut' }>;
};

function damageOf(owned: Owned, damage: Damage, tornBytes: number): FatalError {
  const { disk, options, lock } = owned;
  const { verdict } = damage;
  const what = `Cannot open the log in ${options.directory}: ${verdict.problem}`;
  const isFinal = verdict.kind === 'refuse';
  if (isFinal || options.mayAskPeers !== true) {
    const way = isFinal
      ? 'Replace this node with one that has a new id and an empty directory'
      : 'Start this node where it can reach its peers, or replace it';
    return new FatalError('logDamaged', `${what}. ${way}`);
  }
  const reopen = (tornBytesNow: number) => withReasons(() => openOwned(owned, tornBytesNow));
  const parts = { ...damage, disk, lock, verdict, tornBytes, reopen };
  return new LogNeedsRepair(what, new LogRepairer(parts));
}

/** The superblock for a new start: the clean end no longer applies. */
function bootedAfter(superblock: Superblock, bootId: string): Superblock {
  return {
    ...superblock,
    bootCount: superblock.bootCount + 1,
    bootIds: [bootId, ...superblock.bootIds].slice(0, BOOT_IDS_KEPT_MAX),
    cleanEnd: null,
    sequence: superblock.sequence + 1,
  };
}

function provenCommitOf(findings: ScanFindings, superblock: Superblock): LogIndex {
  return LogIndex(Math.max(findings.provenCommitIndex, superblock.commitHint));
}

interface BuildParts {
  readonly disk: Disk;
  readonly options: OpenLogOptions;
  readonly paths: LogPaths;
  readonly lock: DirectoryLock;
  readonly startup: StartupWriter;
  readonly booted: Superblock;
  readonly durable: DurableNote;
  readonly recovered: RecoveredOnce;
  readonly locator: EntryLocator;
  readonly base: BaseRecord;
  /** Segments exist up to here. */
  readonly readyEnd: PhysicalOffset;
  readonly times: DiskTimes;
}

function build(parts: BuildParts): CommitLog {
  const { disk, options, paths, startup, booted, locator, base } = parts;
  const { clock, onFatal } = options;
  const { writer } = startup;
  const { segmentSizeBytes } = booted.identity;
  const onFail = (error: DiskError): void => log.fail(error);
  const lane = new LogLane(writer);
  const segmentsIn = (there: Pick<SegmentSetOptions, 'paths' | 'firstStart' | 'readyEnd'>) => {
    const set = new SegmentSet({ disk, writer, clock, segmentSizeBytes, onFail, ...there });
    lane.attach(set);
    return set;
  };
  const firstStart = locator.base.end;
  const segments = segmentsIn({ paths, firstStart, readyEnd: parts.readyEnd });
  const superblockFile = writer.open(paths.superblock);
  const log = new SegmentedCommitLog({
    identity: booted.identity,
    recovered: parts.recovered,
    disk,
    clock,
    paths,
    lock: parts.lock,
    writer,
    lane,
    base,
    segments,
    newSegments: (at, start) => segmentsIn({ paths: at, firstStart: start, readyEnd: start }),
    superblocks: new SuperblockWriter(superblockFile, booted, (batch) => lane.submit(batch)),
    locator,
    ringFile: writer.open(paths.durableRing),
    note: parts.durable,
    tailCacheSizeBytes: options.tailCacheSizeBytes ?? TAIL_CACHE_SIZE_BYTES_DEFAULT,
    rules: options.rules ?? standardStoreRules,
    times: parts.times,
    onFatal,
  });
  startup.handOver(onFail);
  segments.prepareFor(locator.table.end);
  segments.begin();
  return log;
}
