/**
 * Pulls the chunks of a snapshot in order and checks each on arrival. A transfer resumes after a break or a restart,
 * even from another sender with the same snapshot. One runs at a time; a leader's offer replaces any other.
 */
import { CorruptionError, FatalError } from '../../base/errors.ts';
import type { Clock } from '../../io/clock.ts';
import { DiskError, isOutOfSpace } from '../../io/disk.ts';
import type { SnapshotOffer } from '../../protocol/nodes/snapshots.ts';
import type { SnapshotFiles } from '../../store/state/snapshot/snapshot-files.ts';
import { isSameSnapshot, type SnapshotInfo } from '../../store/state/snapshot/snapshot-info.ts';
import { type CallingLog, callerOf } from './caller-check.ts';
import { ChunkReads } from './chunk-reads.ts';
import type { Answer, PeerAddress, SnapshotPort } from './snapshot-port.ts';

export interface SnapshotReceiverOptions {
  readonly log: CallingLog;
  readonly files: SnapshotFiles;
  readonly port: SnapshotPort;
  readonly clock: Clock;
  readonly onEvent: (event: ReceiverEvent) => void;
}

export type ReceiverEvent =
  | {
      readonly kind: 'snapshotPulling';
      readonly from: string;
      readonly index: number;
      readonly chunkCount: number;
      readonly chunksHere: number;
    }
  | {
      readonly kind: 'snapshotPulled';
      readonly from: string;
      readonly index: number;
      readonly sizeBytes: number;
    };

/** The transfer in progress. */
export interface PullProgress {
  readonly info: SnapshotInfo;
  readonly from: string;
  readonly chunksHere: number;
}

interface Pull extends PullProgress {
  chunksHere: number;
  isGivenUp: boolean;
  readonly done: Promise<Answer<null>>;
}

export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #pull: Pull | null = null;
  #closed = false;
  receivedSizeBytes = 0;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  get progress(): PullProgress | null {
    return this.#pull;
  }

  /**
   * Resolves when the snapshot is here, durable and verified, or with the reason why not. Received chunks are kept
   * for the next attempt.
   *
   * @throws FatalError when the disk fails
   */
  async pull(from: PeerAddress, offer: SnapshotOffer): Promise<Answer<null>> {
    const { files } = this.#options;
    const info = offer.snapshot;
    const known = files.at(info.appliedIndex);
    if (known !== null && isSameSnapshot(known, info)) return { kind: 'answer', value: null };
    while (this.#pull !== null) {
      const running = this.#pull;
      if (isSameSnapshot(running.info, info)) return running.done;
      running.isGivenUp = true;
      await running.done;
    }
    if (this.#closed) return { kind: 'failed', why: 'this node is stopping' };
    const pull: Pull = {
      info,
      from: from.nodeId,
      chunksHere: 0,
      isGivenUp: false,
      done: this.#pullAll(from, offer, () => pull).finally(() => {
        this.#pull = null;
      }),
    };
    this.#pull = pull;
    return pull.done;
  }

  async close(): Promise<void> {
    this.#closed = true;
    if (this.#pull === null) return;
    this.#pull.isGivenUp = true;
    await this.#pull.done;
  }

  async #pullAll(from: PeerAddress, offer: SnapshotOffer, self: () => Pull): Promise<Answer<null>> {
    try {
      return await this.#pullChunks(from, offer, self);
    } catch (error) {
      if (isOutOfSpace(error)) return { kind: 'failed', why: error.message };
      if (error instanceof CorruptionError) return { kind: 'failed', why: error.message };
      if (!(error instanceof DiskError)) throw error;
      throw new FatalError('diskFailed', error.message, { cause: error });
    }
  }

  async #pullChunks(
    from: PeerAddress,
    { snapshot: info }: SnapshotOffer,
    self: () => Pull,
  ): Promise<Answer<null>> {
    const { files, port, log, clock, onEvent } = this.#options;
    const { appliedIndex: index, chunkCount } = info;
    let sizeBytes = 0;
    const chunksHere = await files.beginPart(info);
    self().chunksHere = chunksHere;
    onEvent({ kind: 'snapshotPulling', from: from.nodeId, index, chunkCount, chunksHere });
    const caller = callerOf(log, from.nodeId);
    const read = (number: number) => port.read(from, { caller, snapshot: info, number });
    const reads = new ChunkReads({
      clock,
      read,
      firstNumber: chunksHere,
      chunkCount,
    });
    try {
      for (let number = chunksHere; number < chunkCount; number++) {
        if (self().isGivenUp) return { kind: 'failed', why: 'another snapshot replaced it' };
        const answer = await reads.next();
        if (answer.kind !== 'answer') return answer;
        await files.writePart(info, number, answer.value);
        sizeBytes += answer.value.length;
        this.receivedSizeBytes += answer.value.length;
        self().chunksHere = number + 1;
      }
    } finally {
      await reads.close();
    }
    await files.finishPart(info);
    onEvent({ kind: 'snapshotPulled', from: from.nodeId, index, sizeBytes });
    return { kind: 'answer', value: null };
  }
}
