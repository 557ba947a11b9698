/**
 * Verifies one replica while it serves: reads its whole log from the device, reports its state at the last
 * checkpoints, and derives its state again to compare it. It only reports; repair/live-repair.ts acts on damage.
 */
import { CorruptionError } from '../../base/errors.ts';
import { advance, LogIndex } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import { pause } from '../../io/pause.ts';
import type {
  NodeStanding,
  VerifiedLog,
  VerifiedState,
  VerifyProgress,
  VerifyRun,
  VerifyVerdict,
} from '../../protocol/nodes/verify.ts';
import { EntriesGone } from '../../store/log/commit-log.ts';
import { damageText, type LogDamage } from '../../store/log/log-on-disk.ts';
import { SCRUB_READ_SIZE_BYTES } from '../../store/log/scrub/limits.ts';
import { type KvStore, ViewRevoked } from '../../store/state/kv/kv-store.ts';
import {
  type Rederived,
  type RederiveFrom,
  RederiveOutrun,
  rederive,
} from '../../store/state/rederive.ts';
import type { SnapshotFiles } from '../../store/state/snapshot/snapshot-files.ts';
import type { Standing } from '../consistency-check/divergence.ts';
import type { Replica } from '../replica.ts';
import {
  CHECKPOINT_POLL_MS,
  CHECKPOINT_WAIT_MS_MAX,
  DAMAGES_TOLD_MAX,
  PROGRESS_INTERVAL_MS,
} from './limits.ts';

/** Runs `work` with a temporary empty database, or returns why there is none. */
export type WithScratch = <T>(work: (store: KvStore) => Promise<T>) => Promise<T | string>;

export interface VerifyParts {
  readonly replica: Pick<Replica, 'log' | 'state'>;
  readonly clock: Clock;
  /** null: this replica's log is never compacted. */
  readonly snapshots: Pick<SnapshotFiles, 'all' | 'hold' | 'chunks'> | null;
  readonly standingAt: (index: LogIndex) => Promise<Standing | null>;
  readonly withScratch: WithScratch;
  readonly onDamage: (damage: LogDamage) => void;
}

/** The caller has disconnected, or this node stops. */
export class VerifyStopped extends Error {
  override readonly name = 'VerifyStopped';
}

export async function verifyReplica(
  parts: VerifyParts,
  run: VerifyRun,
  onProgress: (progress: VerifyProgress) => void,
  signal: AbortSignal,
): Promise<VerifyVerdict> {
  const verifier = new Verifier(parts, run, onProgress, signal);
  await verifier.waitForCheckpoint();
  const log = await verifier.verifyLog();
  const state = await verifier.verifyState(log);
  const { nodeId, storeUuid } = parts.replica.log.identity;
  return { nodeId, storeUuid, log, standings: await verifier.standings(), state };
}

