/** Appends to the chain of manifests of one stream. An object is in the store before the manifest that names it. */
import type { LogIndex } from '../../../base/units.ts';
import {
  type BackupNode,
  BackupNodeFailure,
  type BackupOffer,
} from '../../../protocol/nodes/backup.ts';
import type { ArchiveStanding } from '../../../protocol/requests/archive.ts';
import { tipOfBase } from '../../log/segments/log-base.ts';
import {
  type BackupIdentity,
  jsonOfBase,
  jsonOfMembership,
  jsonOfSnapshot,
} from '../../offline/backup/backup-facts.ts';
import { entryAfter } from '../../offline/backup/log-writer.ts';
import { summarizeSnapshot } from '../../offline/backup/snapshot-file.ts';
import {
  type Data,
  FOLDER,
  type ManifestRecord,
  manifestStemOf,
  type Piece,
  stemOf,
  streamOf,
} from '../format/records.ts';
import type { ArchiveLimits } from '../limits.ts';
import type { ArchiveWriter } from './archive-writer.ts';
import { type Carried, PieceBuilder, savedOffsets } from './piece-builder.ts';

export interface StreamOptions {
  readonly writer: ArchiveWriter;
  readonly limits: ArchiveLimits;
  readonly signal: AbortSignal;
  /** Called after each manifest. @returns whether to continue */
  readonly onWritten: (piece: Piece) => Promise<boolean>;
}

/** Where a run begins. */
export type Beginning = Carried & BackupIdentity;

export function beginningOf(offer: BackupOffer, { brokerGroups }: ArchiveStanding): Beginning {
  const { clusterId, groupId, segmentSizeBytes, base, foundation } = offer;
  return {
    clusterId,
    groupId,
    segmentSizeBytes,
    to: { ...tipOfBase(base), messageCount: 0 },
    memberships: [jsonOfMembership(foundation)],
    brokerGroups: brokerGroups.map(({ name, isRetired }) => ({
      name,
      sinceIndex: 0,
      retiredIndex: isRetired ? 0 : null,
    })),
    logStartOffset: 0,
    runIndex: tipOfBase(base).index,
  };
}

type Contents = Pick<ManifestRecord, 'from' | 'untilMs' | 'entries' | 'snapshot' | 'lastSnapshot'> &
  Beginning;

/** A writer must be replaced after a failure, because it may have gathered more than it has written. */
export class StreamWriter {
  tip: Piece | null;
  discarded: readonly string[];
  readonly #options: StreamOptions;
  readonly #saved = savedOffsets();

  constructor(options: StreamOptions, tip: Piece | null, discarded: readonly string[]) {
    this.#options = options;
    this.tip = tip;
    this.discarded = discarded;
  }

  /**
   * Copies the entries up to `lastIndex`, and ends with a manifest of `atMs`, even without entries. The next piece is
   * gathered while one is being written.
   *
   * @param start the tip, or the beginning of a new run
   * @throws BackupNodeFailure, CorruptionError, StoreError
   */
  async copy(
    node: BackupNode,
    holder: string,
    start: Beginning,
    { lastIndex, atMs }: { readonly lastIndex: LogIndex; readonly atMs: number },
  ): Promise<void> {
    const { limits, signal } = this.#options;
    const { clusterId, groupId, segmentSizeBytes } = start;
    const builderAfter = (carried: Carried, latestMs: number) =>
      new PieceBuilder(carried, { latestMs, nowMs: atMs }, this.#saved, limits);
    const isNewRun = start !== this.tip;
    let builder = builderAfter(start, this.tip?.untilMs ?? 0);
    let writing: readonly Promise<boolean>[] = [];
    const write = async (untilMs: number): Promise<boolean> => {
      const before = writing.at(-1) ?? Promise.resolve(true);
      const isFirst = isNewRun && builder.from === start.to;
      const next = this.#put(
        { clusterId, groupId, segmentSizeBytes },
        builder,
        untilMs,
        isFirst,
        before,
      );
      // A failure of `next` is thrown by the following `write`, or below.
      next.catch(() => undefined);
      writing = [before, next];
      builder = builderAfter(builder.carried, untilMs);
      return before;
    };
    try {
      const { index, headerCrc: prevHeaderCrc } = start.to;
      const pull = { holder, firstIndex: index + 1, lastIndex, prevHeaderCrc, bytesPerSecond: 0 };
      for await (const bytes of index < lastIndex ? node.entries(pull, signal) : []) {
        for (let at = 0; at < bytes.length;) {
          if (builder.isFull && !(await write(builder.latestMs))) return;
          const entry = entryAfter(builder.carried.to, bytes, at, segmentSizeBytes);
          builder.add(entry);
          at += entry.bytes.length;
        }
      }
      if (builder.carried.to.index < lastIndex)
        throw new BackupNodeFailure('lost', 'its stream of entries ended early');
      await write(Math.max(atMs, builder.latestMs));
    } finally {
      await Promise.allSettled(writing);
      await Promise.all(writing);
    }
  }

