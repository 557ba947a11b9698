/** The signed records of an archive, and the names of its objects (docs/format/archive.md). */
import * as z from 'zod';
import { dayText } from '../../../base/parse-day.ts';
import { LogIndex, PhysicalOffset, Term } from '../../../base/units.ts';

export const ARCHIVE_FORMAT_VERSION = 1;
export const HEAD_NAME = 'ARCHIVE.json';
export const FOLDER = {
  manifests: 'manifests',
  data: 'data',
  keys: 'keys',
  days: 'days',
  prunes: 'prunes',
} as const;

const count = z.int().min(0);
const sha256 = z.string().regex(/^[0-9a-f]{64}$/);
/** The pattern allows no name that could lead out of the archive. */
const objectName = z.string().regex(/^[\w@-]+(\/[\w-][\w.@-]*)+$/);

export const headRecord = z.object({
  kind: z.literal('archive'),
  formatVersion: count,
  cluster: z.string(),
  publicKey: z.string().regex(/^[\w-]{43}$/),
  isEncrypted: z.boolean(),
  /** Tells the archives of one signing key apart. Version 0.4.0 wrote none. */
  id: z.string().optional(),
});

/** The members by which every other record names its archive and its place. Version 0.4.0 wrote none. */
export const recordLabel = z.object({
  archive: z.string().optional(),
  /** The name of its object, without the hash. */
  place: z.string().optional(),
});

/** The data keys, encrypted with the key of a key file. */
export const keysRecord = z.object({
  kind: z.literal('keys'),
  ids: z.array(z.string()).min(1),
  sealed: z.string(),
});

/** An object of blocks, one after the other. */
const data = z.object({
  name: objectName,
  /** null if the object is not encrypted. */
  keyId: z.string().nullable(),
  blocks: z.array(z.tuple([count, sha256])),
});

/** The position after an entry. `messageCount` is counted from the beginning of the run. */
const position = z.object({
  index: count.transform(LogIndex),
  term: count.transform(Term),
  end: count.transform(PhysicalOffset),
  headerCrc: count,
  messageCount: count,
});

export const manifestRecord = z.object({
  kind: z.literal('manifest'),
  clusterId: z.string(),
  groupId: z.string(),
  segmentSizeBytes: count,
  sequence: count,
  previous: objectName.nullable(),
  /** The piece begins a run: the entries before it are missing. */
  isFirst: z.boolean(),
  /** The entry before the run. */
  runIndex: count,
  /** The `untilMs` of the previous manifest. */
  fromMs: count,
  /** The entries up to `to` were written by then, and every later one was acknowledged after it. */
  untilMs: count,
  from: position,
  to: position,
  /** The membership in force at `from`, then those among the piece's entries, in the JSON of backups. */
  memberships: z.array(z.unknown()).min(1),
  /** The broker groups, with the indexes in this log at which each joined and retired; 0: before the run. */
  brokerGroups: z.array(
    z.object({ name: z.string(), sinceIndex: count, retiredIndex: count.nullable() }),
  ),
  /** The object has the blocks of entries, followed by the shards of their index. */
  entries: data.extend({ lastIndexes: z.array(count), linkBlocks: z.array(count) }).nullable(),
  /** Where the live log began after these entries, as far as the run has seen it move. */
  logStartOffset: count,
  snapshot: z
    .object({
      info: z.unknown(),
      base: z.unknown(),
      stateDigest: z.string(),
      topicCount: count,
      groupCount: count,
      objects: z.array(data),
    })
    .nullable(),
  /** The newest snapshot of the run. */
  lastSnapshot: z.object({ index: count, atMs: count }).nullable(),
  /** Manifests that were damaged when this one was written, and that it replaces. */
  discarded: z.array(objectName),
});

export const dayRecord = z.object({
  kind: z.literal('day'),
  day: count,
  previous: objectName.nullable(),
  isBalanced: z.boolean(),
  objects: z.array(data),
});

/** What `archive prune` has removed: in each stream the names before the given one, and the days before `firstDay`. */
export const pruneRecord = z.object({
  kind: z.literal('prune'),
  atMs: count,
  firstDay: count,
  firstNames: z.record(z.string(), z.string()),
});

export type Head = z.infer<typeof headRecord>;
export type Data = z.infer<typeof data>;
export type Position = z.infer<typeof position>;
export type DayRecord = z.infer<typeof dayRecord>;
export type Prune = z.infer<typeof pruneRecord>;
export type ManifestRecord = z.infer<typeof manifestRecord>;
export type Piece = ManifestRecord & { readonly name: string };

export function archiveIdOf({ cluster, id }: Head): string {
  return id ?? cluster;
}

/** One history of one broker group. A restored group has a new one. */
export function streamOf({ clusterId, groupId }: Pick<Piece, 'clusterId' | 'groupId'>): string {
  return `${groupId}/${clusterId}`;
}

export function groupOfStream(stream: string): string {
  return stream.slice(0, stream.indexOf('/'));
}

/** The beginning of a name. In one stream, names sort by time. */
export function stemOf(folder: string, stream: string, atMs: number): string {
  return `${folder}/${stream}/${dayText(atMs)}/${String(atMs).padStart(13, '0')}`;
}

export function manifestStemOf(manifest: ManifestRecord): string {
  const stem = stemOf(FOLDER.manifests, streamOf(manifest), manifest.untilMs);
  return `${stem}-${String(manifest.sequence).padStart(10, '0')}`;
}

export function timeOfName(name: string): number {
  return Number(/\/(\d{13})-[^/]*$/.exec(name)?.[1] ?? Number.NaN);
}

export function streamOfName(name: string): string {
  return name.split('/').slice(1, 3).join('/');
}

/** Compares in Raft's order, so that the log after a failover comes after the one that it replaces. */
export function isAfter(
  a: Pick<Position, 'term' | 'index'>,
  b: Pick<Position, 'term' | 'index'>,
): boolean {
  return a.term === b.term ? a.index > b.index : a.term > b.term;
}
