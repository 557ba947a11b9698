/**
 * Reads the superblock and the base of a directory, or creates a store in an empty one.
 *
 * Files that the base excludes are leftovers: segments of an interrupted compaction, and directories of other
 * generations from an interrupted snapshot installation. They are removed only after the log that the base names
 * has been found whole, so that a stale base removes nothing (H5). Without a readable base, only a log that is
 * complete from its origin is opened (H6).
 */
import { FatalError } from '../../../base/errors.ts';
import { KIB } from '../../../base/sizes.ts';
import { LogIndex, type NodeId, PhysicalOffset, Term } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import type { StoreIdentity } from '../commit-log.ts';
import { MISSING_SEGMENTS_MAX, SEGMENT_SIZE_BYTES_MAX, SEGMENT_SIZE_BYTES_MIN } from '../limits.ts';
import { type BaseRecord, encodeBaseFile, originRecord, tipOfBase } from '../segments/log-base.ts';
import { INDEX_SUFFIX, type LogPaths } from '../segments/log-paths.ts';
import { isStorableName, parseSegmentFileName } from '../segments/segment.ts';
import {
  encodeSuperblock,
  newestSuperblock,
  SLOT_COUNT,
  SLOT_SIZE_BYTES,
  SUPERBLOCK_SIZE_BYTES,
  type Superblock,
} from '../segments/superblock.ts';
import { encodeRing, FIRST_NOTE } from '../segments/sync-watermark.ts';
import { assessBase, baseEvidence, segmentsIn } from './found-base.ts';

export interface LogIdentity {
  readonly clusterId: string;
  readonly groupId: string;
  readonly nodeId: NodeId;
  readonly segmentSizeBytes: number;
}

export interface StoreDirectory {
  readonly superblock: Superblock;
  readonly base: BaseRecord;
  /** One copy of the base, or the whole file, is damaged. */
  readonly isBaseDamaged: boolean;
  /** Paths of the generation that the base names. */
  readonly paths: LogPaths;
  readonly leftovers: Leftovers;
  /** Start offsets, contiguous from the end of the base to the last segment that exists. */
  readonly segments: readonly PhysicalOffset[];
  /** Actual sizes of the segments that are missing or too short. */
  readonly shortages: ReadonlyMap<PhysicalOffset, number>;
  /** The paths of all index files, in use or not. */
  readonly indexFiles: ReadonlySet<string>;
}

/** Files and directories that the base excludes. */
export interface Leftovers {
  readonly generations: readonly number[];
  readonly segments: readonly PhysicalOffset[];
}

export interface StoreRequest {
  readonly directory: string;
  readonly identity: LogIdentity;
  readonly mintUuid: () => string;
}

/** Segments end on pages, so that no two share one. */
const SEGMENT_SIZE_STEP_BYTES = 4 * KIB;

export function checkLogIdentity(identity: LogIdentity): void {
  const { clusterId, groupId, segmentSizeBytes } = identity;
  for (const name of [clusterId, groupId]) {
    if (isStorableName(name)) continue;
    throw new FatalError(
      'badConfiguration',
      `Cannot use ${JSON.stringify(name)} as the name of a cluster or broker group: it must have 1 to 256 bytes`,
    );
  }
  const fits =
    segmentSizeBytes >= SEGMENT_SIZE_BYTES_MIN &&
    segmentSizeBytes <= SEGMENT_SIZE_BYTES_MAX &&
    segmentSizeBytes % SEGMENT_SIZE_STEP_BYTES === 0;
  if (fits) return;
  throw new FatalError(
    'badConfiguration',
    `Cannot use segments of ${segmentSizeBytes} bytes: the size must be a multiple of ${SEGMENT_SIZE_STEP_BYTES} from ${SEGMENT_SIZE_BYTES_MIN} to ` +
      `${SEGMENT_SIZE_BYTES_MAX}`,
  );
}

/** Requires the directory's lock. */
export async function openStore(
  disk: Disk,
  paths: LogPaths,
  request: StoreRequest,
): Promise<StoreDirectory> {
  // A process killed between a rename and its sync leaves names that are not durable yet.
  await disk.syncDirectory(paths.directory);
  const file = await readOrEmpty(disk, paths.superblock);
  const superblock = newestSuperblock(file);
  if (superblock === null) return newStore(disk, paths, request, file.length > 0);
  const { segmentSizeBytes, storeUuid } = superblock.identity;
  checkSameIdentity(request, superblock.identity);
  const evidence = await baseEvidence(disk, paths);
  const baseFile = await readOrEmpty(disk, paths.base);
  const found = assessBase({ file: baseFile, storeUuid, ...evidence }, paths.base);
  if (found.kind === 'refuse') {
    const what = `Cannot open the log in ${paths.directory}: ${found.problem}`;
    throw new FatalError(
      'logDamaged',
      `${what}. Replace this node with one that has a new id and an empty directory`,
    );
  }
  const { record: base, isDamaged: isBaseDamaged } = found;
  const current = paths.at(base.generation);
  await disk.makeDirectory(current.data);
  await disk.syncDirectory(current.data);
  const start = tipOfBase(base.base).end;
  const names = await disk.list(current.data);
  const present = names.map(parseSegmentFileName).filter((segment) => segment !== null);
  const indexNames = names.filter((name) => name.endsWith(INDEX_SUFFIX));
  const indexFiles = new Set(indexNames.map((name) => `${current.data}/${name}`));
  const own = present.filter((segment) => segment >= start);
  const leftovers = {
    generations: evidence.generations.filter((generation) => generation !== base.generation),
    segments: present.filter((segment) => segment < start),
  };
  const survey = await surveySegments(disk, current, { start, found: own, segmentSizeBytes });
  return { superblock, base, isBaseDamaged, paths: current, leftovers, indexFiles, ...survey };
}

