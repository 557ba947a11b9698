/**
 * The steps that turn a directory into the store of a new cluster with this node as its only member. Each is
 * durable when it resolves and safe to repeat, so an interrupted recovery starts again from the first.
 */
import { FatalError } from '../../../base/errors.ts';
import { LogIndex, Term } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Disk, DiskWrite } from '../../../io/disk.ts';
import type { CommitLog, StoredEntry } from '../../log/commit-log.ts';
import { openCommitLog } from '../../log/open-commit-log.ts';
import { LogPaths } from '../../log/segments/log-paths.ts';
import { encodeSegmentHeader } from '../../log/segments/segment.ts';
import {
  encodeSuperblock,
  newestSuperblock,
  SLOT_COUNT,
  SLOT_SIZE_BYTES,
  SUPERBLOCK_SIZE_BYTES,
  type Superblock,
} from '../../log/segments/superblock.ts';
import { readBootstrapRecord, writeBootstrapRecord } from '../../log/startup/founding-file.ts';
import { readOrEmpty } from '../../log/startup/store-directory.ts';
import { segmentHeaderIn, viewStore } from '../inspect/store-view.ts';
import { type RecoveryKind, writeReport } from './recovery-report.ts';

/** Suffix of the files that were replaced. */
export const BEFORE_RECOVERY = '.before-recovery';

export interface RecoveryWorld {
  readonly disk: Disk;
  readonly clock: Clock;
  /** Returns a new boot id, as at each start of a broker. */
  readonly mintBootId: () => string;
}

export interface NewClusterTask {
  readonly directory: string;
  readonly newClusterId: string;
  /** A term that no survivor has seen. */
  readonly newTerm: Term;
}

export interface ConversionSteps<Task extends NewClusterTask> {
  readonly kind: RecoveryKind;
  readonly task: Task;
  /** Runs after the superblock is set aside, before the segments get the new cluster id. */
  readonly prepare?: (paths: LogPaths, old: Superblock) => Promise<void>;
  /** Runs before the new superblock makes the directory a store again. */
  readonly complete?: () => Promise<void>;
  /** Appends the new entries. @returns the last index */
  readonly append: () => Promise<LogIndex>;
}

/**
 * The steps that every recovery has, in the order of unsafe-recovery.ts. May be called again after a crash, with the
 * task that its report names.
 *
 * @returns the last entry of the new log
 */
export async function convertStore<Task extends NewClusterTask>(
  { kind, task, prepare, complete, append }: ConversionSteps<Task>,
  { disk }: RecoveryWorld,
): Promise<LogIndex> {
  const paths = new LogPaths(task.directory);
  const lock = await disk.lock(task.directory);
  try {
    await writeReport(disk, kind, 'begun', task);
    const old = await setSuperblockAside(disk, paths, task.newClusterId);
    if (old.identity.clusterId !== task.newClusterId) {
      await prepare?.(paths, old);
      await renameSegments(disk, task, old.identity.clusterId);
      await renameBootstrapRecord(disk, task);
      // Under its new cluster id this node cannot form a majority with other old nodes.
      if ((await disk.sizeOf(paths.superseded)) !== null) await disk.remove(paths.superseded);
      await complete?.();
      await writeNewSuperblock(disk, old, task);
    }
  } finally {
    await lock.release();
  }
  const lastIndex = await append();
  await writeReport(disk, kind, 'done', task);
  return lastIndex;
}

/** @returns the old superblock, or the new one if an earlier attempt has already written it */
async function setSuperblockAside(
  disk: Disk,
  paths: LogPaths,
  newClusterId: string,
): Promise<Superblock> {
  const aside = `${paths.superblock}${BEFORE_RECOVERY}`;
  const current = newestSuperblock(await readOrEmpty(disk, paths.superblock));
  if (current === null) {
    const old = newestSuperblock(await readOrEmpty(disk, aside));
    if (old === null) {
      throw new FatalError('identityRefused', `${paths.directory} has no valid superblock`);
    }
    return old;
  }
  if (current.identity.clusterId === newClusterId) return current;
  await disk.writeFile(aside, superblockFile(current));
  await disk.remove(paths.superblock);
  return current;
}

