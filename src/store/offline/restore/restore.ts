/**
 * Creates the directories of a new cluster from a backup, which is read once, verified on the way, and written to
 * all of them. The superblock is written last, atomically; until then a start refuses the directory (H22).
 *
 * 1. `restore-unfinished` marks the directory as safe to discard.
 * 2. The segments, with the new cluster's headers and unchanged entries, then the pauses and the new membership.
 * 3. The snapshot, the base and the durable note.
 * 4. Only if the whole backup was good: the superblock. Then the marker is removed.
 */
import { FatalError } from '../../../base/errors.ts';
import { LogIndex } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import { PAUSES } from '../../../protocol/admin/pause.ts';
import { headerCrcOf } from '../../../protocol/log/entry-codec.ts';
import { encodeMembership } from '../../../protocol/log/membership-codec.ts';
import type { StoredEntry, Tip } from '../../log/commit-log.ts';
import { encodeBaseFile, originRecord } from '../../log/segments/log-base.ts';
import { LogPaths } from '../../log/segments/log-paths.ts';
import {
  encodeSuperblock,
  SLOT_COUNT,
  SLOT_SIZE_BYTES,
  SUPERBLOCK_SIZE_BYTES,
} from '../../log/segments/superblock.ts';
import { encodeRing } from '../../log/segments/sync-watermark.ts';
import { type Command, encodeCommandRecord } from '../../state/features/commands.ts';
import { OFFLINE_ACTION } from '../../state/features/consumers/restore-points.ts';
import { SNAPSHOT_CHUNK_SIZE_BYTES } from '../../state/limits.ts';
import { readChunkAt } from '../../state/snapshot/snapshot-info.ts';
import { pauseOperation } from '../../state/tables/admin/admin-table.ts';
import { BackupPaths, partOf, snapshotName } from '../backup/backup-paths.ts';
import { type VerifyOptions, verifyBackup } from '../backup/verify-backup.ts';
import type { WalkedPiece } from '../backup/verify-log.ts';
import { entriesBehind, raiseBefore, tipAfter } from '../disaster-recovery/membership-entries.ts';
import type { RestoredMember, RestorePlan } from './restore-plan.ts';
import { RestoredLog } from './restored-log.ts';

const RESTORE_MARK = 'restore-unfinished';

export interface RestoreOptions {
  readonly disk: Disk;
  readonly source: RestoreSource;
  readonly plan: RestorePlan;
  readonly signal: AbortSignal;
}

/** A backup, or a moment of an archive. Both verify what they give, and throw CorruptionError. */
export interface RestoreSource {
  /** Passes the pieces in log order. */
  copyLog(onPiece: (piece: WalkedPiece) => Promise<void>): Promise<void>;
  snapshotChunks(): AsyncIterable<Uint8Array>;
  /** Commands to append to the log, the same ones for every member. */
  readonly commands: readonly Command[];
}

export function backupSource(options: Omit<VerifyOptions, 'onPiece'>): RestoreSource {
  const { disk, directory, manifest } = options;
  const { appliedIndex, chunkCount } = manifest.snapshot;
  return {
    commands: [],
    copyLog: async (onPiece) => void (await verifyBackup({ ...options, onPiece })),
    async *snapshotChunks() {
      const path = new BackupPaths(directory).snapshot(appliedIndex);
      for (let number = 0; number < chunkCount; number++)
        yield await readChunkAt(disk, path, number);
    },
  };
}

/** Why the target cannot be used; null if it can. */
export async function targetProblem(
  disk: Pick<Disk, 'list'>,
  { directory }: Pick<RestoredMember, 'directory'>,
): Promise<string | null> {
  const names = await disk.list(directory);
  if (names.length === 0) return null;
  // An interrupted restore is redone. A directory with a superblock is a store, and is never overwritten.
  if (names.includes(RESTORE_MARK) && !names.includes('superblock')) return null;
  return `${directory} is not empty: it holds ${names.slice(0, 5).join(', ')}`;
}

/**
 * @returns the index of the config entry that founds the new cluster
 * @throws CorruptionError when the backup is damaged, FatalError when a target is in use, DiskError
 */
