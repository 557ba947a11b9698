/** What is in `derived/`: which database is the current one, and how far it has applied the log. */

import { InvariantError } from '../../../base/assert.ts';
import type { LogIndex, Term } from '../../../base/units.ts';
import { DiskError } from '../../../io/disk.ts';
import { linkedDirectory } from '../../state/derived-link.ts';
import { TABLE } from '../../state/kv/key-codec.ts';
import { BORDER_KEY, verifiedValue } from '../../state/kv/row-checksums.ts';
import { decodeMeta } from '../../state/meta-row.ts';
import { type DatabaseRow, databaseRow } from './lmdb-file.ts';

const INVALID_ROW = 'its progress row is invalid';

import type { ReadDisk } from './read-disk.ts';

export type AppliedView =
  | { readonly kind: 'applied'; readonly index: LogIndex; readonly term: Term }
  /** The next start builds the database from the log. */
  | { readonly kind: 'fresh' }
  | { readonly kind: 'unreadable'; readonly why: string };

export interface DerivedView {
  /** Path of the current database; null if there is none yet. */
  readonly path: string | null;
  readonly sizeBytes: number;
  readonly applied: AppliedView;
  /** Databases with lower numbers, which were set aside. */
  readonly setAside: readonly string[];
  /** Unfinished attempts to open the database, caused by a killed start or a damaged file. */
  readonly openAttempts: number;
}

export async function viewDerived(disk: ReadDisk, directory: string): Promise<DerivedView> {
  const home = await linkedDirectory(disk, directory);
  const parent = `${home}/derived`;
  if (home !== directory && (await disk.sizeOf(home)) === null) {
    const applied = {
      kind: 'unreadable',
      why: 'it is missing or its disk is not mounted',
    } as const;
    return { path: home, sizeBytes: 0, applied, setAside: [], openAttempts: 0 };
  }
  const numbers = (await disk.list(parent))
    .filter((name) => /^[1-9]\d{0,8}$/.test(name))
    .map(Number)
    .sort((a, b) => b - a);
  const [current] = numbers;
  if (current === undefined) {
    const applied = { kind: 'fresh' } as const;
    return { path: null, sizeBytes: 0, applied, setAside: [], openAttempts: 0 };
  }
  const path = `${parent}/${current}`;
  const sizeBytes = (await disk.sizeOf(`${path}/data.mdb`)) ?? 0;
  return {
    path,
    sizeBytes,
    applied: sizeBytes === 0 ? { kind: 'fresh' } : await appliedIn(disk, `${path}/data.mdb`),
    setAside: numbers.slice(1).map((number) => `${parent}/${number}`),
    openAttempts: (await disk.sizeOf(`${path}.opening`)) ?? 0,
  };
}

async function appliedIn(disk: ReadDisk, path: string): Promise<AppliedView> {
  const row = await metaRow(disk, path);
  if (row.kind === 'absent') return { kind: 'fresh' };
  if (row.kind === 'unreadable') return row;
  try {
    const meta = decodeMeta(row.value);
    if ('foreignVersion' in meta) {
      return { kind: 'unreadable', why: `it has format ${meta.foreignVersion}` };
    }
    return { kind: 'applied', index: meta.appliedIndex, term: meta.appliedTerm };
  } catch (error) {
    // In a row without a checksum, damage can produce a number beyond 2^53.
    if (!(error instanceof InvariantError)) throw error;
    return { kind: 'unreadable', why: INVALID_ROW };
  }
}

async function metaRow(disk: ReadDisk, path: string): Promise<DatabaseRow> {
  try {
    const rowAt = (key: string) => databaseRow(disk, path, Buffer.from(key, 'latin1'));
    const [row, border] = [await rowAt(TABLE.meta), await rowAt(BORDER_KEY)];
    if (!('value' in row) || border.kind === 'absent') return row;
    const value = verifiedValue(TABLE.meta, row.value);
    return value === null ? { kind: 'unreadable', why: INVALID_ROW } : { ...row, value };
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    return { kind: 'unreadable', why: error.message };
  }
}
