/**
 * The receipts that this node has sent to classic producers, and the sends for which it wrote no OK. On the wire, a library's
 * retry looks like an application sending the same message object again: only the fate of the first answer tells them apart.
 *
 * Invariant with proof: at most one OK is written for a stored copy. Only the node that took the first send can prove that
 * it wrote none, and it does so once. A node that has stopped proves nothing.
 *
 * Invariant without: a sender is assumed to have received at most one. A node records a receipt before it asks the others
 * about it, so if two nodes are about to send the same one, at least one learns of the other.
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

/** The connection of a producer. */
export interface Recipient {
  /** `content`: the client expects no answer, or closed in an orderly way. `cut`: the last answers may be lost. */
  readonly state: 'open' | 'content' | 'cut';
  /** Whether the client still responds on this connection. */
  responds(): Promise<boolean>;
}

/** The recipient of one-way sends, which no client library retries, and of receipts that another broker group claims. */
export const NO_LISTENER: Recipient = { state: 'content', responds: async () => true };

export interface SendTimes {
  /** Born time, by the clock of the producer. */
  readonly bornTimestampMs: number;
  /** Monotonic time by which the send had reached its node. */
  readonly arrivedAtMs: number;
}

/** A send, and the key of the stored message whose receipt it would get. */
export interface ReceiptUse extends SendTimes {
  readonly physicalOffset: PhysicalOffset;
  /** Names the send that stored the message, if proof is needed that it got no OK. */
  readonly firstSend?: string | undefined;
}

/** When a send ended without an OK. */
interface Unanswered {
  readonly atMs: number;
  readonly toldCount: number;
}

/** A second send has asked for a receipt. `heard` is final, and all nodes learn it. */
interface Contest {
  readonly state: 'asked' | 'heard';
  /** Monotonic time of the last question. */
  readonly atMs: number;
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

export class SentReceipts {
  readonly #nodes: OtherNodes;
  readonly #clock: Clock;
  /** The chunks, oldest first. */
  readonly #chunks: Chunk[] = [];
  readonly #contested = new LruCache<number, Contest>(LIMITS.contestedMax);
  #contestedOffsetMax = -1;
  readonly #unanswered = new LruCache<string, Unanswered>(LIMITS.unansweredMax);
  #toldCount = 0;

  constructor(nodes: OtherNodes, clock: Clock) {
    this.#nodes = nodes;
    this.#clock = clock;
  }

  /**
   * Records the receipt of a send that has just stored its message.
   * @param nowMs monotonic
   * @returns false: another send has asked for the receipt meanwhile, so {@link claim} must decide
   */
  tryTell(offset: PhysicalOffset, send: SendTimes, recipient: Recipient, nowMs: number): boolean {
    const contest = offset <= this.#contestedOffsetMax ? this.#contested.get(offset) : undefined;
    // A question from before this send was about another message: a restored broker group uses its offsets again.
    if (contest !== undefined && contest.atMs >= send.arrivedAtMs) return false;
    this.#add(offset, send, recipient, nowMs);
    return true;
  }

  /** Records a send that has ended, and for which no OK was or will be written. */
  noteUnanswered(send: string): void {
    this.#unanswered.set(send, { atMs: this.#clock.monotonicMs(), toldCount: this.#toldCount });
  }