export async function restoreBackup(options: RestoreOptions): Promise<LogIndex> {
  const { disk, source, plan } = options;
  const { manifest, membership, term } = plan;
  const { segmentSizeBytes } = manifest.identity;
  for (const member of plan.made) await beginTarget(disk, member);
  const appended = entriesBehind({ tip: manifest.last, term, segmentSizeBytes }, [
    ...source.commands.map(
      (command) => ({ type: 'data', payload: encodeCommandRecord(command) }) as const,
    ),
    { type: 'data', payload: pauseRecords(plan) },
    { type: 'config', payload: encodeMembership(membership) },
  ]);
  const tip = appended.reduce(tipBehind, manifest.last);
  const logs = plan.made.map(
    (member) =>
      new RestoredLog({
        disk,
        paths: new LogPaths(member.directory),
        identity: { ...manifest.identity, clusterId: plan.clusterId },
        before: manifest.last,
      }),
  );
  await source.copyLog(async (piece) => {
    for (const log of logs) await log.copy(piece);
  });
  for (const log of logs) await log.finish(appended);
  for (const member of plan.made) await copySnapshot(options, member);
  for (const member of plan.made) await nameStore(disk, plan, member, tip);
  return tip.index;
}

/**
 * Every pause is set or lifted, because the backed-up group may have been paused. No clock is read, so separate
 * restores agree.
 */
function pauseRecords({ manifest, paused }: RestorePlan): Uint8Array {
  const marker = {
    atMs: Date.parse(manifest.takenAt),
    actor: 'restore',
    action: OFFLINE_ACTION.restore,
    phase: 'done',
    planHash: '',
    configIndex: manifest.membership.index,
    details: '',
  };
  const records = PAUSES.map((pause) => {
    const isPaused = paused.includes(pause);
    const line = { ...marker, details: `${pause} ${isPaused ? 'paused' : 'not paused'}` };
    return encodeCommandRecord({ kind: 'admin', line, deed: pauseOperation(pause, isPaused) });
  });
  return Buffer.concat([raiseBefore(marker), ...records]);
}

function tipBehind(tip: Tip, { desc, bytes }: StoredEntry): Tip {
  return tipAfter(tip, desc, headerCrcOf(bytes));
}

async function beginTarget(disk: Disk, member: RestoredMember): Promise<void> {
  const problem = await targetProblem(disk, member);
  if (problem !== null) throw new FatalError('identityRefused', `Cannot restore: ${problem}`);
  const { directory } = member;
  if ((await disk.list(directory)).length > 0) await disk.removeDirectory(directory);
  await disk.makeDirectory(directory);
  const what = 'A restore was begun here and is not finished. Nothing of it counts.\n';
  await disk.writeFile(`${directory}/${RESTORE_MARK}`, new TextEncoder().encode(what));
  await disk.makeDirectory(new LogPaths(directory).data);
  await disk.makeDirectory(`${directory}/snapshots`);
}

async function copySnapshot(options: RestoreOptions, { directory }: RestoredMember): Promise<void> {
  const { disk, plan } = options;
  const { appliedIndex } = plan.manifest.snapshot;
  const name = snapshotName(appliedIndex).replace(/^snapshot\//, 'snapshots/');
  const to = `${directory}/${name}`;
  let number = 0;
  for await (const chunk of options.source.snapshotChunks()) {
    options.signal.throwIfAborted();
    await disk.writeAt(partOf(to), number++ * SNAPSHOT_CHUNK_SIZE_BYTES, chunk);
  }
  await disk.publish(partOf(to), to);
}

/** After this step, the directory is a store. */
async function nameStore(
  disk: Disk,
  { manifest, clusterId, term }: RestorePlan,
  { directory, nodeId, storeUuid }: RestoredMember,
  tip: Tip,
): Promise<void> {
  const paths = new LogPaths(directory);
  const { base, identity } = manifest;
  await disk.writeFile(paths.base, encodeBaseFile({ ...originRecord(storeUuid), base }));
  await disk.writeFile(paths.durableRing, encodeRing({ sequence: 1, ...tip }));
  const slot = encodeSuperblock({
    identity: { ...identity, clusterId, nodeId, storeUuid },
    hardState: { term, votedFor: null },
    bootCount: 0,
    // No other history of this cluster can contradict these entries.
    commitHint: LogIndex(tip.index),
    cleanEnd: { index: tip.index, physicalOffset: tip.end },
    bootIds: [],
    peers: new Map(),
    sequence: 1,
  });
  const file = new Uint8Array(SUPERBLOCK_SIZE_BYTES);
  for (let i = 0; i < SLOT_COUNT; i++) file.set(slot, i * SLOT_SIZE_BYTES);
  await disk.writeFile(paths.superblock, file);
  await disk.remove(`${directory}/${RESTORE_MARK}`);
}
