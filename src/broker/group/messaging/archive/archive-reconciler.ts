/** The leader's side of the archive: records the archive's progress, and gives one archiver the lease (ADR-31). */

import { CorruptionError } from '../../../../base/errors.ts';
import { LruCache } from '../../../../base/lru-cache.ts';
import { LogIndex } from '../../../../base/units.ts';
import { ARCHIVE_NAME_LENGTH_MAX, NO_ARCHIVE } from '../../../../protocol/archive-url.ts';
import type {
  ArchiveLag,
  ArchiveReportRequest,
  ArchiveStanding,
} from '../../../../protocol/requests/archive.ts';
import { EntriesGone } from '../../../../store/log/commit-log.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { markOf, unarchivedCountOf, unarchivedMsOf } from './archived-end.ts';

/** An archiver reports every second. After this silence, another one takes over. */
const LEASE_MS = 4_000;
/** Archives of one broker group that are written at the same time. */
const URLS_MAX = 16;

/** Invariant: each archive URL is leased to at most one archiver at a time. Leases end with the leadership. */
export class ArchiveReconciler implements LeaderTask {
  readonly #context: GroupContext;
  /** Leases only save work. Two archivers that write at once do no harm. */
  readonly #leases = new LruCache<string, { readonly archiver: string; readonly atMs: number }>(
    URLS_MAX,
  );
  /** null while this node does not lead. */
  #heardMs: number | null = null;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  start(): void {
    this.#heardMs = this.#context.clock.monotonicMs();
  }

  stop(): void {
    this.#heardMs = null;
    this.#leases.clear();
  }

  /** null: this node does not lead, or the cluster has no archive. */
  lag(): ArchiveLag | null {
    const context = this.#context;
    const url = context.settings.get('archive');
    if (url === NO_ARCHIVE || this.#heardMs === null) return null;
    const silentMs = Math.round(context.clock.monotonicMs() - this.#heardMs);
    return {
      url,
      lagEntries: unarchivedCountOf(context),
      lagMs: unarchivedMsOf(context),
      silentMs,
      isBegun: markOf(context) !== null,
    };
  }

  handlers(): Handlers<'archiveReport'> {
    return { archiveReport: read((request) => this.#answer(request)) };
  }

  async #answer(request: ArchiveReportRequest): Promise<ArchiveStanding> {
    const context = this.#context;
    const { groupId, proposer, replica, settings, state, time } = context;
    const { url, archiver, end, keyFile = '', knownManifest } = request;
    const names = [url, archiver, end?.manifest ?? '', keyFile];
    if (names.some(({ length }) => length > ARCHIVE_NAME_LENGTH_MAX))
      throw new BrokerError(
        'badRequest',
        `A name can have at most ${ARCHIVE_NAME_LENGTH_MAX} characters.`,
      );
    const term = proposer.requireTerm();
    const { clusterId } = replica.status();
    const hasEnd = await this.#has(end);
    const markNow = () => (url === settings.get('archive') ? markOf(context) : undefined);
    const before = markNow();
    if (
      before !== undefined &&
      end !== null &&
      hasEnd === 'yes' &&
      knownManifest === (before?.manifest ?? '')
    ) {
      this.#heardMs &&= context.clock.monotonicMs();
      const { index, endOffset, manifest } = end;
      if (index > (before?.index ?? 0))
        await proposer.proposeCommand(term, {
          kind: 'archiveAdvance',
          index,
          endOffset,
          manifest,
          clusterId,
          url,
          ...(keyFile !== '' && { keyFile }),
        });
    }
    const mark = markNow() ?? null;
    return {
      kind: 'archiveStanding',
      clusterId,
      brokerGroup: groupId,
      term,
      // The entry that records the mark must not trigger another write, or an idle group would keep writing.
      lastIndex: LogIndex(
        mark !== null && unarchivedCountOf(context) === 0 ? mark.index : state.appliedIndex,
      ),
      atMs: time.nowMs(),
      firstIndex: state.logStart.index,
      hasEnd,
      turn: this.#leaseOf(request),
      requiredUrl: settings.get('archive'),
      recordedManifest: mark?.manifest ?? '',
      brokerGroups: [...state.rows(brokerGroups).rows()].map(({ brokerGroup: name, heir }) => {
        return { name, isRetired: heir !== '' };
      }),
    };
  }

  async #has(end: ArchiveReportRequest['end']): Promise<ArchiveStanding['hasEnd']> {
    const { replica, state } = this.#context;
    // A restored broker group shares old entries with the group that it replaces, but archives under a new cluster id.
    if (end?.clusterId !== replica.status().clusterId) return 'unknown';
    if (end.index > state.appliedIndex) return 'no';
    try {
      const headerCrc = await replica.log.readHeaderCrc(end.index);
      if (headerCrc === null) return 'unknown';
      return headerCrc === end.headerCrc ? 'yes' : 'no';
    } catch (error) {
      // The scrubber repairs damage, and the next report names a later entry.
      if (!(error instanceof EntriesGone || error instanceof CorruptionError)) throw error;
      return 'unknown';
    }
  }

  #leaseOf({ url, archiver }: ArchiveReportRequest): ArchiveStanding['turn'] {
    const [last, atMs] = [this.#leases.get(url), this.#context.clock.monotonicMs()];
    const isTaken = last !== undefined && last.archiver !== archiver && atMs - last.atMs < LEASE_MS;
    if (archiver === '' || isTaken) return 'other';
    this.#leases.set(url, { archiver, atMs });
    return last?.archiver === archiver ? 'same' : 'new';
  }
}
