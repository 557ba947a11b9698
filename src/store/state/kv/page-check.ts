/**
 * Checks the structure of a database that nobody has open: every page of the commit that LMDB would open.
 * On a damaged page LMDB may abort, read outside its map, or say that a row is absent.
 *
 * Pages have no checksums, so other bytes inside a value pass. `mq-raft verify` finds those.
 */

import { viewOf } from '../../../base/bytes.ts';
import { CorruptionError } from '../../../base/errors.ts';
import type { TaskProgress } from '../../../base/task-progress.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';
import { CHECKED_PAGES_AT_ONCE } from '../limits.ts';
import {
  headerOf,
  type LmdbMeta,
  type LmdbNode,
  META_SIZE_BYTES,
  metaOf,
  NODE_KIND,
  nodesOf,
  PAGE_HEADER_SIZE_BYTES,
  PAGE_KIND,
  PAGE_SIZES_BYTES,
  wordAt,
} from './lmdb-format.ts';

const WORD_SIZE_BYTES = 8;
const OVERFLOW_NODE_SIZE_BYTES = 3 * WORD_SIZE_BYTES;

interface DatabaseFile {
  readonly disk: Pick<Disk, 'read'>;
  readonly path: string;
  readonly sizeBytes: number;
  readonly onProgress?: ((progress: TaskProgress) => void) | undefined;
}

interface Walk extends DatabaseFile {
  readonly meta: LmdbMeta;
  readonly tree: 'rows' | 'free';
  readonly onLeaf: (rowCount: number) => void;
}

/** A page, and what its parent says about it. */
interface Subtree {
  readonly number: number;
  /** 1 for a leaf. */
  readonly height: number;
  /** from <= key < to; null: no bound. */
  readonly from: Uint8Array | null;
  readonly to: Uint8Array | null;
}

/** @returns the first damage found, in words, or null */
export async function checkPages(file: DatabaseFile): Promise<string | null> {
  try {
    const meta = await syncedMeta(file);
    if (meta === null) return null;
    const total = meta.rows.rowCount + meta.free.rowCount;
    let done = 0;
    const onLeaf = (rowCount: number): void => {
      done += rowCount;
      file.onProgress?.({ kind: 'database-check', unit: 'rows', done, total });
    };
    for (const tree of ['rows', 'free'] as const) {
      const { root: number, depth: height, rowCount } = meta[tree];
      const walk = { ...file, meta, tree, onLeaf };
      const found =
        number === null ? 0 : await rowsIn(walk, { number, height, from: null, to: null });
      if (found !== rowCount) return `${found} of ${rowCount} rows are in its tree`;
    }
    return null;
  } catch (error) {
    // Through LMDB's map, an unreadable sector is a SIGBUS.
    const isUnreadable = error instanceof DiskError && error.code === 'EIO';
    if (!isUnreadable && !(error instanceof CorruptionError)) throw error;
    return error.message;
  }
}

/** The meta record that `safeRestore` opens. Pages of later commits may be missing after a power cut. */
async function syncedMeta({ disk, path }: DatabaseFile): Promise<LmdbMeta | null> {
  const { pageSizeBytes } = metaOf(await disk.read(path, 0, META_SIZE_BYTES));
  demand(PAGE_SIZES_BYTES.includes(pageSizeBytes), 0, 'names no page size');
  let newest: LmdbMeta | null = null;
  for (const at of [0, pageSizeBytes / 2, pageSizeBytes]) {
    const bytes = await disk.read(path, at, META_SIZE_BYTES);
    demand(bytes.length === META_SIZE_BYTES, 1, 'is outside the file');
    const meta = metaOf(bytes);
    if (meta.isSynced && meta.txn > (newest?.txn ?? 0)) newest = meta;
  }
  demand(newest === null || newest.pageSizeBytes === pageSizeBytes, 0, 'names another page size');
  return newest;
}

