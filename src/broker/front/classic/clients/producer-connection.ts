/** Whether the answers on a producer's connection can still reach its client. */

export interface Recipient {
  /** The connection has closed before its client unregistered, so the client will retry what is unanswered. */
  readonly isCut: boolean;
}

/** The recipient of one-way sends, which no client library retries. */
export const NO_LISTENER: Recipient = { isCut: false };

/** Invariant: `isCut` is set only at the close, and not if the client has unregistered since its last send. */
export class ProducerConnection implements Recipient {
  isCut = false;
  #isLeaving = false;

  /** A Java client unregisters before it shuts down, and also when it only stops one of its producers or consumers. */
  onUnregister(): void {
    this.#isLeaving = true;
  }

  onSend(): void {
    this.#isLeaving = false;
  }

  onClose(): void {
    this.isCut = !this.#isLeaving;
  }
}
