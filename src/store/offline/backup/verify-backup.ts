/**
 * Verifies every byte of a backup: the manifest, each file against its size and SHA-256, the snapshot against its
 * digest, the log against its chain, and all of them against each other.
 */
import { CorruptionError } from '../../../base/errors.ts';
import type { LogIndex } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import type { BackupBase } from '../../../protocol/nodes/backup.ts';
import type { OfferedSnapshot } from '../../../protocol/nodes/snapshots.ts';
import { readOrEmpty } from '../../log/startup/store-directory.ts';
import type { BackupIdentity } from './backup-facts.ts';
import { BackupPaths, MANIFEST_NAME, UNFINISHED_NAME } from './backup-paths.ts';
import type { BackupSecurity } from './backup-security.ts';
import { MANIFEST_SIZE_BYTES_MAX } from './limits.ts';
import { decodeManifest, type Manifest } from './manifest.ts';
import { type CheckedSnapshot, checkSnapshot } from './snapshot-file.ts';
import { verifyLog, type WalkedLog, type WalkedPiece } from './verify-log.ts';

export type BackupDisk = Pick<Disk, 'read' | 'sizeOf' | 'list'>;

/** Reads past the page cache, so that the bytes on the device are verified. */
export function pastCache(disk: Pick<Disk, 'readPastCache' | 'sizeOf' | 'list'>): BackupDisk {
  return {
    list: (path) => disk.list(path),
    sizeOf: (path) => disk.sizeOf(path),
    read: async (path, position, sizeBytes) =>
      (await disk.readPastCache(path, position, sizeBytes)).bytes,
  };
}

export interface BackupSubject {
  readonly identity: BackupIdentity;
  readonly base: BackupBase;
  readonly snapshot: OfferedSnapshot;
  readonly lastIndex: LogIndex;
}

export interface SurveyOptions {
  readonly disk: BackupDisk;
  readonly directory: string;
  readonly subject: BackupSubject;
  readonly signal: AbortSignal;
  /** Progress: the bytes read since the last call. */
  readonly onBytes: (sizeBytes: number) => void;
  /** Receives the bytes of the log as they are read. */
  readonly onPiece?: (piece: WalkedPiece) => Promise<void>;
  /** Collects the security settings on the way. */
  readonly security?: BackupSecurity | undefined;
}

export interface VerifiedBackup {
  readonly log: WalkedLog;
  readonly state: CheckedSnapshot;
}

/** @throws CorruptionError if anything is damaged */
export async function surveyBackup(options: SurveyOptions): Promise<VerifiedBackup> {
  const { disk, directory, subject, signal, onBytes, onPiece, security } = options;
  const paths = new BackupPaths(directory);
  const { snapshot, base, lastIndex } = subject;
  const begin = base.desc?.last.index ?? 0;
  const fits =
    snapshot.logStart.index > begin &&
    snapshot.logStart.offset >= (begin === 0 ? 0 : (base.desc?.endOffset ?? 0)) &&
    snapshot.appliedIndex <= lastIndex;
  if (!fits) throw new CorruptionError('The snapshot does not match the log');
  const state = await checkSnapshot(
    disk,
    paths.snapshot(snapshot.appliedIndex),
    snapshot,
    security,
  );
  onBytes(state.file.sizeBytes);
  const log = await verifyLog({
    disk,
    signal,
    security,
    ...subject,
    pathOf: async (start) => paths.segment(start),
    onPiece: async (piece) => {
      onBytes(piece.bytes.length);
      await onPiece?.(piece);
    },
  });
  if (log.problem !== null) throw new CorruptionError(log.problem);
  return { log, state };
}

export type FoundManifest =
  | { readonly kind: 'manifest'; readonly manifest: Manifest }
  /** The backup was begun but not finished. */
  | { readonly kind: 'unfinished' }
  | { readonly kind: 'none' };

/** @throws CorruptionError if the manifest is damaged */
export async function readManifest(disk: BackupDisk, directory: string): Promise<FoundManifest> {
  const paths = new BackupPaths(directory);
  const sizeBytes = await disk.sizeOf(paths.manifest);
  if (sizeBytes === null) {
    const isBegun = (await disk.sizeOf(paths.unfinished)) !== null;
    return { kind: isBegun ? 'unfinished' : 'none' };
  }
  if (sizeBytes > MANIFEST_SIZE_BYTES_MAX)
    throw new CorruptionError(`${paths.manifest} is too large`);
  return { kind: 'manifest', manifest: decodeManifest(await readOrEmpty(disk, paths.manifest)) };
}

export type VerifyOptions = Omit<SurveyOptions, 'subject'> & { readonly manifest: Manifest };

/** @throws CorruptionError at the first damage */
export async function verifyBackup(options: VerifyOptions): Promise<VerifiedBackup> {
  const { disk, directory, manifest } = options;
  const { identity, base, snapshot, last } = manifest;
  await checkNames(disk, directory, manifest);
  const subject = { identity, base, snapshot, lastIndex: last.index };
  const verified = await surveyBackup({ ...options, subject });
  const { log, state } = verified;
  const { tip } = log;
  const isSameLog =
    tip.headerCrc === last.headerCrc && tip.term === last.term && tip.end === last.end;
  if (!isSameLog) throw new CorruptionError("The log's last entry does not match the manifest");
  if (state.stateDigest !== manifest.stateDigest) {
    throw new CorruptionError("The snapshot's state does not match the manifest");
  }
  const found = [...log.files, state.file];
  for (const [i, file] of manifest.files.entries()) {
    const there = found[i];
    const isSame =
      there !== undefined &&
      there.path === file.path &&
      there.sizeBytes === file.sizeBytes &&
      there.sha256 === file.sha256;
    if (!isSame) throw new CorruptionError(`${file.path} is not the file that the manifest names`);
  }
  if (found.length !== manifest.files.length) {
    throw new CorruptionError('The manifest does not name every file');
  }
  return verified;
}

/** Refuses files that the manifest does not name. */
async function checkNames(disk: BackupDisk, directory: string, { files }: Manifest): Promise<void> {
  const named = new Set(files.map(({ path }) => path));
  for (const folder of ['data', 'snapshot']) {
    for (const name of await disk.list(`${directory}/${folder}`)) {
      if (named.has(`${folder}/${name}`)) continue;
      throw new CorruptionError(`${directory}/${folder}/${name} is not named by the manifest`);
    }
  }
  for (const name of await disk.list(directory)) {
    if (['data', 'snapshot', MANIFEST_NAME, UNFINISHED_NAME].includes(name)) continue;
    throw new CorruptionError(`${directory}/${name} is not named by the manifest`);
  }
}