async function rowsIn(walk: Walk, { number, height, from, to }: Subtree): Promise<number> {
  const isLeaf = height === 1;
  const kind = isLeaf ? PAGE_KIND.leaf : PAGE_KIND.branch;
  const page = await readPage(walk, { number, kind, pageCount: 1 });
  const nodes = nodesOf(page) ?? [];
  demand(nodes.length > 0, number, 'has no usable nodes');
  // The first key of a branch is not used.
  const keys = (isLeaf ? nodes : nodes.slice(1)).map(({ key }) => key);
  demand(areInOrder(walk, keys, { from, to }), number, 'has keys out of order');
  if (isLeaf) {
    for (const node of nodes) {
      const isPlain = node.kind === NODE_KIND.plain;
      demand(isPlain || node.kind === NODE_KIND.overflow, number, 'has a node of unknown kind');
      const end = node.valueAt + (isPlain ? node.valueSizeBytes : OVERFLOW_NODE_SIZE_BYTES);
      demand(end <= page.length, number, 'has a value that does not fit');
      const held = page.subarray(node.valueAt, end);
      const start = isPlain ? held : await overflowStart(walk, node, held);
      demand(walk.tree === 'rows' || isPageList(node, start), number, 'lists too many free pages');
    }
    walk.onLeaf(nodes.length);
    return nodes.length;
  }
  const children = nodes.map(({ child, key }, i) => ({
    number: child,
    height: height - 1,
    from: i === 0 ? from : key,
    to: nodes[i + 1]?.key ?? to,
  }));
  const step = height === 2 ? CHECKED_PAGES_AT_ONCE : 1;
  let rowCount = 0;
  for (let i = 0; i < children.length; i += step) {
    const counts = await Promise.all(children.slice(i, i + step).map((each) => rowsIn(walk, each)));
    for (const count of counts) rowCount += count;
  }
  return rowCount;
}

/** @returns the first of the pages */
async function readPage(
  { disk, path, sizeBytes, meta }: Walk,
  { number, kind, pageCount }: Record<'number' | 'kind' | 'pageCount', number>,
): Promise<Uint8Array> {
  const end = number + pageCount;
  const isInside = end <= meta.lastPage + 1 && end * meta.pageSizeBytes <= sizeBytes;
  demand(isInside, number, 'is outside the file');
  const page = await disk.read(path, number * meta.pageSizeBytes, meta.pageSizeBytes);
  const header = headerOf(page);
  // LMDB would take a page of a later transaction for its own, and write into the read-only map.
  const isRight = header.number === number && header.kind === kind && header.txn <= meta.txn;
  demand(isRight, number, 'has a wrong header');
  return page;
}

/** @param place the part of the node that names the pages */
async function overflowStart(walk: Walk, node: LmdbNode, place: Uint8Array): Promise<Uint8Array> {
  const view = viewOf(place);
  const [number, pageCount] = [wordAt(view, 0), wordAt(view, 2 * WORD_SIZE_BYTES)];
  const roomBytes = pageCount * walk.meta.pageSizeBytes - PAGE_HEADER_SIZE_BYTES;
  demand(node.valueSizeBytes <= roomBytes, number, 'is too short for its value');
  const page = await readPage(walk, { number, kind: PAGE_KIND.overflow, pageCount });
  return page.subarray(PAGE_HEADER_SIZE_BYTES);
}

/** A page list is a count, followed by at least that many words. */
function isPageList({ valueSizeBytes }: LmdbNode, start: Uint8Array): boolean {
  if (valueSizeBytes < WORD_SIZE_BYTES) return false;
  return (1 + wordAt(viewOf(start), 0)) * WORD_SIZE_BYTES <= valueSizeBytes;
}

function areInOrder(
  { tree }: Walk,
  keys: readonly Uint8Array[],
  { from, to }: Pick<Subtree, 'from' | 'to'>,
): boolean {
  // Lists of free pages are ordered by transaction number, not by bytes.
  if (tree === 'free') return keys.every(({ length }) => length === WORD_SIZE_BYTES);
  return keys.every((key, i) => {
    const next = keys[i + 1] ?? to;
    if (key.length === 0 || (i === 0 && from !== null && Buffer.compare(key, from) < 0))
      return false;
    return next === null || Buffer.compare(key, next) < 0;
  });
}

function demand(isSo: boolean, pageNumber: number, otherwise: string): void {
  if (!isSo) throw new CorruptionError(`page ${pageNumber} ${otherwise}`);
}
