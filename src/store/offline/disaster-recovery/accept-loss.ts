/**
 * Turns a directory whose log lacks entries that no node has into a group of one, under another cluster id, with a
 * log that starts after the loss (ADR-9).
 *
 * Before the decision, only files that a start ignores are written: the given-up messages as text, and the new
 * snapshot under a staging name. Then these steps follow, each durable before the next and safe to repeat:
 * 1. `recovery-report.json` records the decision; everything needed from then on is in the directory.
 * 2. The superblock is set aside. A store with segments and no superblock refuses to start (H22). The new log may
 *    have no segment, so the old database and segments are set aside only after this step, and the new superblock
 *    comes last.
 * 3. Segments before the new base are renamed. They are kept, but no start reads them.
 * 4. The new base is written; the old one is kept under another name.
 * 5. The remaining segments, and the file `founding` if there is one, get the new cluster id.
 * 6. The old database is condemned, and the snapshot gets its final name: a start builds the state from it.
 * 7. The new superblock is written atomically: the new cluster id, a new term, no vote, no peers.
 * 8. The log is opened as at a start, and the last entries that the snapshot covers are appended.
 * 9. The report is marked as done.
 */
import { assert } from '../../../base/assert.ts';
import { FatalError } from '../../../base/errors.ts';
import type { LogIndex } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import { headerCrcOf } from '../../../protocol/log/entry-codec.ts';
import type { StoredEntry, Tip } from '../../log/commit-log.ts';
import { encodeBaseFile, sameBase } from '../../log/segments/log-base.ts';
import type { LogPaths } from '../../log/segments/log-paths.ts';
import { parseSegmentFileName } from '../../log/segments/segment.ts';
import { readOrEmpty } from '../../log/startup/store-directory.ts';
import { DerivedDirectory } from '../../state/derived-directory.ts';
import { type LossPlan, type NewBase, oldBaseOf } from './loss-plan.ts';
import { type AppendedPayload, entriesBehind } from './membership-entries.ts';
import {
  appendAlone,
  BEFORE_RECOVERY,
  convertStore,
  type NewClusterTask,
  type RecoveryWorld,
} from './recovered-store.ts';
import { unfinishedOf } from './recovery-report.ts';

/** The part of a plan that is stored, so that another process can finish it. */
export interface AcceptTask extends NewClusterTask {
  readonly segmentSizeBytes: number;
  readonly base: NewBase;
  readonly tip: Tip;
  /** The entries to append after the tip; payloads in hex. */
  readonly appended: readonly {
    readonly type: AppendedPayload['type'];
    readonly payload: string;
  }[];
  /** Index of the last appended entry, which is also that of the snapshot. */
  readonly snapshotIndex: LogIndex;
  /** For the report: what was lost, what was given up, who decided. */
  readonly findings: object;
}

export function acceptTaskOf(
  plan: LossPlan,
  appended: readonly AppendedPayload[],
  findings: object,
): AcceptTask {
  const { winner, base, tip, newClusterId, newTerm } = plan;
  const { names } = winner.view;
  assert(names !== null, 'a directory with a log has a name');
  const { segmentSizeBytes } = names;
  const entries = entriesBehind({ tip, term: newTerm, segmentSizeBytes }, appended);
  return {
    directory: winner.survivor.directory,
    newClusterId,
    newTerm,
    segmentSizeBytes,
    base,
    tip,
    findings,
    appended: appended.map(({ type, payload }) => ({
      type,
      payload: Buffer.from(payload).toString('hex'),
    })),
    snapshotIndex: entries.at(-1)?.desc.index ?? tip.index,
  };
}

/** The staging path of the snapshot, used until the superblock is set aside. */
export function stagedSnapshotOf({
  directory,
  snapshotIndex,
}: Pick<AcceptTask, 'directory' | 'snapshotIndex'>): string {
  return `${snapshotPath(directory, snapshotIndex)}.recovery`;
}

/** The task of an interrupted acceptance; null if there is none. */
export function unfinishedAcceptance(
  disk: Pick<Disk, 'sizeOf' | 'read'>,
  directory: string,
): Promise<AcceptTask | null> {
  return unfinishedOf<AcceptTask>(disk, directory, 'acceptLoss');
}

