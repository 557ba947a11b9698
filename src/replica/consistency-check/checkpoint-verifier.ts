/**
 * Each replica's part in checkpoints. When a claim is applied, the replica compares it first with its chain and
 * state, then with the bytes on its disk. A replica that differs reports it and may stop (divergence.ts decides).
 */
import type { LogIndex, NodeId } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import { pause } from '../../io/pause.ts';
import type { DecidingSets } from '../../raft/quorum.ts';
import type { LogDamage } from '../../store/log/log-on-disk.ts';
import { rangeDigest } from '../../store/log/scrub/range-digest.ts';
import type { Checkpoint } from '../../store/state/tables/checkpoints/checkpoint-table.ts';
import type { Replica } from '../replica.ts';
import {
  type Divergence,
  divergenceFrom,
  divergenceOf,
  divergenceText,
  type Hearing,
  isOutvoted,
  isSame,
  ownHeaderCrc,
  type Standing,
  verdictOf,
} from './divergence.ts';
import {
  CLAIM_BYTES_PER_SECOND_MAX,
  CLAIMS_WAITING_MAX,
  WITNESS_ROUND_PAUSE_MS,
  WITNESS_ROUNDS_MAX,
} from './limits.ts';

/** Asks another replica for its state at a checkpoint. */
export interface Witnesses {
  /** @returns null if that replica does not know, or does not answer in time. Never rejects. */
  standingAt(address: string, index: LogIndex): Promise<Standing | null>;
}

export type CheckpointEvent =
  /** This replica matches the claim. */
  | { readonly kind: 'checkpointAgreed'; readonly index: LogIndex }
  /** `stays`: a majority matches this replica, so the claim is wrong. */
  | {
      readonly kind: 'stateDiverged';
      readonly divergence: Divergence;
      readonly verdict: 'stops' | 'stays';
    }
  /** The node that made the claim found that other replicas differ from it. */
  | {
      readonly kind: 'othersDiffer';
      readonly index: LogIndex;
      readonly nodeIds: readonly NodeId[];
    };

export interface CheckpointVerifierOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly witnesses: Witnesses;
  readonly onEvent: (event: CheckpointEvent) => void;
  readonly onDamage: (damage: LogDamage) => void;
  /** This replica is wrong and must stop. Called at most once. */
  readonly onWrong: (divergence: Divergence) => void;
  /** Receives bugs and disk failures. */
  readonly onFatal: (error: unknown) => void;
}

export class CheckpointVerifier {
  readonly #options: CheckpointVerifierOptions;
  readonly #stopping = new AbortController();
  /** Checkpoints whose bytes have yet to be compared. */
  readonly #waiting: LogIndex[] = [];
  /** Compares the waiting checkpoints one at a time. Never rejects. */
  #comparing: Promise<void> = Promise.resolve();
  /** Pending comparisons, and calls to other replicas. */
  readonly #asking = new Set<Promise<void>>();
  /** The digest of the range that this node last read from its own disk for a claim. */
  #ownRangeDigest: string | null = null;
  #agreedIndex: LogIndex | null = null;
  #divergence: string | null = null;
  #divergedCount = 0;
  #isWrong = false;

  constructor(options: CheckpointVerifierOptions) {
    this.#options = options;
    options.replica.onApplied((_entry, results) => {
      for (const result of results) {
        if (result.kind === 'checkpointClaimed' && result.isKnown)
          this.#ask(() => this.#onClaim(result.index));
      }
    });
  }

  /** Checks claims that were made while this node was down, or before its state was rebuilt. */
  start(): void {
    for (const { index, claim } of this.#options.replica.state.checkpoints()) {
      if (claim !== null) this.#ask(async () => void (await this.#compare(index)));
    }
  }

  get agreedIndex(): LogIndex | null {
    return this.#agreedIndex;
  }

  get divergence(): string | null {
    return this.#divergence;
  }

  get divergedCount(): number {
    return this.#divergedCount;
  }

  async standingAt(index: LogIndex): Promise<Standing | null> {
    const { log, state } = this.#options.replica;
    const own = state.checkpoints().find((each) => each.index === index);
    if (own === undefined) return null;
    const headerCrc = await ownHeaderCrc(log, index);
    return headerCrc === null ? null : { headerCrc, digest: own.digest };
  }

  /** Called before this node makes a claim. Reading the range again would compare the disk with itself. */
  onRangeRead(rangeDigest: string): void {
    this.#ownRangeDigest = rangeDigest;
  }

