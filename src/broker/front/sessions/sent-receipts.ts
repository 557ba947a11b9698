/**
 * The receipts that this node has sent to classic producers, and the sends for which it wrote no OK. On the wire, a library's
 * retry looks like an application sending the same message object again: only the fate of the first answer tells them apart.
 *
 * Invariant: at most one OK is written for a stored copy. Only the node that took the first send can prove that it wrote
 * none, and it does so once. A node that has stopped proves nothing.
 *
 * A node of another broker group has to claim the receipt from the group that took the first send.
 */
import { LruCache } from '../../../base/lru-cache.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import type { AnswerTo } from '../../common/broker-api.ts';
import type { OtherNodes, ReceiptHeard } from '../../common/front-requests.ts';
import { CLASSIC_REPEATS as LIMITS } from '../../common/limits/produce.ts';

const CHUNK_LENGTH = 1_024;

type Fate = AnswerTo<ReceiptHeard>;

/** When a send ended without an OK. */
interface Unanswered {
  readonly atMs: number;
  readonly toldCount: number;
}

/**
 * The keys of sent receipts. Each send adds one, and few are ever read.
 *
 * Invariant: the first `length` offsets lie between `offsetMin` and `offsetMax`.
 */
class Chunk {
  readonly offsets = new Float64Array(CHUNK_LENGTH);
  length = 0;
  offsetMin = Number.POSITIVE_INFINITY;
  offsetMax = -1;
  lastToldAtMs = 0;

  has(offset: PhysicalOffset): boolean {
    if (offset < this.offsetMin || offset > this.offsetMax) return false;
    return this.offsets.subarray(0, this.length).includes(offset);
  }
}

export class SentReceipts {
  readonly #nodes: OtherNodes;
  readonly #clock: Clock;
  /** The chunks, oldest first. */
  readonly #chunks: Chunk[] = [];
  /** Monotonic time at which a second send asked for each receipt. */
  readonly #contested = new LruCache<number, number>(LIMITS.contestedMax);
  #contestedOffsetMax = -1;
  readonly #unanswered = new LruCache<string, Unanswered>(LIMITS.unansweredMax);
  #toldCount = 0;

  constructor(nodes: OtherNodes, clock: Clock) {
    this.#nodes = nodes;
    this.#clock = clock;
  }

  /**
   * Records the receipt of a send that has just stored its message. Both times are monotonic.
   * @returns false: another send has asked for the receipt meanwhile
   */
  tryTell(offset: PhysicalOffset, arrivedAtMs: number, nowMs: number): boolean {
    const askedAtMs = offset <= this.#contestedOffsetMax ? this.#contested.get(offset) : undefined;
    // A question from before this send was about another message: a restored broker group uses its offsets again.
    if (askedAtMs !== undefined && askedAtMs >= arrivedAtMs) return false;
    this.#add(offset, nowMs);
    return true;
  }

  /** Records a send that has ended, and for which no OK was or will be written. */
  noteUnanswered(send: string): void {
    this.#unanswered.set(send, { atMs: this.#clock.monotonicMs(), toldCount: this.#toldCount });
  }

  /**
   * For a copy that came through this node, from the same connection in the same millisecond.
   * @returns whether the send may have the receipt, because no other has got it
   */
  claimOwnCopy(offset: PhysicalOffset): boolean {
    const isFree = !this.#isTaken(offset);
    this.#contest(offset);
    if (isFree) this.#add(offset, this.#clock.monotonicMs());
    return isFree;
  }

