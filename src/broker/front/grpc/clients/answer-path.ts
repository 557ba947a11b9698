/**
 * The way that the answer to a poll takes to its client. If it breaks, the answer may be lost, and the client may be dead.
 *
 * A closed connection alone says little: nginx closes one after each call, and other proxies when they have too many. A proxy
 * does pass on the end of its client's connection, by ending the Telemetry stream.
 */
import type { Parting } from '../../../../rpc/http2-sockets.ts';

/** Invariant: `#followedOn` is recorded only while the path is unbroken. */
export class AnswerPath {
  readonly #connection: AbortSignal;
  readonly #stream: AbortSignal | null;
  /** The connection of the client's next poll for the same queue. */
  #followedOn: AbortSignal | null = null;

  /**
   * @param connection aborted with its `Parting`
   * @param stream aborted when a Telemetry stream of the client ends; null if it has none at this node
   */
  constructor(connection: AbortSignal, stream: AbortSignal | null) {
    this.#connection = connection;
    this.#stream = stream;
  }

  /** Aborted when the client may have died; `isBroken` then tells. */
  get end(): AbortSignal {
    return this.#stream ?? this.#connection;
  }

  get isBroken(): boolean {
    if (this.#stream?.aborted === true) return true;
    if (!this.#connection.aborted || this.#wasParted('afterOneCall')) return false;
    return this.#stream === null || !this.#wasParted('inOrder');
  }

  /**
   * Whether the answer has provably arrived: a push consumer polls a queue again only after its last poll has ended. A
   * poll on another connection may follow an unnoticed break, so it counts only if a proxy closed the first connection
   * after one call.
   */
  get hasArrived(): boolean {
    if (this.#followedOn === null) return false;
    return this.#followedOn === this.#connection || this.#wasParted('afterOneCall');
  }

  onNextPoll(connection: AbortSignal): void {
    if (!this.isBroken) this.#followedOn = connection;
  }

  #wasParted(parting: Parting): boolean {
    return this.#connection.reason === parting;
  }
}
