/**
 * Keeps the archive of one broker group current. The leader says how far the log is committed, and a follower gives the
 * entries. Nothing here is needed after a restart: the store has the chain, and the log has the mark (ADR-31).
 */
import { CorruptionError } from '../../../base/errors.ts';
import { LogIndex } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import {
  type BackupNode,
  BackupNodeFailure,
  type BackupOffer,
} from '../../../protocol/nodes/backup.ts';
import type { ArchiveReportRequest, ArchiveStanding } from '../../../protocol/requests/archive.ts';
import { incarnationOf } from '../../../raft/incarnation.ts';
import { orDamage } from '../archive.ts';
import { isAfter, type Piece, streamOf } from '../format/records.ts';
import { ArchiveRefusal } from '../format/seal.ts';
import { type ArchiveLimits, SOURCE_REST_MS, TIME_SLACK_MS } from '../limits.ts';
import { lastPieceOf } from '../read/chain.ts';
import type { ArchiveWriter } from './archive-writer.ts';
import { beginningOf, StreamWriter } from './stream-writer.ts';

export interface FollowerOptions {
  readonly writer: ArchiveWriter;
  readonly url: string;
  /** Names this process. */
  readonly archiver: string;
  /** If false, this archiver writes even while another archiver has the lease. */
  readonly needsLease: boolean;
  readonly ask: (request: ArchiveReportRequest) => Promise<ArchiveStanding>;
  /** The nodes to read from, preferred ones first. */
  readonly nodes: () => Promise<readonly BackupNode[]>;
  readonly limits: ArchiveLimits;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onEvent: (event: FollowerEvent) => void;
}

export type FollowerEvent =
  | { readonly kind: 'written'; readonly piece: Piece }
  /** The entries between the two indexes expired before they were archived. */
  | { readonly kind: 'gap'; readonly afterIndex: number; readonly firstIndex: number }
  /** A failover has lost the archived entries after this one. They stay in the archive, beside the chain. */
  | { readonly kind: 'forked'; readonly afterIndex: number }
  | { readonly kind: 'nodeFailed'; readonly node: string; readonly why: string };

export class Follower {
  /** The leader's last answer. */
  standing: ArchiveStanding | null = null;
  readonly #options: FollowerOptions;
  /** null: the end of the chain has to be read from the store. */
  #stream: StreamWriter | null = null;
  #knownManifest = '';
  #copiedMs = Number.NEGATIVE_INFINITY;
  #offeredMs = Number.NEGATIVE_INFINITY;
  /** In the last round, no node had the next entries any more. */
  #isGone = false;
  #resting = new Map<string, number>();

  constructor(options: FollowerOptions) {
    this.#options = options;
  }

  get tip(): Piece | null {
    return this.#stream?.tip ?? null;
  }

  /**
   * Writes what is due.
   *
   * @param provenMs the archive should reach this time, even without new entries: a restore needs all broker groups
   * @returns false if another archiver has the lease
   * @throws ArchiveRefusal, BackupNodeFailure, CorruptionError, StoreError, and what `ask` throws
   */
  async round(provenMs: number): Promise<boolean> {
    const { clock, limits } = this.#options;
    const found = await this.#settle();
    if (found === null) return false;
    const { standing, stream } = found;
    if (standing.atMs > clock.wallMs() + TIME_SLACK_MS)
      throw new ArchiveRefusal(
        `the clock of the leader of ${standing.brokerGroup} is far ahead of this machine's`,
        'synchronize the clocks',
      );
    const { tip } = stream;
    const wantedMs = Math.max(provenMs, standing.atMs - limits.idlePeriodMs);
    const isBehind = tip === null || tip.to.index < standing.lastIndex || tip.untilMs < wantedMs;
    const isSoon =
      clock.monotonicMs() - this.#copiedMs < limits.periodMs && provenMs < Number.POSITIVE_INFINITY;
    if (tip?.lastSnapshot && (!isBehind || isSoon)) return true;
    this.#copiedMs = clock.monotonicMs();
    await this.#fromAny(standing, stream);
    return true;
  }