  /**
   * Leaves no trace if it fails, so the first send can still get its own OK.
   *
   * @returns whether a node of this broker group has proved that the first send got no OK
   */
  async prove(physicalOffset: PhysicalOffset, firstSend: string): Promise<boolean> {
    if (this.#takeProof(physicalOffset, firstSend)) return true;
    const question = { kind: 'receiptHeard', physicalOffset, firstSend } as const;
    return typeof (await this.#askOthers(question, ({ isHeard }) => !isHeard)) === 'object';
  }

  /** Answers the leader, or a node that is about to give the receipt to a second send. */
  async answer(request: ReceiptHeard): Promise<Fate> {
    const { claimedFrom, firstSend, physicalOffset } = request;
    // A question that names no first send cannot be proved.
    if (firstSend === undefined) return { kind: 'receiptFate', isHeard: true };
    if (request.isDryRun === true) return this.#foresee(request, firstSend);
    const isProved =
      claimedFrom === undefined
        ? this.#takeProof(physicalOffset, firstSend)
        : await this.prove(physicalOffset, firstSend);
    return { kind: 'receiptFate', isHeard: !isProved };
  }

  /** With `claimedFrom`, this node answers for its broker group: the first node that knows the send decides. */
  async #foresee(request: ReceiptHeard, firstSend: string): Promise<Fate> {
    const isHeard = this.#isTaken(request.physicalOffset);
    const isUnanswered = this.#hasProof(request.physicalOffset, firstSend);
    const own = { kind: 'receiptFate', isHeard, isUnanswered } as const;
    const isKnown = (fate: Fate) => fate.isHeard || fate.isUnanswered === true;
    if (request.claimedFrom === undefined || isKnown(own)) return own;
    const fate = await this.#askOthers({ ...request, claimedFrom: undefined }, isKnown);
    if (fate === 'silence') return { kind: 'receiptFate', isHeard: false };
    return fate === 'none' ? own : fate;
  }

  #takeProof(offset: PhysicalOffset, firstSend: string): boolean {
    if (!this.#hasProof(offset, firstSend)) return false;
    this.#unanswered.delete(firstSend);
    this.#contest(offset);
    return true;
  }

  #hasProof(offset: PhysicalOffset, firstSend: string): boolean {
    const unanswered = this.#unanswered.get(firstSend);
    if (unanswered === undefined) return false;
    // A connection can send one object twice in a millisecond. Both sends have this name, and the other one may have got
    // the receipt. So the proof expires long before that receipt can be forgotten.
    const isRemembered =
      this.#clock.monotonicMs() - unanswered.atMs <= LIMITS.retryMs &&
      this.#toldCount - unanswered.toldCount <= LIMITS.toldMax / 2;
    return isRemembered && !this.#isTaken(offset);
  }

  /**
   * @returns the first answer that is wanted, which ends the wait for a silent node. If there is none, `silence` says that
   * a node has not answered
   */
  #askOthers(
    request: ReceiptHeard,
    isWanted: (fate: Fate) => boolean,
  ): Promise<Fate | 'none' | 'silence'> {
    return new Promise((resolve, reject) => {
      const asked = this.#nodes.others().map(async (node) => {
        const fate = await this.#nodes.ask(node, request);
        if (fate !== null && isWanted(fate)) resolve(fate);
        return fate;
      });
      Promise.all(asked).then((all) => resolve(all.includes(null) ? 'silence' : 'none'), reject);
    });
  }

  #isTaken(offset: PhysicalOffset): boolean {
    return (
      this.#contested.get(offset) !== undefined || this.#chunks.some((chunk) => chunk.has(offset))
    );
  }

  #contest(offset: PhysicalOffset): void {
    this.#contested.set(offset, this.#clock.monotonicMs());
    this.#contestedOffsetMax = Math.max(this.#contestedOffsetMax, offset);
  }

  #add(offset: PhysicalOffset, nowMs: number): void {
    const last = this.#chunks.at(-1);
    const chunk = last !== undefined && last.length < CHUNK_LENGTH ? last : this.#nextChunk(nowMs);
    this.#toldCount++;
    chunk.offsets[chunk.length++] = offset;
    chunk.lastToldAtMs = nowMs;
    if (offset < chunk.offsetMin) chunk.offsetMin = offset;
    if (offset > chunk.offsetMax) chunk.offsetMax = offset;
  }

  #nextChunk(nowMs: number): Chunk {
    const chunks = this.#chunks;
    while (chunks[0] !== undefined) {
      const isOld = nowMs - chunks[0].lastToldAtMs > LIMITS.keptMs;
      if (chunks.length * CHUNK_LENGTH < LIMITS.toldMax && !isOld) break;
      chunks.shift();
    }
    const chunk = new Chunk();
    chunks.push(chunk);
    return chunk;
  }
}