/**
 * Requires the staged snapshot. May be called again after a crash, with the task that `unfinishedAcceptance` reads.
 * @returns the last entry of the new log
 */
export function executeAcceptance(task: AcceptTask, world: RecoveryWorld): Promise<LogIndex> {
  const { disk } = world;
  return convertStore(
    {
      kind: 'acceptLoss',
      task,
      prepare: async (paths, old) => {
        await setFrontAside(disk, paths, task);
        await moveBase(disk, paths, task, old.identity.storeUuid);
      },
      complete: async () => {
        await condemnDatabase(disk, task);
        await publishSnapshot(disk, task);
      },
      append: () => appendAlone(task, world, (log) => missingOf(task, log)),
    },
    world,
  );
}

/** Sets segments aside front to back, in the order of a compaction. */
async function setFrontAside(disk: Disk, paths: LogPaths, { base }: AcceptTask): Promise<void> {
  const at = paths.at(base.generation);
  for (const name of await disk.list(at.data)) {
    const start = parseSegmentFileName(name);
    if (start === null || start >= base.desc.endOffset) continue;
    const path = at.segment(start);
    await disk.publish(path, `${path}${BEFORE_RECOVERY}`);
  }
}

async function moveBase(
  disk: Disk,
  paths: LogPaths,
  { base }: AcceptTask,
  storeUuid: string,
): Promise<void> {
  const file = await readOrEmpty(disk, paths.base);
  const aside = `${paths.base}${BEFORE_RECOVERY}`;
  const isMoved = sameBase(oldBaseOf(file), base);
  if (isMoved) return;
  await disk.writeFile(aside, file);
  const { generation, firstNote } = base;
  await disk.writeFile(paths.base, encodeBaseFile({ storeUuid, generation, firstNote, base }));
}

/** The old database reflects entries that no other member will get. All members must start from the snapshot. */
async function condemnDatabase(disk: Disk, { directory, newClusterId }: AcceptTask): Promise<void> {
  const databases = new DerivedDirectory(disk, directory);
  await databases.create();
  const why = `It was derived from the log before the cluster became ${newClusterId}`;
  await databases.condemn(await databases.current(), why);
}

async function publishSnapshot(disk: Disk, task: AcceptTask): Promise<void> {
  const path = snapshotPath(task.directory, task.snapshotIndex);
  const staged = stagedSnapshotOf(task);
  if ((await disk.sizeOf(staged)) !== null) return disk.publish(staged, path);
  if ((await disk.sizeOf(path)) !== null) return;
  throw new FatalError('logDamaged', `${staged} is missing: the node cannot start without it`);
}

function snapshotPath(directory: string, appliedIndex: LogIndex): string {
  return `${directory}/snapshots/${String(appliedIndex).padStart(20, '0')}.snap`;
}

/** The entries still to append; an interrupted attempt may have appended the first ones. */
function missingOf(
  task: AcceptTask,
  log: {
    readonly recovered: { readonly entries: readonly { readonly index: LogIndex }[] };
    readonly lastHeaderCrc: number;
  },
): readonly StoredEntry[] {
  const { tip, newTerm: term, segmentSizeBytes } = task;
  const payloads = task.appended.map(({ type, payload }) => ({
    type,
    payload: new Uint8Array(Buffer.from(payload, 'hex')),
  }));
  const wanted = entriesBehind({ tip, term, segmentSizeBytes }, payloads);
  const lastIndex = log.recovered.entries.at(-1)?.index ?? tip.index;
  const last = wanted.find(({ desc }) => desc.index === lastIndex);
  const expectedCrc = last === undefined ? tip.headerCrc : headerCrcOf(last.bytes);
  if (log.lastHeaderCrc !== expectedCrc) {
    throw new FatalError(
      'logDamaged',
      `${task.directory} ends with entry ${lastIndex}, which differs from the recovery plan`,
    );
  }
  return wanted.filter(({ desc }) => desc.index > lastIndex);
}
