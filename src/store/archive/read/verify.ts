/** Reads every byte of an archive, and names each object that is changed, missing or out of place. It needs no secret. */

import { CorruptionError } from '../../../base/errors.ts';
import { tipOfBase } from '../../log/segments/log-base.ts';
import { baseOf } from '../../offline/backup/backup-facts.ts';
import type { Archive, Read } from '../archive.ts';
import {
  type Data,
  dayRecord,
  FOLDER,
  HEAD_NAME,
  keysRecord,
  type Piece,
  pruneRecord,
  streamOfName,
} from '../format/records.ts';
import { dayStemOf } from './days.ts';

/** At most this many objects are named; all are counted. */
const NAMED_MAX = 1_000;
const DATA_NAME = /\/\d[\d-]+-[0-9a-f]{64}\.bin$/;

export interface StreamReport {
  readonly stream: string;
  /** The time ranges that can be restored. Each gap begins a new one. */
  readonly runs: { fromMs: number; untilMs: number }[];
  readonly last: Piece;
}

export interface VerifyOptions {
  /** Names that the cluster or an earlier report knows. */
  readonly expected: readonly string[];
  /** Also decrypts every block. */
  readonly hasKey: boolean;
  readonly signal: AbortSignal;
  readonly onBytes: (sizeBytes: number) => void;
}

export class Verification {
  readonly problems = new Set<string>();
  problemCount = 0;
  /** Objects that no manifest names: an interrupted write leaves them, and a running one has them. */
  readonly unnamed: string[] = [];
  readonly streams: StreamReport[] = [];
  lastDayName: string | null = null;
  dayCount = 0;
  /** Records from version 0.4.0. Another archive with the same signing key may have written them. */
  unprovenCount = 0;
  objectCount = 0;
  sizeBytes = 0;
  readonly #archive: Archive;
  readonly #options: VerifyOptions;
  readonly #keyIds = new Set<string>();

  private constructor(archive: Archive, options: VerifyOptions) {
    this.#archive = archive;
    this.#options = options;
  }

  /** @throws ArchiveRefusal, StoreError */
  static async of(archive: Archive, options: VerifyOptions): Promise<Verification> {
    const it = new Verification(archive, options);
    const known: readonly string[] = [HEAD_NAME, ...Object.values(FOLDER)];
    for (const name of await archive.store.list(''))
      if (!known.includes(name)) it.#add(`${name} is out of place`);
    for (const name of await archive.namesIn(FOLDER.keys))
      for (const id of (await it.#record(archive.record(keysRecord, name)))?.ids ?? [])
        it.#keyIds.add(id);
    for (const name of await archive.namesIn(FOLDER.prunes))
      await it.#record(archive.record(pruneRecord, name));
    const streams = new Set(
      [...(await it.#foldersIn(FOLDER.manifests, 2)), ...(await it.#foldersIn(FOLDER.data, 2))].map(
        streamOfName,
      ),
    );
    for (const stream of streams) await it.#stream(stream);
    await it.#days();
    await it.#ends();
    return it;
  }

  #add(problem: string): void {
    if (this.problems.has(problem)) return;
    if (++this.problemCount <= NAMED_MAX) this.problems.add(problem);
  }

  async #attempt<T>(reading: Promise<T>): Promise<T | null> {
    try {
      return await reading;
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.#add(error.message);
      return null;
    }
  }

  async #record<T>(reading: Promise<Read<T>>): Promise<Read<T> | null> {
    const record = await this.#attempt(reading);
    if (record?.isLabelled === false) this.unprovenCount++;
    return record;
  }

