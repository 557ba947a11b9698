/**
 * Refuses new data from clients while the disk is full, before it enters the log (H10). The commands that consumers
 * need to make progress bypass the gate and use the reserve. Copies of stored messages may use a part of it.
 */

import { MIB } from '../../../../base/sizes.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { verbatim, type Worded } from '../../../../protocol/failures/reasons.ts';
import type { BrokerError, RoomReport } from '../../../common/broker-api.ts';

/** Space that copies of stored messages may use on a full disk: a share of the reserve, and room for the largest message. */
const COPIES = { reserveShare: 0.5, sizeBytesMin: 8 * MIB } as const;

/**
 * Invariant: `#copiedBytes` returns to 0 whenever a check finds room, so the budget starts over when the disk fills
 * again.
 */
export class DiskSpaceGate {
  readonly #room: () => RoomReport | null;
  #also = (): void => undefined;
  #explanation = (): Worded => verbatim('');
  /** Bytes copied since the disk became full. */
  #copiedBytes = 0;

  /** @param room the state of this node's disk; null if unknown */
  constructor(room: () => RoomReport | null) {
    this.#room = room;
  }

  /** Adds another reason to refuse new data. @param check throws BrokerError */
  alsoRequire(check: () => void): void {
    this.#also = check;
  }

  /** @param explanation sentences that follow the refusal, each after a blank */
  explainFullDisk(explanation: () => Worded): void {
    this.#explanation = explanation;
  }

  /** Checks only the other reasons, for a copy that a full disk must not stop. @throws BrokerError busy */
  requireOpen(): void {
    this.#also();
  }

  /** @throws BrokerError diskFull, busy */
  requireRoom(): void {
    this.#also();
    const room = this.#room();
    if (room?.level === 'full') throw this.#refusal(room);
    this.#copiedBytes = 0;
  }

  /**
   * Checks the room for a retry, a dead letter or a commit, which must be written before the log can be freed. A consumer
   * that fails every message must not use up the reserve, or acknowledgements would stop too.
   * @throws BrokerError diskFull, busy
   */
  requireRoomForCopy(sizeBytes: number): void {
    this.#also();
    const room = this.#room();
    if (room?.level !== 'full') {
      this.#copiedBytes = 0;
      return;
    }
    const bytesMax = Math.max(room.reserveBytes * COPIES.reserveShare, COPIES.sizeBytesMin);
    if (this.#copiedBytes >= bytesMax) throw this.#refusal(room);
    this.#copiedBytes += sizeBytes;
  }

  #refusal({ freeBytes, totalBytes, reserveBytes }: RoomReport): BrokerError {
    const explanation = this.#explanation();
    return brokerError('leaderDiskFull', { freeBytes, totalBytes, reserveBytes, explanation });
  }
}
