/**
 * The file format of LMDB, for reading it without the library, which trusts every page and ends the process
 * over a damaged one. Numbers are in the byte order of the machine (little-endian here).
 *
 * Two meta pages, and a third meta record in the middle of the first, each name the roots of two trees: the
 * rows, and the free pages. Branch pages of (key, page) lead down to leaves of (key, value).
 *
 *     page: | number 8 | txn 8 | pad 2 | flags 2 | lower 2 | upper 2 | places of the nodes, 2 each ...
 *     node: | size or page, 2 + 2 | flags, or the top of the page number, 2 | key size 2 | key | value
 *
 * A large value is on overflow pages, behind one page header; its node holds | page 8 | txn 8 | page count 8 |.
 *
 * Source: mdb.c of the package lmdb, data version 2.
 */
import { viewOf } from '../../../base/bytes.ts';

export const PAGE_HEADER_SIZE_BYTES = 24;
export const PAGE_KIND = { branch: 0x01, leaf: 0x02, overflow: 0x04 } as const;
export const NODE_KIND = { plain: 0, overflow: 1 } as const;
export const PAGE_SIZES_BYTES: readonly number[] = [4096, 8192, 16_384, 32_768, 65_536];
export const META_SIZE_BYTES = PAGE_HEADER_SIZE_BYTES + 136;

const NODE_HEADER_SIZE_BYTES = 8;
const MAGIC = 0xbeefc0de;
const DATA_VERSION = 2;
const VERSION_MASK = 0xffff;
/** MDB_OVERLAPPINGSYNC: the record was written before its pages were synced. */
const META_UNSYNCED = 0x1000;
const NO_PAGE = 2n ** 64n - 1n;

export interface Tree {
  /** null if the tree is empty. */
  readonly root: number | null;
  readonly depth: number;
  readonly rowCount: number;
}

export interface LmdbMeta {
  readonly pageSizeBytes: number;
  readonly isSynced: boolean;
  readonly free: Tree;
  readonly rows: Tree;
  readonly lastPage: number;
  readonly txn: number;
}

export interface PageHeader {
  readonly number: number;
  readonly txn: number;
  readonly kind: number;
  /** Both offsets count from the end of the header. The places end at `lower`; the nodes begin at `upper`. */
  readonly lower: number;
  readonly upper: number;
}

export interface LmdbNode {
  readonly key: Uint8Array;
  /** The child page; only for a node of a branch. */
  readonly child: number;
  /** The remaining fields are only for a node of a leaf. */
  readonly kind: number;
  readonly valueAt: number;
  readonly valueSizeBytes: number;
}

/** The record in the middle of the first page has no such signature. */
export function hasSignature(meta: Uint8Array): boolean {
  if (meta.length < META_SIZE_BYTES) return false;
  const view = viewOf(meta.subarray(PAGE_HEADER_SIZE_BYTES));
  return (
    view.getUint32(0, true) === MAGIC && (view.getUint32(4, true) & VERSION_MASK) === DATA_VERSION
  );
}

/** Requires META_SIZE_BYTES. */
export function metaOf(bytes: Uint8Array): LmdbMeta {
  const view = viewOf(bytes.subarray(PAGE_HEADER_SIZE_BYTES));
  const treeAt = (at: number): Tree => ({
    root: view.getBigUint64(at + 40, true) === NO_PAGE ? null : wordAt(view, at + 40),
    depth: view.getUint16(at + 6, true),
    rowCount: wordAt(view, at + 32),
  });
  return {
    pageSizeBytes: view.getUint32(24, true),
    isSynced: (view.getUint16(28, true) & META_UNSYNCED) === 0,
    free: treeAt(24),
    rows: treeAt(72),
    lastPage: wordAt(view, 120),
    txn: wordAt(view, 128),
  };
}

export function headerOf(page: Uint8Array): PageHeader {
  const view = viewOf(page);
  return {
    number: wordAt(view, 0),
    txn: wordAt(view, 8),
    kind: view.getUint16(18, true),
    lower: view.getUint16(20, true),
    upper: view.getUint16(22, true),
  };
}

/** The nodes in key order; null if a number points outside the part of the page that holds nodes. */
export function nodesOf(page: Uint8Array): readonly LmdbNode[] | null {
  const view = viewOf(page);
  const { lower, upper } = headerOf(page);
  if (lower % 2 !== 0 || lower > upper || PAGE_HEADER_SIZE_BYTES + upper > page.length) return null;
  const nodes: LmdbNode[] = [];
  for (let placeAt = 0; placeAt < lower; placeAt += 2) {
    const place = view.getUint16(PAGE_HEADER_SIZE_BYTES + placeAt, true);
    const at = PAGE_HEADER_SIZE_BYTES + place;
    const keyAt = at + NODE_HEADER_SIZE_BYTES;
    if (place < upper || keyAt > page.length) return null;
    const valueAt = keyAt + view.getUint16(at + 6, true);
    if (valueAt > page.length) return null;
    const [valueSizeBytes, kind] = [view.getUint32(at, true), view.getUint16(at + 4, true)];
    const child = valueSizeBytes + kind * 2 ** 32;
    nodes.push({ key: page.subarray(keyAt, valueAt), child, kind, valueAt, valueSizeBytes });
  }
  return nodes;
}

/** The result is inexact above 2^53, which only damage can cause. */
export function wordAt(view: DataView, at: number): number {
  return view.getUint32(at, true) + view.getUint32(at + 4, true) * 2 ** 32;
}