  /**
   * Leaves no trace if it fails, so the first send can still get its own OK.
   *
   * @returns whether a node of this broker group has proved that the first send got no OK
   */
  async prove(use: ReceiptUse): Promise<boolean> {
    return this.#takeProof(use) || this.#anySays(questionAbout(use, this.#clock), false);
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
    const contest = this.#contested.get(physicalOffset)?.state;
    if (contest === 'heard') return false;
    const asksOthers = !isOwnCopy || contest !== undefined;
    const hearing = this.#wasHeardHere(use, recipient);
    const chunk = this.#add(physicalOffset, use, recipient, this.#clock.monotonicMs());
    const at = chunk.recipients.length - 1;
    const isHeard =
      (await hearing) ||
      (asksOthers && (await this.#anySays(questionAbout(use, this.#clock), true)));
    if (!isHeard && (await mayHave())) {
      chunk.toldAtMs[at] = this.#clock.monotonicMs();
      return true;
    }
    this.#markHeard(use);
    return false;
  }

  /** Answers another node that is about to give out the same receipt. */
  async answer(request: ReceiptHeard): Promise<Fate> {
    const { bornTimestampMs, claimedFrom, isKnownHeard, physicalOffset, waitedMs = 0 } = request;
    const { firstSend } = request;
    const arrivedAtMs = this.#clock.monotonicMs() - waitedMs;
    const use = { physicalOffset, bornTimestampMs, arrivedAtMs, firstSend };
    if (request.isDryRun === true) return this.#foresee(request, use);
    if (firstSend !== undefined) {
      const isProved = claimedFrom === undefined ? this.#takeProof(use) : await this.prove(use);
      return { kind: 'receiptFate', isHeard: !isProved };
    }
    if (claimedFrom !== undefined) {
      const isGranted = await this.claim(use, NO_LISTENER, false);
      this.#markHeard(use);
      return { kind: 'receiptFate', isHeard: !isGranted };
    }
    if (isKnownHeard) this.#contest(physicalOffset, 'heard');
    return { kind: 'receiptFate', isHeard: await this.#wasHeardHere(use, null) };
  }

  /** With `claimedFrom`, this node answers for its broker group: the first node that knows the send decides. */
  async #foresee(request: ReceiptHeard, use: ReceiptUse): Promise<Fate> {
    const tellings = this.#tellingsOf(use.physicalOffset);
    const isUnanswered = this.#hasProof(use);
    const isHeard =
      this.#contested.get(use.physicalOffset)?.state === 'heard' ||
      (use.firstSend === undefined
        ? await this.#anyHeard(tellings, use, null)
        : tellings.length > 0);
    const own = { kind: 'receiptFate', isHeard, isUnanswered } as const;
    const isKnown = (fate: Fate) => fate.isHeard || fate.isUnanswered === true;
    if (request.claimedFrom === undefined || isKnown(own)) return own;
    return (await this.#askOthers({ ...request, claimedFrom: undefined }, isKnown)) ?? own;
  }

  #takeProof(use: ReceiptUse): boolean {
    if (!this.#hasProof(use)) return false;
    this.#unanswered.delete(use.firstSend ?? '');
    this.#contest(use.physicalOffset, 'heard');
    return true;
  }

  #hasProof({ physicalOffset, firstSend = '' }: ReceiptUse): boolean {
    const unanswered = this.#unanswered.get(firstSend);
    if (unanswered === undefined) return false;
    // A connection can send one object twice in a millisecond. Both sends have this name, and the other one may have got
    // the receipt. So the proof expires long before that receipt can be forgotten.
    const isRemembered =
      this.#clock.monotonicMs() - unanswered.atMs <= LIMITS.retryMs &&
      this.#toldCount - unanswered.toldCount <= LIMITS.toldMax / 2;
    if (!isRemembered || this.#tellingsOf(physicalOffset).length > 0) return false;
    return this.#contested.get(physicalOffset) === undefined;
  }

  /** The knowledge must outlive the node that gave the receipt. */
  #markHeard(use: ReceiptUse): void {
    if (this.#contested.get(use.physicalOffset)?.state === 'heard') return;
    this.#contest(use.physicalOffset, 'heard');
    const news = { ...questionAbout(use, this.#clock), isKnownHeard: true };
    void this.#anySays(news, true); // rejects only on a bug, which ends the process
  }

  async #anySays(request: ReceiptHeard, isHeard: boolean): Promise<boolean> {
    return (await this.#askOthers(request, (fate) => fate.isHeard === isHeard)) !== null;
  }

  /** @returns the first answer that is wanted, which ends the wait for a silent node; null if there is none */
  #askOthers(request: ReceiptHeard, isWanted: (fate: Fate) => boolean): Promise<Fate | null> {
    return new Promise((resolve, reject) => {
      const asked = this.#nodes.others().map(async (node) => {
        const fate = await this.#nodes.ask(node, request);
        if (fate !== null && isWanted(fate)) resolve(fate);
      });
      Promise.all(asked).then(() => resolve(null), reject);
    });
  }

  /** Reads the state synchronously. @param connection the connection of the second send, if that is at this node */
  async #wasHeardHere(use: ReceiptUse, connection: Recipient | null): Promise<boolean> {
    if (this.#contested.get(use.physicalOffset)?.state === 'heard') return true;
    this.#contest(use.physicalOffset, 'asked');
    return this.#anyHeard(this.#tellingsOf(use.physicalOffset), use, connection);
  }

  async #anyHeard(tellings: readonly Telling[], use: ReceiptUse, connection: Recipient | null) {
    const heard = await Promise.all(tellings.map((each) => this.#wasHeard(each, use, connection)));
    return heard.includes(true);
  }

  async #wasHeard(
    telling: Telling,
    use: ReceiptUse,
    connection: Recipient | null,
  ): Promise<boolean> {
    const { recipient } = telling;
    if (recipient.state !== 'open') return recipient.state === 'content';
    // On an open connection a library gives up only after its timeout.
    const gapMs = use.bornTimestampMs - telling.bornTimestampMs;
    if (gapMs < LIMITS.patienceMs) return true;
    // Each arrival shows that the first send was made no later than this. Waits in the broker, as for a move, do not count.
    const sentAtMs = Math.min(telling.arrivedAtMs, use.arrivedAtMs - gapMs);
    if (telling.toldAtMs - sentAtMs >= LIMITS.patienceMs) return false;
    // A network that drops packets leaves a connection open.
    return recipient === connection || recipient.responds();
  }

  #contest(offset: PhysicalOffset, state: Contest['state']): void {
    this.#contested.set(offset, { state, atMs: this.#clock.monotonicMs() });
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

  /** @returns the chunk that has the new row as its last */
  #add(offset: PhysicalOffset, send: SendTimes, recipient: Recipient, nowMs: number): Chunk {
    const last = this.#chunks.at(-1);
    const hasRoom = last !== undefined && last.recipients.length < CHUNK_LENGTH;
    const chunk = hasRoom ? last : this.#nextChunk(nowMs);
    const at = chunk.recipients.push(recipient) - 1;
    this.#toldCount++;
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
  const { physicalOffset, bornTimestampMs, firstSend } = use;
  const waitedMs = Math.min(Math.floor(clock.monotonicMs() - use.arrivedAtMs), LIMITS.keptMs);
  return {
    kind: 'receiptHeard',
    physicalOffset,
    bornTimestampMs,
    waitedMs,
    isKnownHeard: false,
    firstSend,
  };
}
