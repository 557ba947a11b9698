/**
 * Opens derived state, or starts it anew when what is there cannot be used: it is rebuilt by replay of
 * the log, which it never overrules.
 *
 * The database lives in `derived/<number>/`, the highest number being the current one. One that cannot be
 * used is left where it is, for diagnosis, and the next number begins empty. Whether the log
 * still has the next entry that it needs is not asked here: see derived-home.ts.
 */

import { assert } from '../../base/assert.ts';
import { FatalError } from '../../base/errors.ts';
import type { TaskProgress } from '../../base/task-progress.ts';
import type { LogIndex } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import { LEVEL_OF } from '../../protocol/level-of.ts';
import { NewerRecord } from '../../protocol/wire/newer-record.ts';
import type { ApplyRules } from './apply-rules.ts';
import { DerivedDirectory } from './derived-directory.ts';
import type { DerivedState } from './derived-state.ts';
import type { RoomWait } from './disk-full-retry.ts';
import { COMMANDS } from './features/commands.ts';
import { DatabaseGuard } from './kv/database-guard.ts';
import { END_KEY, FIRST_KEY, TABLE } from './kv/key-codec.ts';
import type { KvStore } from './kv/kv-store.ts';
import { LmdbKvStore } from './kv/lmdb-kv-store.ts';
import { DERIVED_FORMAT_VERSION } from './limits.ts';
import { decodeMeta, FRESH_META, type Meta } from './meta-row.ts';
import { StateMachine } from './state-machine.ts';
import { DEDUP_WINDOW_BOUNDS, type DedupWindowBounds } from './tables/messages/dedup-window.ts';

export type SetAsideReason =
  /** LMDB's pages or our own rows cannot be decoded. */
  | 'unreadable'
  /** Another version of this program wrote the database. */
  | 'otherFormat'
  /** The database has more entries than the log: the log lost some, or the database belongs to another log. */
  | 'aheadOfLog'
  /** The database was found to differ from those of the other replicas. */
  | 'diverged';

export type DerivedEvent =
  | {
      readonly kind: 'databaseSetAside';
      readonly why: SetAsideReason;
      readonly details: string;
      /** null if the caller supplied the store, which was cleared instead. */
      readonly directory: string | null;
    }
  /** The disk is full, so the commit is retried until there is room. Applied state stays readable. */
  | { readonly kind: 'commitWaitsForRoom' }
  /** Reported before the read or commit fails. The owner creates the file at `markPath` and ends the process. */
  | { readonly kind: 'databaseDamaged'; readonly error: FatalError; readonly markPath: string }
  /** Nothing can be committed any more; the next flush throws. */
  | { readonly kind: 'commitFailed'; readonly error: Error };

interface CommonOptions {
  readonly onEvent: (event: DerivedEvent) => void;
  /** Last entry that the log holds durably. */
  readonly durableIndexMax: LogIndex;
  /** For tests: the defaults are part of the format. */
  readonly windowBounds?: DedupWindowBounds;
  /** Without this option, a commit that finds no room fails. */
  readonly roomWait?: RoomWait;
  /** Without a clock, a crash loop does not lead to a check of the database (database-guard.ts). */
  readonly clock?: Pick<Clock, 'wallMs'>;
  /** Progress of the check of the database, if there is one. */
  readonly onProgress?: (progress: TaskProgress) => void;
  /** For tests: production leaves it out. */
  readonly rules?: ApplyRules;
}

export type OpenDerivedStateOptions = CommonOptions &
  (
    | {
        /** Directory of the replica; `derived/` is created in it. */
        readonly directory: string;
        readonly disk: Disk;
      }
    | { readonly kv: KvStore }
  );

/**
 * @throws FatalError when not even an empty database can be opened
 * @throws NewerRecord when the group has a feature level that this program does not support
 */
export async function openDerivedState(options: OpenDerivedStateOptions): Promise<DerivedState> {
  if ('kv' in options) return openOnStore(options, options.kv);
  const directory = new DerivedDirectory(options.disk, options.directory);
  await directory.create();
  const number = await directory.current();
  const current = directory.pathOf(number);
  const opened = await openIn(options, directory, number);
  if (opened.kind === 'ready') return opened.state;
  const { why, details } = opened;
  options.onEvent({ kind: 'databaseSetAside', why, details, directory: current });

  const nextNumber = await directory.next();
  const next = directory.pathOf(nextNumber);
  const fresh = await openIn(options, directory, nextNumber);
  if (fresh.kind === 'ready') return fresh.state;
  throw new FatalError('diskFailed', `Cannot create a database in ${next}: ${fresh.details}`);
}