class Verifier {
  readonly #parts: VerifyParts;
  readonly #run: VerifyRun;
  readonly #onProgress: (progress: VerifyProgress) => void;
  readonly #signal: AbortSignal;
  #toldAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    parts: VerifyParts,
    run: VerifyRun,
    onProgress: (progress: VerifyProgress) => void,
    signal: AbortSignal,
  ) {
    this.#parts = parts;
    this.#run = run;
    this.#onProgress = onProgress;
    this.#signal = signal;
  }

  async waitForCheckpoint(): Promise<void> {
    const { clock, replica } = this.#parts;
    const { checkpointIndex } = this.#run;
    if (checkpointIndex === null) return;
    const deadlineMs = clock.monotonicMs() + CHECKPOINT_WAIT_MS_MAX;
    // The checkpoint itself is the next entry.
    while (replica.state.appliedIndex <= checkpointIndex && clock.monotonicMs() < deadlineMs) {
      if (!(await pause(clock, CHECKPOINT_POLL_MS, this.#signal))) throw new VerifyStopped();
    }
  }

  /** Reads from the first entry on, so that the good entries form one range. */
  async verifyLog(): Promise<VerifiedLog> {
    const { onDisk } = this.#parts.replica.log;
    const extents = onDisk.segments();
    const total = extents.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const firstIndex = extents[0]?.firstIndex ?? LogIndex(1);
    let goodIndex = LogIndex(firstIndex - 1);
    let [readBytes, damageCount, isFromDevice] = [0, 0, true];
    const damages: string[] = [];
    for (const extent of extents) {
      for (let next = extent.firstIndex; next <= extent.lastIndex;) {
        const outcome = await onDisk.check(next, extent.lastIndex, SCRUB_READ_SIZE_BYTES);
        // The entries were truncated or compacted meanwhile.
        if (outcome.kind === 'gone') break;
        readBytes += outcome.sizeBytes;
        if (outcome.kind === 'good') isFromDevice &&= outcome.isFromDevice;
        else {
          // Before the first damage all was good.
          const [first] = outcome.damages;
          if (damageCount === 0 && first !== undefined) goodIndex = LogIndex(first.index - 1);
          damageCount += outcome.damages.length;
          for (const damage of outcome.damages) {
            this.#parts.onDamage(damage);
            if (damages.length < DAMAGES_TOLD_MAX) damages.push(damageText(damage));
          }
        }
        if (damageCount === 0) goodIndex = outcome.lastIndex;
        next = advance(outcome.lastIndex, 1);
        this.#tell({ phase: 'log', done: readBytes, total });
        await this.#breathe(outcome.sizeBytes);
      }
    }
    const lastIndex = extents.at(-1)?.lastIndex ?? goodIndex;
    return { firstIndex, goodIndex, lastIndex, readBytes, isFromDevice, damageCount, damages };
  }

  async verifyState(log: VerifiedLog): Promise<VerifiedState> {
    const { replica } = this.#parts;
    const skipped = (why: string): VerifiedState => {
      const counts = { rowCount: 0, differenceCount: 0 };
      return { outcome: 'skipped', index: replica.state.appliedIndex, ...counts, details: [why] };
    };
    if (this.#run.skipsDerived) return skipped('as asked');
    if (log.damageCount > 0)
      return skipped('the log is damaged, so the state cannot be derived from it');
    if (replica.state.appliedIndex === 0) return skipped('nothing is applied yet');
    const result = await this.#rederived();
    if (typeof result === 'string') return skipped(result);
    const { index, rowCount, differenceCount, differences } = result;
    const outcome = differenceCount === 0 ? 'same' : 'differs';
    return { outcome, index, rowCount, differenceCount, details: differences };
  }

  /** @returns the result, or why the state could not be derived */
  async #rederived(): Promise<Rederived | string> {
    const { replica, withScratch, snapshots } = this.#parts;
    const source = this.#source();
    if (typeof source === 'string') return source;
    const release = source === null ? null : snapshots?.hold(source.appliedIndex);
    try {
      return await withScratch((scratch) =>
        rederive({
          log: replica.log,
          live: replica.state,
          from: source,
          scratch,
          onProgress: (progress) => this.#tell(progress),
          breathe: (sizeBytes) => this.#breathe(sizeBytes),
        }),
      );
    } catch (error) {
      // Meanwhile the log may have been compacted or damaged, or a snapshot may have replaced the state.
      const isExpected =
        error instanceof EntriesGone ||
        error instanceof CorruptionError ||
        error instanceof RederiveOutrun ||
        error instanceof ViewRevoked;
      if (!isExpected) throw error;
      return error.message;
    } finally {
      release?.();
    }
  }

  /**
   * Chooses the oldest snapshot that fits the log, so that as much as possible is derived again. It was taken here or
   * verified on arrival, and its digest is that of the group.
   *
   * @returns null if the log is complete; a text if no snapshot fits
   */
  #source(): RederiveFrom | null | string {
    const { replica, snapshots } = this.#parts;
    const { desc } = replica.log.base;
    if (desc === null) return null;
    const usable = snapshots?.all.find(({ appliedIndex, logStart }) => {
      return logStart.index > desc.last.index && appliedIndex <= replica.state.appliedIndex;
    });
    if (snapshots === null || usable === undefined) {
      return `the log begins after entry ${desc.last.index}, and no local snapshot covers the earlier entries`;
    }
    const { appliedIndex } = usable;
    return { appliedIndex, chunks: () => snapshots.chunks(appliedIndex) };
  }

  async standings(): Promise<readonly NodeStanding[]> {
    const { replica, standingAt } = this.#parts;
    const standings: NodeStanding[] = [];
    for (const { index } of replica.state.checkpoints()) {
      const standing = await standingAt(index);
      if (standing !== null) standings.push({ index, ...standing });
    }
    return standings;
  }

  #tell(progress: VerifyProgress): void {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#toldAtMs < PROGRESS_INTERVAL_MS) return;
    this.#toldAtMs = nowMs;
    this.#onProgress(progress);
  }

  /** Waits for at least one turn of the event loop. */
  async #breathe(sizeBytes: number): Promise<void> {
    const { bytesPerSecond } = this.#run;
    const waitMs = bytesPerSecond === null ? 0 : (sizeBytes * 1_000) / bytesPerSecond;
    if (!(await pause(this.#parts.clock, waitMs, this.#signal))) throw new VerifyStopped();
  }
}