  /** Called after this node has made a claim, to see whether the others agree. */
  onClaimed(index: LogIndex): void {
    this.#ask(() => this.#askAround(index));
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([this.#comparing, ...this.#asking]);
  }

  async #onClaim(index: LogIndex): Promise<void> {
    if (!(await this.#compare(index))) return;
    this.#waiting.push(index);
    if (this.#waiting.length > CLAIMS_WAITING_MAX) this.#waiting.shift();
    this.#comparing = this.#comparing.then(() => this.#compareBytes()).catch(this.#options.onFatal);
  }

  /** @returns whether chain and state are as claimed */
  async #compare(index: LogIndex): Promise<boolean> {
    const checkpoint = this.#checkpointAt(index);
    if (checkpoint === null) return false;
    const headerCrc = await ownHeaderCrc(this.#options.replica.log, index);
    if (this.#stopping.signal.aborted) return false;
    const divergence = divergenceOf(checkpoint, headerCrc);
    if (divergence === null) {
      if (index > (this.#agreedIndex ?? 0)) this.#agreedIndex = index;
      return true;
    }
    this.#note(divergence);
    this.#ask(() => this.#hear(divergence));
    return false;
  }

  async #compareBytes(): Promise<void> {
    const { replica, clock, onEvent, onDamage } = this.#options;
    const { signal } = this.#stopping;
    const index = this.#waiting.shift();
    const claim = index === undefined ? null : (this.#checkpointAt(index)?.claim ?? null);
    if (index === undefined || claim === null) return;
    if (claim.rangeDigest === this.#ownRangeDigest) {
      onEvent({ kind: 'checkpointAgreed', index });
      return;
    }
    const bytesPerSecondMax = CLAIM_BYTES_PER_SECOND_MAX;
    const read = { from: claim.firstIndex, to: index, bytesPerSecondMax, signal };
    const range = await rangeDigest(replica.log.onDisk, clock, read);
    if (signal.aborted) return;
    if (range.kind === 'damaged') for (const damage of range.damages) onDamage(damage);
    if (range.kind !== 'digest') return;
    if (range.digest === claim.rangeDigest) {
      onEvent({ kind: 'checkpointAgreed', index });
      return;
    }
    const digests = { own: range.digest, claimed: claim.rangeDigest };
    const divergence: Divergence = { kind: 'bytes', index, ...digests };
    this.#note(divergence);
    // Only this replica knows the bytes on its disk, so there is nobody to ask.
    this.#stopFor(divergence);
  }

  /** Ends once the verdict is clear, at the latest when all replicas have had time to answer. */
  async #hear(divergence: Divergence): Promise<void> {
    const { clock, onEvent } = this.#options;
    const { signal } = this.#stopping;
    for (let round = 1; ; round++) {
      const hearing = await this.#hearing(divergence.index);
      if (signal.aborted) return;
      if (hearing !== null && verdictOf(hearing) === 'claimWrong') {
        onEvent({ kind: 'stateDiverged', divergence, verdict: 'stays' });
        return;
      }
      const isClear = hearing === null || isComplete(hearing) || isOutvoted(hearing) !== null;
      if (isClear || round === WITNESS_ROUNDS_MAX) {
        this.#stopFor(divergence);
        return;
      }
      if (!(await pause(clock, WITNESS_ROUND_PAUSE_MS, signal))) return;
    }
  }

  async #askAround(index: LogIndex): Promise<void> {
    const { clock, onEvent } = this.#options;
    const { signal } = this.#stopping;
    for (let round = 1; ; round++) {
      const hearing = await this.#hearing(index);
      if (hearing === null || signal.aborted) return;
      const { own, others } = hearing;
      const right = isOutvoted(hearing);
      if (right !== null) {
        const divergence = divergenceFrom(index, own, right);
        this.#note(divergence);
        this.#stopFor(divergence);
        return;
      }
      const nodeIds = [...others].flatMap(([id, other]) => (isSame(other, own) ? [] : [id]));
      if (isComplete(hearing) || round === WITNESS_ROUNDS_MAX) {
        if (nodeIds.length > 0) onEvent({ kind: 'othersDiffer', index, nodeIds });
        return;
      }
      if (!(await pause(clock, WITNESS_ROUND_PAUSE_MS, signal))) return;
    }
  }

  /** Collects the state at the checkpoint from every replica that answers. */
  async #hearing(index: LogIndex): Promise<Hearing | null> {
    const { replica, witnesses } = this.#options;
    const own = await this.standingAt(index);
    if (own === null) return null;
    const { nodeId: self, membership, peers } = replica.status();
    const { voters, outgoing } = membership.membership;
    const sets: DecidingSets = outgoing.length === 0 ? [voters] : [voters, outgoing];
    const others = new Map<NodeId, Standing>();
    await Promise.all(
      peers.map(async ({ nodeId, addresses }) => {
        const standing =
          addresses === null ? null : await witnesses.standingAt(addresses.raft, index);
        if (standing !== null) others.set(nodeId, standing);
      }),
    );
    return { self, own, sets, others };
  }

  #note(divergence: Divergence): void {
    this.#divergence = divergenceText(divergence);
    this.#divergedCount += 1;
  }

  #stopFor(divergence: Divergence): void {
    if (this.#isWrong) return;
    this.#isWrong = true;
    this.#options.onEvent({ kind: 'stateDiverged', divergence, verdict: 'stops' });
    this.#options.onWrong(divergence);
  }

  #checkpointAt(index: LogIndex): Checkpoint | null {
    const { state } = this.#options.replica;
    return state.checkpoints().find((each) => each.index === index) ?? null;
  }

  #ask(question: () => Promise<void>): void {
    const asking = question()
      .catch(this.#options.onFatal)
      .finally(() => this.#asking.delete(asking));
    this.#asking.add(asking);
  }
}

/** Every voter has answered. */
function isComplete({ self, sets, others }: Hearing): boolean {
  return sets.flat().every((id) => id === self || others.has(id));
}