/** Removes segments front to back, as a compaction does. */
export async function removeLeftovers(
  disk: Disk,
  { paths, leftovers }: Pick<StoreDirectory, 'paths' | 'leftovers'>,
): Promise<void> {
  for (const segment of leftovers.segments) await disk.remove(paths.segment(segment));
  for (const generation of leftovers.generations) {
    await disk.removeDirectory(paths.at(generation).data);
  }
}

async function newStore(
  disk: Disk,
  paths: LogPaths,
  request: StoreRequest,
  isDamaged: boolean,
): Promise<StoreDirectory> {
  await disk.makeDirectory(paths.data);
  await disk.syncDirectory(paths.data);
  const { generations } = await baseEvidence(disk, paths);
  const isOther = generations.some((generation) => generation !== paths.generation);
  const isUsed = isOther || (await segmentsIn(disk, paths)).length > 0;
  if (isDamaged || isUsed) {
    throw new FatalError(
      'identityRefused',
      `Cannot open the store in ${request.directory}: ${paths.superblock} is ` +
        `${isDamaged ? 'damaged in both slots' : 'missing'}, so this replica no longer knows ` +
        'what it has voted for. Replace this node with one that has a new id and an empty directory',
    );
  }
  const superblock = await createStore(disk, paths, request);
  const base = originRecord(superblock.identity.storeUuid);
  const leftovers = { generations: [], segments: [] };
  const nothing = { leftovers, segments: [], shortages: new Map(), indexFiles: new Set<string>() };
  return { superblock, base, isBaseDamaged: false, paths, ...nothing };
}

/** Returns no bytes if the file does not exist. */
export async function readOrEmpty(
  disk: Pick<Disk, 'sizeOf' | 'read'>,
  path: string,
): Promise<Uint8Array> {
  const sizeBytes = await disk.sizeOf(path);
  return sizeBytes === null ? new Uint8Array(0) : disk.read(path, 0, sizeBytes);
}

/** The superblock comes last and appears whole: before it, the directory counts as empty. */
async function createStore(
  disk: Disk,
  paths: LogPaths,
  request: StoreRequest,
): Promise<Superblock> {
  const superblock: Superblock = {
    identity: { ...request.identity, storeUuid: request.mintUuid() },
    hardState: { term: Term(0), votedFor: null },
    bootCount: 0,
    commitHint: LogIndex(0),
    cleanEnd: null,
    bootIds: [],
    peers: new Map(),
    sequence: 1,
  };
  await disk.writeFile(paths.durableRing, encodeRing(FIRST_NOTE));
  await disk.writeFile(paths.base, encodeBaseFile(originRecord(superblock.identity.storeUuid)));
  const file = new Uint8Array(SUPERBLOCK_SIZE_BYTES);
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    file.set(encodeSuperblock(superblock), slot * SLOT_SIZE_BYTES);
  }
  await disk.writeFile(paths.superblock, file);
  return superblock;
}

function checkSameIdentity(request: StoreRequest, stored: StoreIdentity): void {
  const facts = ['clusterId', 'groupId', 'nodeId', 'segmentSizeBytes'] as const;
  for (const fact of facts) {
    if (stored[fact] === request.identity[fact]) continue;
    throw new FatalError(
      'identityRefused',
      `Cannot open the store in ${request.directory}: its ${fact} is ${stored[fact]}, ` +
        `but the configuration says ${request.identity[fact]}`,
    );
  }
}

interface SegmentsFound {
  /** Offset of the first expected segment. */
  readonly start: PhysicalOffset;
  readonly found: readonly PhysicalOffset[];
  readonly segmentSizeBytes: number;
}

/** Compares the existing segments with those expected between the base and the last existing one. */
async function surveySegments(
  disk: Disk,
  paths: LogPaths,
  { start: first, found, segmentSizeBytes }: SegmentsFound,
): Promise<Pick<StoreDirectory, 'segments' | 'shortages'>> {
  const segments: PhysicalOffset[] = [];
  const shortages = new Map<PhysicalOffset, number>();
  for (const start of found) {
    const sizeBytes = (await disk.sizeOf(paths.segment(start))) ?? 0;
    const place = (start - first) / segmentSizeBytes;
    const isOdd = !Number.isInteger(place) || place > found.length + MISSING_SEGMENTS_MAX;
    if (isOdd || sizeBytes > segmentSizeBytes) {
      throw new FatalError(
        'logDamaged',
        `Cannot open the log in ${paths.directory}: ${paths.segment(start)} has ${sizeBytes} bytes, but a segment must have ${segmentSizeBytes} bytes ` +
          'and start at a multiple of that size. Move the file away',
      );
    }
    for (let missing = first + segments.length * segmentSizeBytes; missing < start;) {
      segments.push(PhysicalOffset(missing));
      shortages.set(PhysicalOffset(missing), 0);
      missing += segmentSizeBytes;
    }
    segments.push(start);
    // A segment gets its name when its full size is durable, so a short one has been damaged since.
    if (sizeBytes < segmentSizeBytes) shortages.set(start, sizeBytes);
  }
  return { segments, shortages };
}
