/**
 * The receipts that this node has sent to classic producers, and whether they can have been lost. On the wire, a library's
 * retry looks like an application sending the same message object again: only the fate of the first answer tells them apart.
 *
 * Invariant: a sender is assumed to have received at most one OK for a stored copy. A node records a receipt before it asks
 * the others about it, so if two nodes are about to send the same one, at least one learns of the other. A node of
 * another broker group has to claim it from the group that took the first send, which gives it away once.
 */
import { LruCache } from '../../../base/lru-cache.ts';
import type { NodeId, PhysicalOffset } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import type { AnswerTo } from '../../common/broker-api.ts';
import type { OtherNodes, ReceiptHeard } from '../../common/front-requests.ts';
import { CLASSIC_REPEATS as LIMITS } from '../../common/limits.ts';

const CHUNK_LENGTH = 1_024;

/** The connection of a producer. */
export interface Recipient {
  /** `content`: the client expects no answer, or closed in an orderly way. `cut`: the last answers may be lost. */
  readonly state: 'open' | 'content' | 'cut';
  /** Whether the client still responds on it. */
  responds(): Promise<boolean>;
}

/** The recipient of one-way sends, which no client library retries, and of receipts that another broker group claims. */
export const NO_LISTENER: Recipient = { state: 'content', responds: async () => true };

export interface SendTimes {
  /** By the clock of the producer. */
  readonly bornTimestampMs: number;
  /** Monotonic. The send had reached its node by then. */
  readonly arrivedAtMs: number;
}

/** A send, and the key of the stored message whose receipt it would get. */
export interface ReceiptUse extends SendTimes {
  readonly physicalOffset: PhysicalOffset;
  /** The node of this broker group that took the first send without a leader (cluster/passed-sends.ts). */
  readonly entryNode?: NodeId | undefined;
}

interface Telling extends SendTimes {
  readonly recipient: Recipient;
  readonly toldAtMs: number;
}

/** Sent receipts, stored in columns: each send adds one, and few are ever read. */
class Chunk {
  readonly offsets = new Float64Array(CHUNK_LENGTH);
  readonly bornTimestampsMs = new Float64Array(CHUNK_LENGTH);
  readonly arrivedAtMs = new Float64Array(CHUNK_LENGTH);
  readonly toldAtMs = new Float64Array(CHUNK_LENGTH);
  readonly recipients: Recipient[] = [];
  offsetMin = Number.POSITIVE_INFINITY;
  offsetMax = -1;
}

export class ToldReceipts {
  readonly #nodes: OtherNodes;
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #chunks: Chunk[] = [];
  /** Receipts that a second send has asked for. `heard` is final, and all nodes learn it. */
  readonly #contested = new LruCache<number, 'asked' | 'heard'>(LIMITS.contestedMax);
  #contestedOffsetMax = -1;

  constructor(nodes: OtherNodes, clock: Clock) {
    this.#nodes = nodes;
    this.#clock = clock;
  }

