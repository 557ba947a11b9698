/**
 * Looks one row up in the file of an LMDB environment, without LMDB: the library opens its lock file for
 * writing, maps pages it trusts, and ends the process over a damaged one. Here every number is checked
 * and nothing is written.
 */
import {
  hasSignature,
  headerOf,
  type LmdbMeta,
  type LmdbNode,
  META_SIZE_BYTES,
  metaOf,
  NODE_KIND,
  nodesOf,
  PAGE_KIND,
  PAGE_SIZES_BYTES,
} from '../../state/kv/lmdb-format.ts';
import type { ReadDisk } from './read-disk.ts';

/** An LMDB tree is never deeper: that would take 2^32 pages. */
const DATABASE_DEPTH_MAX = 32;

export type DatabaseRow =
  | { readonly kind: 'row'; readonly value: Uint8Array }
  | { readonly kind: 'absent' }
  | { readonly kind: 'unreadable'; readonly why: string };

export async function databaseRow(
  disk: ReadDisk,
  path: string,
  key: Uint8Array,
): Promise<DatabaseRow> {
  const meta = await newestMeta(disk, path);
  if (meta === null) return { kind: 'unreadable', why: 'its meta pages are not those of LMDB' };
  if (meta.rows.root === null) return { kind: 'absent' };
  let pageNumber = meta.rows.root;
  for (let depth = 0; depth < DATABASE_DEPTH_MAX; depth++) {
    const at = pageNumber * meta.pageSizeBytes;
    const page = Number.isSafeInteger(at) ? await disk.read(path, at, meta.pageSizeBytes) : null;
    const nodes = page === null || page.length < meta.pageSizeBytes ? null : nodesOf(page);
    if (page === null || nodes === null) {
      return { kind: 'unreadable', why: `its page ${pageNumber} is invalid` };
    }
    const { kind } = headerOf(page);
    if (kind === PAGE_KIND.leaf) return leafRow(page, nodes, key);
    // The last child whose keys begin at or before the key; the first one's key is not looked at.
    const node = nodes.findLast((each, i) => i === 0 || Buffer.compare(each.key, key) <= 0);
    if (kind !== PAGE_KIND.branch || node === undefined) {
      return { kind: 'unreadable', why: `its page ${pageNumber} is not part of the tree` };
    }
    pageNumber = node.child;
  }
  return { kind: 'unreadable', why: 'its tree has no leaf' };
}

async function newestMeta(disk: ReadDisk, path: string): Promise<LmdbMeta | null> {
  let newest: LmdbMeta | null = null;
  // The second meta page lies one page behind the first, whatever size a page has.
  for (const at of [0, ...PAGE_SIZES_BYTES]) {
    const bytes = await disk.read(path, at, META_SIZE_BYTES);
    const meta = hasSignature(bytes) ? metaOf(bytes) : null;
    if (meta === null || !PAGE_SIZES_BYTES.includes(meta.pageSizeBytes)) continue;
    if (at !== 0 && at !== meta.pageSizeBytes) continue;
    if (newest === null || meta.txn > newest.txn) newest = meta;
  }
  return newest;
}

function leafRow(page: Uint8Array, nodes: readonly LmdbNode[], key: Uint8Array): DatabaseRow {
  const node = nodes.find((each) => Buffer.compare(each.key, key) === 0);
  if (node === undefined) return { kind: 'absent' };
  const valueEnd = node.valueAt + node.valueSizeBytes;
  // The wanted row is too small for overflow pages.
  if (node.kind !== NODE_KIND.plain || valueEnd > page.length) {
    return { kind: 'unreadable', why: 'the row has an unexpected format' };
  }
  return { kind: 'row', value: page.slice(node.valueAt, valueEnd) };
}