async function openIn(
  options: CommonOptions & { readonly disk: Disk },
  directory: DerivedDirectory,
  number: number,
): Promise<Exclude<Opened, { kind: 'newer' }>> {
  const { disk, onEvent } = options;
  const condemned = await directory.whyCondemned(number);
  if (condemned !== null)
    return { kind: 'unusable', why: 'diverged', details: condemned, store: null };
  const path = directory.pathOf(number);
  const guard = new DatabaseGuard(disk, path, options.clock ?? null);
  const refusal = (await directory.whyDamaged(number)) ?? (await guard.begin(options.onProgress));
  if (refusal !== null)
    return { kind: 'unusable', why: 'unreadable', details: refusal, store: null };
  // Damage that is met while opening sets the database aside at once.
  let inUse: DerivedState | null = null;
  const onDamage = (error: FatalError): void => {
    if (inUse !== null)
      onEvent({ kind: 'databaseDamaged', error, markPath: directory.damageMarkOf(number) });
  };
  const afterClose = () => guard.closed();
  const addsChecksums = () => inUse !== null && inUse.admin.featureLevel >= LEVEL_OF.rowChecksums;
  const storeOptions = { durableCommits: false, disk, onDamage, afterClose, addsChecksums };
  const opened = tryOpen(options, () => new LmdbKvStore(path, storeOptions));
  if (opened.kind === 'ready') inUse = opened.state;
  await guard.end();
  if (opened.kind !== 'ready') await opened.store?.close();
  return orThrowNewer(opened);
}

function orThrowNewer(opened: Opened): Exclude<Opened, { kind: 'newer' }> {
  if (opened.kind === 'newer') throw opened.error;
  return opened;
}

async function openOnStore(options: CommonOptions, store: KvStore): Promise<DerivedState> {
  const opened = orThrowNewer(tryOpen(options, () => store));
  if (opened.kind === 'ready') return opened.state;
  await store.clear();
  const { why, details } = opened;
  options.onEvent({ kind: 'databaseSetAside', why, details, directory: null });
  const meta = metaOf(store);
  assert(!('foreignVersion' in meta), 'what was just made is of our format');
  return stateOn(options, store, meta);
}

type Opened =
  | { readonly kind: 'ready'; readonly state: DerivedState }
  | {
      readonly kind: 'unusable';
      readonly why: SetAsideReason;
      readonly details: string;
      readonly store: KvStore | null;
    }
  /** The database is left unchanged, so that a newer program can continue with it. */
  | { readonly kind: 'newer'; readonly error: NewerRecord; readonly store: KvStore };

function tryOpen(options: CommonOptions, openStore: () => KvStore): Opened {
  let store: KvStore | null = null;
  try {
    store = openStore();
    const meta = metaOf(store);
    if ('foreignVersion' in meta) {
      if (meta.foreignVersion > DERIVED_FORMAT_VERSION) {
        return { kind: 'newer', error: new NewerRecord(null, 'the format of the state'), store };
      }
      const details = `format ${meta.foreignVersion}`;
      return { kind: 'unusable', why: 'otherFormat', details, store };
    }
    if (meta.appliedIndex > options.durableIndexMax) {
      const details = `applied ${meta.appliedIndex}, log ends at ${options.durableIndexMax}`;
      return { kind: 'unusable', why: 'aheadOfLog', details, store };
    }
    const state = stateOn(options, store, meta);
    const { levelMax } = options.rules?.commands ?? COMMANDS;
    if (state.admin.featureLevel <= levelMax) return { kind: 'ready', state };
    const error = new NewerRecord(
      state.admin.featureLevel,
      'the feature level of the broker group',
    );
    return { kind: 'newer', error, store };
  } catch (error) {
    // LMDB reports damage as a plain Error; rows that make no sense are RangeError or InvariantError.
    // In every case the database is rebuilt from the log.
    if (!(error instanceof Error)) throw error;
    return { kind: 'unusable', why: 'unreadable', details: error.message, store };
  }
}

/** An empty store is fresh; one with rows but without the meta row has an unknown format. */
function metaOf(store: KvStore): Meta | { readonly foreignVersion: number } {
  const value = store.get(TABLE.meta);
  if (value !== null) return decodeMeta(value);
  for (const _row of store.range(FIRST_KEY, END_KEY)) return { foreignVersion: 0 };
  return FRESH_META;
}

function stateOn(options: CommonOptions, store: KvStore, meta: Meta): DerivedState {
  return new StateMachine({
    store,
    meta,
    windowBounds: options.windowBounds ?? DEDUP_WINDOW_BOUNDS,
    onCommitFailed: (error) => options.onEvent({ kind: 'commitFailed', error }),
    roomWait: options.roomWait ?? null,
    rules: options.rules,
    onCommitWaits: () => options.onEvent({ kind: 'commitWaitsForRoom' }),
  });
}
