/**
 * Refuses new data from clients while the disk is full, before it enters the log (H10). The commands that consumers
 * need to make progress bypass the gate and use the reserve.
 */
import { BrokerError, type RoomReport } from '../../common/broker-api.ts';

export class RoomGate {
  readonly #room: () => RoomReport | null;
  #also = (): void => undefined;
  #explanation = (): string => '';

  /** @param room the state of this node's disk; null if unknown */
  constructor(room: () => RoomReport | null) {
    this.#room = room;
  }

  /** Adds another reason to refuse new data. @param check throws BrokerError */
  alsoRequire(check: () => void): void {
    this.#also = check;
  }

  /** @param explanation sentences that follow the refusal, each after a blank */
  explainFullDisk(explanation: () => string): void {
    this.#explanation = explanation;
  }

  /** @throws BrokerError diskFull, busy */
  requireRoom(): void {
    this.#also();
    const room = this.#room();
    if (room?.level !== 'full') return;
    const { freeBytes, totalBytes, reserveBytes } = room;
    throw new BrokerError(
      'diskFull',
      `The disk of the leader is full: ${freeBytes} of ${totalBytes} bytes are free, and the last ` +
        `${reserveBytes} are kept for acknowledgements and the log itself. Nothing was stored. Free ` +
        'space on its disk, or make it larger; sends are taken again within a second, without a restart.' +
        this.#explanation(),
    );
  }
}
