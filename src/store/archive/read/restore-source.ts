/** One broker group at a cut, in the form that a restore takes from a backup. */

import { viewOf } from '../../../base/bytes.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { recordPlaceAt } from '../../../protocol/log/records.ts';
import { tipOfBase } from '../../log/segments/log-base.ts';
import { baseOf, snapshotOf } from '../../offline/backup/backup-facts.ts';
import type { BackupSecurity } from '../../offline/backup/backup-security.ts';
import { BackupLogWriter } from '../../offline/backup/log-writer.ts';
import type { Manifest } from '../../offline/backup/manifest.ts';
import { summarizeSnapshot } from '../../offline/backup/snapshot-file.ts';
import type { RestoreSource } from '../../offline/restore/restore.ts';
import type { Archive } from '../archive.ts';
import { type Entry, entriesIn, payloadOf } from '../format/entries.ts';
import { chainBack } from './chain.ts';
import { type Cut, cutAtIndex, membershipAt } from './cut.ts';
import { endsOfTakenHolds } from './links.ts';
import { isoOf, lacks } from './moment.ts';

export interface SourceOptions {
  readonly archive: Archive;
  readonly cut: Cut;
  /** The cut of each broker group that is part of the restore. */
  readonly cuts: ReadonlyMap<string, Cut>;
  readonly atMs: number;
  readonly signal: AbortSignal;
  readonly onBytes: (sizeBytes: number) => void;
  readonly security?: BackupSecurity;
}

/** The newest snapshot at or before the cut, and the place after which its log begins; null if the run has none. */
export async function foundationOf(archive: Archive, { piece: last, position }: Cut) {
  for await (const piece of chainBack(archive, last)) {
    if (piece.lastSnapshot === null) break;
    const { snapshot } = piece;
    if (snapshot === null || snapshotOf(snapshot.info).appliedIndex > position.index) continue;
    const base = baseOf(snapshot.base);
    const start = await cutAtIndex(archive, piece, tipOfBase(base).index);
    return start && { snapshot, base, start };
  }
  return null;
}

/** Reads manifests, and no more than a few objects. @throws ArchiveRefusal, CorruptionError, StoreError */
export async function archiveSource(
  options: SourceOptions,
): Promise<{ readonly manifest: Manifest; readonly source: RestoreSource }> {
  const { archive, atMs, cut, cuts, security } = options;
  const { clusterId, groupId, segmentSizeBytes } = cut.piece;
  await archive.dataKeys();
  const found = await foundationOf(archive, cut);
  if (found === null) throw lacks(groupId, undefined, atMs);
  const { base, snapshot, start } = found;
  const { messageCount, ...last } = cut.position;
  const manifest: Manifest = {
    identity: { clusterId, groupId, segmentSizeBytes },
    takenAt: isoOf(atMs),
    mqRaftVersion: '',
    base,
    last,
    snapshot: snapshotOf(snapshot.info),
    stateDigest: snapshot.stateDigest,
    membership: membershipAt(cut),
    contents: {
      entryCount: last.index - start.position.index,
      messageCount: messageCount - start.position.messageCount,
      topicCount: snapshot.topicCount,
      groupCount: snapshot.groupCount,
    },
    // The manifest holds nothing specific to the branch, so every archiver's copy of this moment gives the same stores.
    files: [{ path: 'log', sizeBytes: last.end - start.position.end, sha256: '' }],
  };
  async function* snapshotChunks() {
    for (const object of snapshot.objects) yield* await archive.blocks(object);
  }
  const source: RestoreSource = {
    commands: cuts.size > 1 ? await endsOfTakenHolds(archive, cuts, cut, start.position.index) : [],
    snapshotChunks,
    copyLog: async (write) => {
      const { stateDigest } = await summarizeSnapshot(snapshotChunks(), security);
      if (stateDigest !== manifest.stateDigest)
        throw new CorruptionError("The snapshot's state does not match its manifest");
      const files = { write, end: async () => {} };
      await copyEntries(
        options,
        new BackupLogWriter({ files, identity: manifest.identity, tip: tipOfBase(base) }),
      );
    },
  };
  return { manifest, source };
}

async function copyEntries(
  { archive, cut, onBytes, security, signal }: SourceOptions,
  writer: BackupLogWriter,
): Promise<void> {
  const names: string[] = [];
  for await (const piece of chainBack(archive, cut.piece)) {
    if (piece.to.index <= writer.tip.index) break;
    if (piece.entries !== null) names.push(piece.name);
  }
  const read = async (name: string | undefined) => {
    const entries = name === undefined ? null : (await archive.piece(name)).entries;
    return entries === null ? [] : archive.blocks(entries, 0, entries.lastIndexes.length);
  };
  // The next object is read while one is written.
  for (let reading = read(names.pop()), count = names.length; count >= 0; count--) {
    const blocks = await reading;
    reading = read(names.pop());
    reading.catch(() => undefined); // thrown by the next turn
    for (const block of blocks) {
      signal.throwIfAborted();
      const wanted = [...entriesIn(block)].filter(
        ({ desc }) => desc.index > writer.tip.index && desc.index <= cut.position.index,
      );
      const [first, last] = [wanted[0]?.bytes, wanted.at(-1)?.bytes];
      if (first === undefined || last === undefined) continue;
      const bytes = block.subarray(
        first.byteOffset - block.byteOffset,
        last.byteOffset + last.length - block.byteOffset,
      );
      await writer.append(bytes);
      if (security !== undefined) for (const entry of wanted) noteSecurity(entry, security);
      onBytes(bytes.length);
    }
  }
  const { index, headerCrc } = writer.tip;
  if (index !== cut.position.index || headerCrc !== cut.position.headerCrc)
    throw new CorruptionError("The log's last entry does not match its manifest");
}

function noteSecurity(entry: Entry, security: BackupSecurity): void {
  if (entry.desc.type !== 'data') return;
  const payload = payloadOf(entry);
  const view = viewOf(payload);
  for (let at = 0; at < payload.length;) {
    const { kind, sizeBytes } = recordPlaceAt(view, at);
    if (kind === 'command') security.onCommand(payload, at);
    at += sizeBytes;
  }
}