  /** @param offer its snapshot lies within the run @throws BackupNodeFailure, CorruptionError, StoreError */
  async copySnapshot(
    node: BackupNode,
    holder: string,
    tip: Piece,
    { snapshot: info, base }: BackupOffer,
  ): Promise<void> {
    const { limits, signal, writer } = this.#options;
    const stem = stemOf(FOLDER.data, streamOf(tip), tip.untilMs);
    const objects: Data[] = [];
    async function* stored() {
      const chunks: Uint8Array[] = [];
      let count = 0;
      for await (const chunk of node.snapshotChunks(
        { holder, snapshot: info, number: 0, bytesPerSecond: 0 },
        signal,
      )) {
        const isLast = ++count === info.chunkCount;
        if (chunks.push(chunk) === limits.blockCountMax || isLast)
          objects.push(await writer.putData(stem, chunks.splice(0)));
        yield chunk;
      }
    }
    const summary = await summarizeSnapshot(stored());
    const snapshot = { info: jsonOfSnapshot(info), base: jsonOfBase(base), ...summary, objects };
    const lastSnapshot = { index: info.appliedIndex, atMs: tip.untilMs };
    const memberships = tip.memberships.slice(-1);
    await this.#append(
      { ...tip, memberships, from: tip.to, entries: null, snapshot, lastSnapshot },
      false,
    );
  }

  async #put(
    identity: BackupIdentity,
    builder: PieceBuilder,
    untilMs: number,
    isFirst: boolean,
    before: Promise<boolean>,
  ): Promise<boolean> {
    const { blocks, ...built } = builder.finish() ?? { blocks: null };
    const stem = stemOf(FOLDER.data, streamOf(identity), untilMs);
    const data = blocks && (await this.#options.writer.putData(stem, blocks));
    if (!(await before)) return false;
    const entries = data && { lastIndexes: [], linkBlocks: [], ...data, ...built };
    const lastSnapshot = isFirst ? null : (this.tip?.lastSnapshot ?? null);
    return this.#append(
      {
        ...identity,
        ...builder.carried,
        from: builder.from,
        untilMs,
        entries,
        snapshot: null,
        lastSnapshot,
      },
      isFirst,
    );
  }

  async #append(
    {
      name: _,
      isLabelled,
      ...contents
    }: Contents & { readonly name?: string; readonly isLabelled?: boolean },
    isFirst: boolean,
  ): Promise<boolean> {
    const { tip } = this;
    const manifest: ManifestRecord = {
      kind: 'manifest',
      ...contents,
      sequence: (tip?.sequence ?? 0) + 1,
      previous: tip?.name ?? null,
      isFirst,
      fromMs: tip?.untilMs ?? 0,
      discarded: [...this.discarded],
    };
    const name = await this.#options.writer.putRecord(manifestStemOf(manifest), manifest);
    this.tip = { ...manifest, name };
    this.discarded = [];
    return this.#options.onWritten(this.tip);
  }
}
