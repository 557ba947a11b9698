/**
 * Reads one directory of a lost site without changing it: where it parts from the survivors, which later entries it can
 * read, and how far it proves them committed. Of the segments before the fork it reads only the indexes.
 */
import { clusterNameOf } from '../../../base/cluster-name.ts';
import { LogIndex, type NodeId, type Term } from '../../../base/units.ts';
import { decodeMembership } from '../../../protocol/log/membership-codec.ts';
import { incarnationOf } from '../../../raft/incarnation.ts';
import type { Membership } from '../../../raft/membership.ts';
import { decodeHead, headSizeBytesIn } from '../../log/index/index-file.ts';
import type { SegmentFile } from '../../log/walk/segment-source.ts';
import { durableIndexOf, isOfEntry } from '../disaster-recovery/directory-log.ts';
import { chainAt, type SurveyOptions } from '../disaster-recovery/survivor.ts';
import { dumpLog } from '../inspect/dump-log.ts';
import { fileHead } from '../inspect/read-disk.ts';
import { type StoreView, segmentHeaderIn, viewStore } from '../inspect/store-view.ts';
import { conflictOf, type EntryRun } from './entry-runs.ts';
import { NotReconcilable, type SurvivingHistory } from './surviving-history.ts';

/** Holds the field that says how large the head of an index is. */
const INDEX_START_SIZE_BYTES = 64;

export interface OldLog {
  readonly directory: string;
  readonly nodeId: NodeId;
  /** The first entry of each segment, ascending. */
  readonly segmentStarts: readonly LogIndex[];
  /** The entry before those that were read, whose contents may be gone. */
  readonly before: EntryRun;
  /** The intact entries from shortly before the fork on. Damage leaves gaps between the runs. */
  readonly runs: readonly EntryRun[];
  /** The last entry that is known, intact or `before`. */
  readonly last: EntryRun;
  /** Entries up to here were durable in this directory, whether they can be read or not. */
  readonly durableIndex: LogIndex;
  readonly provenCommitIndex: LogIndex;
  /** The last entry that the survivors have too; null if no term of this log proves one. */
  readonly shared: { readonly index: LogIndex; readonly term: Term } | null;
  /** null for the founding membership, which a directory does not hold. */
  readonly membership: Membership | null;
}

/** @throws NotReconcilable */
export async function readOldLog(
  options: SurveyOptions,
  history: SurvivingHistory,
): Promise<OldLog> {
  const { disk, directory } = options;
  const view = await viewStore(disk, directory);
  const { identity, commitHint } = superblockOf(view, directory, history);
  const segmentStarts: LogIndex[] = [];
  const { found } = view.base;
  let membership = found.kind === 'base' ? found.record.base.desc?.membership.membership : null;
  let before = runOf(view.begin);
  let previous: SegmentFile | null = null;
  let isSkipping = true;
  for (const segment of view.segments) {
    const header = await segmentHeaderIn(disk, segment);
    if (header !== null) segmentStarts.push(header.startIndex);
    if (previous !== null && isSkipping) {
      const last = header && { index: LogIndex(header.startIndex - 1), term: header.prevTerm };
      const isKept = last !== null && last.index <= history.keptUpTo(last.term);
      const head = isKept ? await indexHeadOf(disk, view, previous) : null;
      isSkipping = last !== null && head?.last.index === last.index;
      if (last !== null && head !== null && isSkipping) {
        before = runOf(last);
        membership = membershipIn(head.configs.at(-1)?.payload) ?? membership;
      }
    }
    previous = segment;
  }
  const tail = await readFrom(options, LogIndex(before.lastIndex + 1));
  const known = [before, ...tail.runs];
  const shared = sharedOf(known, history);
  const log: OldLog = {
    directory,
    nodeId: identity.nodeId,
    segmentStarts,
    before,
    runs: tail.runs,
    last: tail.runs.at(-1) ?? before,
    durableIndex: durableIndexOf(view),
    provenCommitIndex: LogIndex(Math.max(view.begin.index, commitHint, tail.provenIndex)),
    shared,
    membership: tail.membership ?? membership ?? null,
  };
  await requireSameHistory(options, log, history);
  return log;
}

