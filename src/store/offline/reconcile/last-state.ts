/**
 * The last state of a broker group that was declared lost, derived from its best log in a scratch database. Such a log is
 * lost as a whole, so it also has messages that were consumed, purged or deleted long ago. The state tells them apart.
 */
import { assert } from '../../../base/assert.ts';
import { advance, LogIndex, type Term } from '../../../base/units.ts';
import type { StoredMessage } from '../../../protocol/message/message-record.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import { incarnationOf } from '../../../raft/incarnation.ts';
import type { CommittedEntry, DerivedState } from '../../state/derived-state.ts';
import { replays } from '../../state/features/dead-letters/replay-table.ts';
import type { KvStore } from '../../state/kv/kv-store.ts';
import { openDerivedState } from '../../state/open-derived-state.ts';
import { SnapshotInstaller } from '../../state/snapshot/install-snapshot.ts';
import { HOLD_KIND } from '../../state/tables/holds/hold-table.ts';
import { chunksOf, newestSnapshotFrom } from '../disaster-recovery/found-snapshot.ts';
import { dumpLog } from '../inspect/dump-log.ts';
import type { ReadDisk } from '../inspect/read-disk.ts';
import type { LostBranch } from './lost-branches.ts';
import type { FoundMessage } from './record-roles.ts';
import { NotReconcilable } from './surviving-history.ts';

/** Entries applied between two waits for the database, which bounds the uncommitted rows in memory. */
const ENTRIES_PER_TURN = 1_024;

interface Source {
  readonly disk: ReadDisk;
  readonly signal: AbortSignal;
}

/** What a message was when its broker group ended. */
export type LastStanding = Pick<FoundMessage, 'form' | 'dueMs'> & { readonly isConsumed: boolean };

export class LastState {
  readonly #state: DerivedState;
  readonly #branch: LostBranch;

  private constructor(state: DerivedState, branch: LostBranch) {
    this.#state = state;
    this.#branch = branch;
  }

  /**
   * Applies entries up to the first gap in the branch.
   * @param store empty; the caller closes the result before it
   * @throws NotReconcilable if the branch does not begin with the first entry, and no snapshot makes up for that
   */
  static async of(branch: LostBranch, store: KvStore, source: Source): Promise<LastState> {
    const { pieces, sharedIndex, sources, unreadable } = branch;
    const lastIndex = (unreadable[0]?.from ?? (pieces.at(-1)?.lastIndex ?? sharedIndex) + 1) - 1;
    let appliedIndex = LogIndex(0);
    if (sharedIndex > 0) {
      const directories = sources.map(({ log }) => log.directory);
      const snapshot = await newestSnapshotFrom(source.disk, directories, sharedIndex);
      const { info } = snapshot ?? {};
      if (
        snapshot === null ||
        info === undefined ||
        info.appliedIndex > lastIndex ||
        info.logStart.index <= sharedIndex
      ) {
        throw new NotReconcilable(
          `${directories[0]} lacks an intact snapshot, or entries before it: give the directory of another node too`,
        );
      }
      const installer = await SnapshotInstaller.begin(store, chunksOf(source.disk, snapshot), null);
      appliedIndex = info.appliedIndex;
      await forEachEntry(branch, [info.logStart.index, appliedIndex], source, async (entry) => {
        installer.add(entry);
        if (installer.isFull) await installer.commit();
      });
      await installer.finish();
    }
    const state = await openDerivedState({
      kv: store,
      durableIndexMax: appliedIndex,
      // The next flush throws the error of a failed commit.
      onEvent: ({ kind }) => assert(kind === 'commitFailed', 'a database just made is usable'),
    });
    await forEachEntry(branch, [appliedIndex + 1, lastIndex], source, async (entry) => {
      state.apply(entry);
      if (entry.index % ENTRIES_PER_TURN === 0) await state.flushed();
    });
    return new LastState(state, branch);
  }

  /** Whether the state has applied this entry, or has begun after it. */
  covers({ index, term }: { readonly index: LogIndex; readonly term: Term }): boolean {
    const { pieces, sharedIndex } = this.#branch;
    const { appliedIndex, appliedTerm } = this.#state;
    if (index <= sharedIndex) return incarnationOf(term) === incarnationOf(appliedTerm);
    const piece = pieces.find(({ lastIndex }) => index <= lastIndex);
    return index <= appliedIndex && piece?.term === term;
  }

  /** null: the record is no longer in a queue or held. */
  standingOf({ holdId, message }: FoundMessage): LastStanding | null {
    const state = this.#state;
    const { physicalOffset, queueId, queueOffset, topic } = message;
    if (holdId === null) {
      const isStored =
        state.queueUnit(topic, queueId, queueOffset)?.physicalOffset === physicalOffset;
      return isStored ? { form: 'plain', dueMs: 0, isConsumed: this.#isConsumed(message) } : null;
    }
    const hold = state.holds.get(topic, state.holds.nameOf(topic, physicalOffset) ?? holdId);
    if (hold?.physicalOffset !== physicalOffset || hold.holdKind === HOLD_KIND.ended) return null;
    const isDelayed = hold.holdKind === HOLD_KIND.delivery;
    const form = isDelayed ? 'delayed' : hold.holdKind === HOLD_KIND.outbound ? 'plain' : 'half';
    return { form, dueMs: isDelayed ? hold.dueMs : 0, isConsumed: false };
  }

  close(): Promise<void> {
    return this.#state.close();
  }

  /** A topic without a consumer group still waits for one, and no broker knows what a broadcasting member has. */
  #isConsumed({ queueId, queueOffset, topic }: StoredMessage): boolean {
    const state = this.#state;
    const place = { topicNumber: state.topicNumber(topic), queueId, queueOffset };
    if (state.rows(replays).get(place) !== null) return true;
    const groups = state.groupsOf(topic);
    const hasFinished = (group: string): boolean => {
      if (state.tables.subscribers.isBroadcasting(group, topic)) return false;
      if (queueOffset >= (state.pulling.reset({ group, topic, queueId }) ?? Infinity)) return false;
      if (queueOffset < state.progress(group, topic, queueId).consumerOffset) return true;
      // A message of a message group may have been passed over, and wait for an earlier one.
      const { deliveries, nextOffset, order } = state.inFlightOf(group, topic, queueId);
      return (
        queueOffset < nextOffset && order.waitingCount === 0 && deliveries.at(queueOffset) === null
      );
    };
    return groups.length > 0 && groups.every(hasFinished);
  }
}

async function forEachEntry(
  { pieces }: LostBranch,
  [from, to]: readonly [number, number],
  source: Source,
  onEntry: (entry: CommittedEntry) => Promise<void>,
): Promise<void> {
  for (const { directory, firstIndex, lastIndex } of pieces) {
    const [first, last] = [Math.max(from, firstIndex), Math.min(to, lastIndex)];
    if (first > last) continue;
    await dumpLog({
      ...source,
      directory,
      from: LogIndex(first),
      isLive: false,
      onEntry: async ({ header: { desc }, body }) => {
        assert(body.kind === 'good', 'the entries of a piece can be read');
        const { index, term, type } = desc;
        const payloadOffset = advance(desc.physicalOffset, ENTRY_HEADER_SIZE_BYTES);
        // A copy, because the state keeps slices of it.
        await onEntry({ index, term, type, payloadOffset, payload: Uint8Array.from(body.payload) });
        return index >= last ? 'stop' : 'goOn';
      },
      onDamage: () => {},
    });
  }
}