  /** Finds the manifest after which the leader's log continues. @returns null if another archiver has the lease */
  async #settle() {
    let standing = await this.#report();
    if (!this.#mayWrite(standing)) {
      this.#stream = null;
      return null;
    }
    const own = this.tip;
    const isCurrent =
      own !== null &&
      own.clusterId === standing.clusterId &&
      standing.turn !== 'new' &&
      standing.recordedManifest === this.#knownManifest;
    let stream = this.#stream;
    if (stream === null || !isCurrent) {
      stream = await this.#load(standing);
      standing = await this.#report();
    }
    for (let isForked = false; ; isForked = true) {
      const { tip } = stream;
      if (tip === null || standing.hasEnd !== 'no') {
        if (isForked) this.#options.onEvent({ kind: 'forked', afterIndex: tip?.to.index ?? 0 });
        return { standing, stream };
      }
      this.#stream = null;
      if (incarnationOf(tip.to.term) >= incarnationOf(standing.term)) {
        throw new ArchiveRefusal(
          `entry ${tip.to.index} of ${standing.brokerGroup} is not the archived one: this is another cluster with the id ${tip.clusterId}`,
          'give each cluster its own archive',
        );
      }
      stream = this.#open(
        tip.previous === null ? null : await this.#options.writer.archive.piece(tip.previous),
        [],
      );
      standing = await this.#report();
    }
  }

  #mayWrite({ turn }: ArchiveStanding): boolean {
    return turn !== 'other' || !this.#options.needsLease;
  }

  async #load({
    brokerGroup,
    clusterId,
    recordedManifest,
  }: ArchiveStanding): Promise<StreamWriter> {
    const { archive } = this.#options.writer;
    this.#stream = null;
    const { damaged, piece } = await lastPieceOf(
      archive,
      streamOf({ groupId: brokerGroup, clusterId }),
    );
    const recorded =
      recordedManifest === ''
        ? null
        : await orDamage(recordedManifest, archive.piece(recordedManifest));
    if (recorded !== null && 'error' in recorded) {
      throw new ArchiveRefusal(
        `${brokerGroup} has recorded entries as archived, but ${recorded.error.message}`,
        'mount or repair the archive. To continue without the lost entries, set the cluster setting archive to off, then set it again',
      );
    }
    this.#knownManifest = recordedManifest;
    const isRecordedLater = recorded !== null && (piece === null || isAfter(recorded.to, piece.to));
    return this.#open(isRecordedLater ? recorded : piece, damaged);
  }

  #open(tip: Piece | null, discarded: readonly string[]): StreamWriter {
    const { limits, onEvent, signal, writer } = this.#options;
    const onWritten = async (piece: Piece): Promise<boolean> => {
      onEvent({ kind: 'written', piece });
      const standing = await this.#report();
      return this.#mayWrite(standing) && standing.hasEnd !== 'no';
    };
    this.#stream = new StreamWriter({ writer, limits, signal, onWritten }, tip, discarded);
    return this.#stream;
  }

  async #report(): Promise<ArchiveStanding> {
    const { archiver, ask, url } = this.#options;
    const { tip } = this;
    const end = tip && {
      index: tip.to.index,
      endOffset: tip.to.end,
      headerCrc: tip.to.headerCrc,
      manifest: tip.name,
      clusterId: tip.clusterId,
    };
    const standing = await ask({
      kind: 'archiveReport',
      url,
      archiver,
      end,
      knownManifest: this.#knownManifest,
    });
    if (standing.recordedManifest === tip?.name) this.#knownManifest = tip.name;
    this.standing = standing;
    return standing;
  }

  async #fromAny(standing: ArchiveStanding, first: StreamWriter): Promise<void> {
    const { clock, nodes, onEvent, signal } = this.#options;
    this.#resting = new Map(
      [...this.#resting].filter(([, atMs]) => clock.monotonicMs() - atMs < SOURCE_REST_MS),
    );
    const all = (await nodes()).toSorted(
      (a, b) => (this.#resting.get(a.name) ?? -1) - (this.#resting.get(b.name) ?? -1),
    );
    let stream = first;
    let failure: Error = new BackupNodeFailure('lost', 'no node is known');
    let isGone = false;
    for (const node of all) {
      try {
        await this.#from(node, standing, stream);
        this.#isGone = false;
        return;
      } catch (error) {
        const isOfNode = error instanceof BackupNodeFailure || error instanceof CorruptionError;
        if (!isOfNode || signal.aborted) this.#stream = null;
        signal.throwIfAborted();
        if (!isOfNode) throw error;
        isGone ||= error instanceof BackupNodeFailure && error.reason === 'gone';
        this.#resting.set(node.name, clock.monotonicMs());
        onEvent({ kind: 'nodeFailed', node: node.name, why: error.message });
        [stream, failure] = [this.#open(stream.tip, stream.discarded), error];
      }
    }
    this.#isGone = isGone;
    throw failure;
  }

  async #from(node: BackupNode, standing: ArchiveStanding, stream: StreamWriter): Promise<void> {
    const { archiver: holder, onEvent, signal } = this.#options;
    const begin = async () => {
      const offer = await node.begin({ holder, firstIndex: 0, snapshot: null }, signal);
      if (offer.clusterId === standing.clusterId && offer.groupId === standing.brokerGroup)
        return offer;
      throw new BackupNodeFailure('refused', `it belongs to ${offer.clusterId}/${offer.groupId}`);
    };
    const beginRun = async (): Promise<void> => {
      const start = beginningOf(await begin(), standing);
      const afterIndex = stream.tip?.to.index;
      if (start.to.index >= standing.lastIndex || start.to.index <= (afterIndex ?? -1))
        throw new BackupNodeFailure('refused', 'its log does not begin where the leader says');
      if (afterIndex !== undefined)
        onEvent({ kind: 'gap', afterIndex, firstIndex: start.to.index + 1 });
      await stream.copy(node, holder, start, standing);
    };
    const { tip } = stream;
    // Reads keep no pin alive if their holder name differs from the one given to `begin`.
    await (tip === null ? beginRun() : stream.copy(node, `${holder}+`, tip, standing)).catch(
      (error: unknown) => {
        const isGone = error instanceof BackupNodeFailure && error.reason === 'gone';
        const isExpired = stream.tip !== null && stream.tip.to.index + 1 < standing.firstIndex;
        return isGone && isExpired && this.#isGone ? beginRun() : Promise.reject(error);
      },
    );
    const last = stream.tip;
    if (last !== null && last.to.index >= standing.lastIndex)
      await this.#snapshot(node, stream, last, begin);
  }

  async #snapshot(
    node: BackupNode,
    stream: StreamWriter,
    last: Piece,
    begin: () => Promise<BackupOffer>,
  ): Promise<void> {
    const { archiver: holder, clock, limits } = this.#options;
    const known = last.lastSnapshot;
    const isFresh = (atMs: number, nowMs: number) => nowMs - atMs < limits.snapshotPeriodMs;
    if (
      known &&
      (isFresh(known.atMs, last.untilMs) || isFresh(this.#offeredMs, clock.monotonicMs()))
    )
      return;
    const offer = await begin();
    const { appliedIndex } = offer.snapshot;
    if ((offer.base.desc?.last.index ?? 0) < last.runIndex)
      throw new BackupNodeFailure('refused', 'its snapshot is older than the archived log');
    if (appliedIndex > last.to.index) {
      const { atMs, lastIndex } = await this.#report();
      await stream.copy(node, holder, last, {
        atMs,
        lastIndex: LogIndex(Math.max(lastIndex, appliedIndex)),
      });
    }
    const end = stream.tip ?? last;
    if (appliedIndex > end.to.index) return;
    if (appliedIndex > (known?.index ?? -1)) await stream.copySnapshot(node, holder, end, offer);
    this.#offeredMs = clock.monotonicMs();
  }
}