  /** An object where a folder belongs is out of place. */
  async #foldersIn(folder: string, depth: number): Promise<readonly string[]> {
    const folders: string[] = [];
    for (const name of await this.#archive.namesIn(folder)) {
      const isEmpty = (await this.#archive.store.list(name)).length === 0;
      if (isEmpty && (await this.#archive.store.get(name)) !== null)
        this.#add(`${name} is out of place`);
      else folders.push(...(depth === 1 ? [name] : await this.#foldersIn(name, depth - 1)));
    }
    return folders;
  }

  async #objects(objects: readonly Data[], named: Set<string>): Promise<void> {
    const { hasKey, onBytes, signal } = this.#options;
    for (const data of objects) {
      signal.throwIfAborted();
      named.add(data.name);
      const isKeyKnown = data.keyId === null || this.#keyIds.has(data.keyId);
      if (!isKeyKnown) this.#add(`${FOLDER.keys}/: the record of key ${data.keyId} is missing`);
      await this.#attempt(
        hasKey && isKeyKnown ? this.#archive.blocks(data) : this.#archive.storedBlocks(data),
      );
      const sizeBytes = data.blocks.reduce((sum, [each]) => sum + each, 0);
      this.objectCount++;
      this.sizeBytes += sizeBytes;
      onBytes(sizeBytes);
    }
  }

  #others(names: readonly string[], named: ReadonlySet<string>): void {
    for (const name of names) {
      if (named.has(name)) continue;
      if (!DATA_NAME.test(name)) this.#add(`${name} is out of place`);
      else if (this.unnamed.length < NAMED_MAX) this.unnamed.push(name);
    }
  }

  async #stream(stream: string): Promise<void> {
    const archive = this.#archive;
    const pruned = await archive.pruned();
    const folders = [
      ...(await this.#foldersIn(`${FOLDER.manifests}/${stream}`, 1)),
      ...(await this.#foldersIn(`${FOLDER.data}/${stream}`, 1)),
    ];
    const damaged = new Map<string, string>();
    const runs = new Runs();
    let last: Piece | null = null;
    for (const day of [...new Set(folders.map((folder) => folder.split('/').at(-1)))].sort()) {
      const named = new Set<string>();
      const names = (await archive.namesIn(`${FOLDER.manifests}/${stream}/${day}`)).filter(
        (name) => !pruned.has(name),
      );
      for await (const piece of archive.pieces(names)) {
        if ('error' in piece) {
          damaged.set(piece.name, piece.error.message);
          continue;
        }
        if (!piece.isLabelled) this.unprovenCount++;
        const { previous, entries, snapshot } = piece;
        if (previous !== null && previous !== last?.name && !pruned.has(previous))
          await this.#attempt(archive.piece(previous));
        for (const name of piece.discarded) damaged.delete(name);
        await this.#objects([...(entries ? [entries] : []), ...(snapshot?.objects ?? [])], named);
        runs.add(piece);
        last = piece;
      }
      this.#others(await archive.namesIn(`${FOLDER.data}/${stream}/${day}`), named);
    }
    for (const problem of damaged.values()) this.#add(problem);
    if (last !== null) this.streams.push({ stream, runs: runs.all, last });
  }

  async #days(): Promise<void> {
    const archive = this.#archive;
    const firstName = dayStemOf((await archive.pruned()).firstDay);
    const [names, named] = [await archive.namesIn(FOLDER.days), new Set<string>()];
    for (const name of names.filter((each) => each.endsWith('.json'))) {
      named.add(name);
      const record = name < firstName ? null : await this.#record(archive.record(dayRecord, name));
      if (record === null) continue;
      const { day, objects, previous } = record;
      if (!name.startsWith(`${dayStemOf(day)}-`)) this.#add(`${name} is out of place`);
      if (!record.isLabelled && archive.head.id !== undefined)
        this.#add(`${name} is out of place: it is from version 0.4.0, and this archive is newer`);
      if (previous !== null && previous >= firstName && !named.has(previous))
        this.#add(`${previous} is missing`);
      await this.#objects(objects, named);
      if (this.lastDayName?.startsWith(dayStemOf(day)) !== true) this.dayCount++;
      this.lastDayName = name;
    }
    this.#others(names, named);
  }

  async #ends(): Promise<void> {
    const archive = this.#archive;
    const pruned = await archive.pruned();
    for (const name of this.#options.expected) {
      const isPruned = name.startsWith(FOLDER.days)
        ? name < dayStemOf(pruned.firstDay)
        : pruned.has(name);
      if (!isPruned && (await archive.store.get(name)) === null)
        this.#add(`${name} is missing: the end is cut off`);
    }
    const rows = this.streams.flatMap(({ last }) => last.brokerGroups);
    const accounted = new Set([
      ...this.streams.map(({ last }) => last.groupId),
      ...rows.flatMap(({ name, retiredIndex }) => (retiredIndex === null ? [] : name)),
    ]);
    for (const { name } of rows)
      if (!accounted.has(name)) this.#add(`${FOLDER.manifests}/${name}/ is missing`);
  }
}

/** A run can be restored from its first snapshot whose whole log it has. */
class Runs {
  readonly all: StreamReport['runs'] = [];
  #open: StreamReport['runs'][number] | null = null;
  #firstIndex: number | null = null;

  add({ from, isFirst, snapshot, untilMs }: Piece): void {
    if (isFirst) [this.#open, this.#firstIndex] = [null, null];
    this.#firstIndex ??= from.index;
    if (this.#open !== null) this.#open.untilMs = untilMs;
    else if (snapshot !== null && tipOfBase(baseOf(snapshot.base)).index >= this.#firstIndex) {
      this.#open = { fromMs: untilMs, untilMs };
      this.all.push(this.#open);
    }
  }
}