function superblockOf(view: StoreView, directory: string, history: SurvivingHistory) {
  const superblock = view.superblock.newest;
  if (superblock === null) throw new NotReconcilable(`${directory} has no valid superblock`);
  const { clusterId, groupId } = superblock.identity;
  // The heir of a lost group knows only the cluster's name, unless it has seen a restore of that group.
  const ids = history.isLost ? [clusterId, clusterNameOf(clusterId)] : [clusterId];
  if (ids.includes(history.clusterId) && groupId === history.groupId) return superblock;
  throw new NotReconcilable(
    `${directory} belongs to broker group ${groupId} of cluster ${clusterId}, not to ${history.groupId} of ${history.clusterId}`,
  );
}

async function indexHeadOf(disk: SurveyOptions['disk'], view: StoreView, segment: SegmentFile) {
  const path = view.paths.index(segment.startOffset);
  const start = await fileHead(disk, path, INDEX_START_SIZE_BYTES);
  const sizeBytes = headSizeBytesIn(start.bytes);
  return sizeBytes === 0 ? null : decodeHead((await fileHead(disk, path, sizeBytes)).bytes);
}

async function readFrom(options: SurveyOptions, from: LogIndex) {
  const runs: { term: Term; firstIndex: LogIndex; lastIndex: LogIndex }[] = [];
  const found = { runs, provenIndex: 0, membership: null as Membership | null };
  let damagedIndex: LogIndex | null = null;
  await dumpLog({
    ...options,
    from,
    isLive: false,
    onEntry: ({ header: { desc, leaderCommit }, body }) => {
      const { index, term } = desc;
      const run = runs.at(-1);
      if (index === damagedIndex || index <= (run?.lastIndex ?? 0) || body.kind === 'bad') {
        return 'goOn';
      }
      if (run?.term === term && run.lastIndex + 1 === index) run.lastIndex = index;
      else runs.push({ term, firstIndex: index, lastIndex: index });
      found.provenIndex = Math.max(found.provenIndex, leaderCommit);
      if (desc.type === 'config') found.membership = membershipIn(body.payload) ?? found.membership;
      return 'goOn';
    },
    onDamage: (damage) => {
      if (isOfEntry(damage)) damagedIndex = damage.index;
    },
  });
  return found;
}

function runOf({ index, term }: { readonly index: LogIndex; readonly term: Term }): EntryRun {
  return { term, firstIndex: index, lastIndex: index };
}

function membershipIn(payload: Uint8Array | undefined): Membership | null {
  const decoded = payload === undefined ? null : decodeMembership(payload);
  return decoded?.kind === 'membership' ? decoded.membership : null;
}

function sharedOf(known: readonly EntryRun[], history: SurvivingHistory): OldLog['shared'] {
  const ends = known.map(({ term, lastIndex }) => ({
    term,
    index: LogIndex(Math.min(lastIndex, history.keptUpTo(term))),
  }));
  return ends.findLast(({ index }) => index > 0) ?? null;
}

/** Index and term name an entry only within one history. Two clusters may have one name, and a site may fail over twice. */
async function requireSameHistory(
  options: SurveyOptions,
  { before, directory, last, runs, shared }: OldLog,
  history: SurvivingHistory,
): Promise<void> {
  const other = new NotReconcilable(
    `${directory} has the same names as the running broker group, but a different history`,
  );
  const incarnation = incarnationOf(last.term);
  if (incarnation > history.incarnation) {
    throw new NotReconcilable(
      `${directory} records a later site failover than the running broker group, which may be the old site`,
    );
  }
  if (incarnation === history.incarnation) {
    if (shared === null || incarnationOf(shared.term) !== incarnation) throw other;
  } else if (history.forkAfter(incarnation) === null) {
    throw new NotReconcilable(
      `${directory} ends before a site failover whose log position was not recorded`,
    );
  }
  const run = history.runs.find(({ term }) => term === shared?.term);
  if (run === undefined || shared === null) return;
  if ((conflictOf([before, ...runs], history.runs) ?? Infinity) <= shared.index) throw other;
  const [index, crc] =
    shared.index >= run.lastIndex ? [run.lastIndex, run.lastCrc] : [run.firstIndex, run.firstCrc];
  if (index > shared.index) return;
  const ownCrc = (await chainAt(options, [index])).get(index);
  if (ownCrc !== undefined && ownCrc !== crc) throw other;
}