  /**
   * For the send that has just stored the message.
   * @param nowMs monotonic
   * @returns false: another send has asked for the receipt meanwhile, so {@link claim} must decide
   */
  tryTell(offset: PhysicalOffset, send: SendTimes, recipient: Recipient, nowMs: number): boolean {
    if (offset <= this.#contestedOffsetMax && this.#contested.get(offset) !== undefined)
      return false;
    this.#add(offset, send, recipient, nowMs);
    return true;
  }

  /**
   * @param isOwnCopy the message came from this connection in the same millisecond, so no other node has sent its receipt
   * without asking
   * @param mayHave asked last, if no node of this broker group objects
   * @returns whether the send may have the receipt: no client is known to have received it
   */
  async claim(
    use: ReceiptUse,
    recipient: Recipient,
    isOwnCopy: boolean,
    mayHave = async () => true,
  ): Promise<boolean> {
    const { physicalOffset } = use;
    const contest = this.#contested.get(physicalOffset);
    if (contest === 'heard') return false;
    const asksOthers = !isOwnCopy || contest !== undefined;
    const hearing = this.#wasHeardHere(use, recipient);
    const chunk = this.#add(physicalOffset, use, recipient, this.#clock.monotonicMs());
    const at = chunk.recipients.length - 1;
    const isHeard = (await hearing) || (asksOthers && (await this.#askOthers(use, false)));
    if (!isHeard && (await mayHave())) {
      chunk.toldAtMs[at] = this.#clock.monotonicMs();
      return true;
    }
    this.#markHeard(use);
    return false;
  }

  /** Answers another node that is about to give out the same receipt. */
  async answer(request: ReceiptHeard): Promise<AnswerTo<ReceiptHeard>> {
    const { bornTimestampMs, claimedFrom, isKnownHeard, physicalOffset, waitedMs = 0 } = request;
    const arrivedAtMs = this.#clock.monotonicMs() - waitedMs;
    const use = { physicalOffset, bornTimestampMs, arrivedAtMs, entryNode: request.entryNode };
    if (claimedFrom !== undefined) {
      const isGranted = await this.claim(use, NO_LISTENER, false);
      this.#markHeard(use);
      return { kind: 'receiptFate', isHeard: !isGranted };
    }
    if (isKnownHeard) this.#contest(physicalOffset, 'heard');
    return { kind: 'receiptFate', isHeard: await this.#wasHeardHere(use, null) };
  }

  /** The knowledge must outlive the node that gave the receipt. */
  #markHeard(use: ReceiptUse): void {
    if (this.#contested.get(use.physicalOffset) === 'heard') return;
    this.#contest(use.physicalOffset, 'heard');
    void this.#askOthers(use, true); // rejects only on a bug, which ends the process
  }

  /**
   * A node that does not answer has lost its connections too, unless the network may be partitioned: a node that is cut off
   * still passes sends to other broker groups. The first yes ends the wait for a silent node.
   */
  #askOthers(use: ReceiptUse, isKnownHeard: boolean): Promise<boolean> {
    const request = { ...questionAbout(use, this.#clock), isKnownHeard };
    const answered: NodeId[] = [];
    return new Promise((resolve, reject) => {
      const asked = this.#nodes.others().map(async (node) => {
        const fate = await this.#nodes.ask(node, request);
        if (fate !== null) answered.push(node);
        if (fate?.isHeard === true) resolve(true);
      });
      Promise.all(asked)
        .then(() => this.#nodes.mayBePartitioned(answered, use.entryNode))
        .then(resolve, reject);
    });
  }

  /** Reads its state synchronously. @param asker the connection of the second send, if it is at this node */
  async #wasHeardHere(use: ReceiptUse, asker: Recipient | null): Promise<boolean> {
    if (this.#contested.get(use.physicalOffset) === 'heard') return true;
    this.#contest(use.physicalOffset, 'asked');
    const tellings = this.#tellingsOf(use.physicalOffset);
    return (await Promise.all(tellings.map((each) => this.#wasHeard(each, use, asker)))).includes(
      true,
    );
  }

  async #wasHeard(telling: Telling, use: ReceiptUse, asker: Recipient | null): Promise<boolean> {
    const { recipient } = telling;
    if (recipient.state !== 'open') return recipient.state === 'content';
    // On an open connection a library gives up only after its timeout.
    const gapMs = use.bornTimestampMs - telling.bornTimestampMs;
    if (gapMs < LIMITS.patienceMs) return true;
    // Each arrival shows that the first send was made no later than this. Waits in the broker, as for a move, do not count.
    const sentAtMs = Math.min(telling.arrivedAtMs, use.arrivedAtMs - gapMs);
    if (telling.toldAtMs - sentAtMs >= LIMITS.patienceMs) return false;
    // A network that drops packets leaves a connection open.
    return recipient === asker || recipient.responds();
  }

  #contest(offset: PhysicalOffset, state: 'asked' | 'heard'): void {
    this.#contested.set(offset, state);
    this.#contestedOffsetMax = Math.max(this.#contestedOffsetMax, offset);
  }

  #tellingsOf(offset: PhysicalOffset): readonly Telling[] {
    const found: Telling[] = [];
    for (const chunk of this.#chunks) {
      if (offset < chunk.offsetMin || offset > chunk.offsetMax) continue;
      for (const [at, recipient] of chunk.recipients.entries()) {
        if (chunk.offsets[at] !== offset) continue;
        // The columns have one value for each recipient.
        const [arrivedAtMs, toldAtMs] = [chunk.arrivedAtMs[at]!, chunk.toldAtMs[at]!];
        const bornTimestampMs = chunk.bornTimestampsMs[at]!; // likewise
        found.push({ recipient, bornTimestampMs, arrivedAtMs, toldAtMs });
      }
    }
    return found;
  }

  /** @returns the chunk whose last row it is */
  #add(offset: PhysicalOffset, send: SendTimes, recipient: Recipient, nowMs: number): Chunk {
    const last = this.#chunks.at(-1);
    const hasRoom = last !== undefined && last.recipients.length < CHUNK_LENGTH;
    const chunk = hasRoom ? last : this.#nextChunk(nowMs);
    const at = chunk.recipients.push(recipient) - 1;
    chunk.offsets[at] = offset;
    chunk.bornTimestampsMs[at] = send.bornTimestampMs;
    chunk.arrivedAtMs[at] = send.arrivedAtMs;
    chunk.toldAtMs[at] = nowMs;
    if (offset < chunk.offsetMin) chunk.offsetMin = offset;
    if (offset > chunk.offsetMax) chunk.offsetMax = offset;
    return chunk;
  }

  #nextChunk(nowMs: number): Chunk {
    const chunks = this.#chunks;
    const isOld = ({ toldAtMs }: Chunk) => nowMs - toldAtMs[CHUNK_LENGTH - 1]! > LIMITS.keptMs; // it is full
    while (chunks[0] !== undefined) {
      if (chunks.length * CHUNK_LENGTH < LIMITS.toldMax && !isOld(chunks[0])) break;
      chunks.shift();
    }
    const chunk = new Chunk();
    chunks.push(chunk);
    return chunk;
  }
}

/** Nodes share no clock, so the arrival travels as a duration. */
export function questionAbout(use: ReceiptUse, clock: Clock): ReceiptHeard {
  const { physicalOffset, bornTimestampMs } = use;
  const waitedMs = Math.min(Math.floor(clock.monotonicMs() - use.arrivedAtMs), LIMITS.keptMs);
  return { kind: 'receiptHeard', physicalOffset, bornTimestampMs, waitedMs, isKnownHeard: false };
}