/** Changes only the cluster id in the segment headers; offsets, terms, chain and entries stay. */
async function renameSegments(
  disk: Disk,
  { directory, newClusterId }: NewClusterTask,
  oldClusterId: string,
): Promise<void> {
  const { segments } = await viewStore(disk, directory);
  const writes: { readonly path: string; readonly bytes: Uint8Array }[] = [];
  for (const segment of segments) {
    const header = await segmentHeaderIn(disk, segment);
    // The segment is prepared but unused, or was renamed by an earlier attempt.
    if (header === null || header.clusterId === newClusterId) continue;
    if (header.clusterId !== oldClusterId) {
      throw new FatalError('logDamaged', `${segment.path} belongs to cluster ${header.clusterId}`);
    }
    const bytes = encodeSegmentHeader({ ...header, clusterId: newClusterId });
    writes.push({ path: segment.path, bytes });
  }
  await writeAll(disk, writes);
}

/** A node that joined later reads its cluster id from this file at each start. */
async function renameBootstrapRecord(
  disk: Disk,
  { directory, newClusterId }: NewClusterTask,
): Promise<void> {
  const founding = await readBootstrapRecord(disk, directory);
  if (founding === null || founding.group === null) return;
  const group = { ...founding.group, clusterId: newClusterId };
  await writeBootstrapRecord(disk, directory, { ...founding, group });
}

async function writeAll(
  disk: Disk,
  places: readonly { readonly path: string; readonly bytes: Uint8Array }[],
): Promise<void> {
  let fail: (error: Error) => void = () => {};
  const writer = disk.openLogWriter({ onFail: (error) => fail(error), onSync: () => {} });
  try {
    for (const { path, bytes } of places) {
      const file = writer.open(path);
      const writes: readonly DiskWrite[] = [{ file, position: 0, bytes }];
      await new Promise<void>((resolve, reject) => {
        fail = reject;
        writer.submit({ writes, sync: 'alone', note: null, onDone: resolve });
      });
      writer.closeFile(file);
    }
  } finally {
    await writer.close();
  }
}

/** After this write, the directory is a store of the new cluster. */
function writeNewSuperblock(disk: Disk, old: Superblock, task: NewClusterTask): Promise<void> {
  return disk.writeFile(
    new LogPaths(task.directory).superblock,
    superblockFile(newSuperblock(old, task)),
  );
}

function newSuperblock(old: Superblock, { newClusterId, newTerm }: NewClusterTask): Superblock {
  return {
    ...old,
    identity: { ...old.identity, clusterId: newClusterId },
    // The old group's peers and the vote of its last term no longer apply.
    hardState: { term: Term(newTerm - 1), votedFor: null },
    peers: new Map(),
    // The log may now end elsewhere.
    cleanEnd: null,
    sequence: old.sequence + 1,
  };
}

function superblockFile(superblock: Superblock): Uint8Array {
  const file = new Uint8Array(SUPERBLOCK_SIZE_BYTES);
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    file.set(encodeSuperblock(superblock), slot * SLOT_SIZE_BYTES);
  }
  return file;
}

/**
 * Opens the log as at a start and appends as the leader of the new term. The node is alone, so a durable entry is
 * committed.
 *
 * @param entriesFor returns the entries that are still missing
 * @returns the last index
 */
export async function appendAlone(
  { directory, newTerm }: NewClusterTask,
  { disk, clock, mintBootId }: RecoveryWorld,
  entriesFor: (log: CommitLog) => readonly StoredEntry[],
): Promise<LogIndex> {
  const superblock = newestSuperblock(await readOrEmpty(disk, new LogPaths(directory).superblock));
  if (superblock === null) {
    throw new FatalError('identityRefused', `${directory} has no valid superblock`);
  }
  let fail: (error: Error) => void = () => {};
  const { storeUuid, ...identity } = superblock.identity;
  const log = await openCommitLog(disk, {
    directory,
    identity,
    mintBootId,
    clock,
    mintUuid: () => storeUuid,
    onFatal: (error) => fail(error),
  });
  try {
    const entries = entriesFor(log);
    const last = entries.at(-1)?.desc.index;
    if (last === undefined) return log.recovered.entries.at(-1)?.index ?? LogIndex(0);
    await new Promise<void>((resolve, reject) => {
      fail = reject;
      const hardState = { term: newTerm, votedFor: identity.nodeId };
      log.persist({ hardState, base: null, truncateFrom: null, entries, onDurable: resolve });
    });
    log.noteCommitIndex(last);
    return last;
  } finally {
    await log.close();
  }
}
