/**
 * Repairs a log from the other members, however long it takes. It asks them in turn for the next missing range, and
 * reopens the log when all holes are filled, until that succeeds. A peer that helps is asked again; after a round
 * without help there is a pause.
 */
import { FatalError } from '../../base/errors.ts';
import { LogIndex, type NodeId } from '../../base/units.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { DiskError } from '../../io/disk.ts';
import type { RepairRead } from '../../protocol/nodes/repair.ts';
import type { CommitLog } from '../../store/log/commit-log.ts';
import { LogNeedsRepair } from '../../store/log/repair/log-needs-repair.ts';
import type { LogRepairer } from '../../store/log/repair/log-repairer.ts';
import type { OfferOutcome } from '../../store/log/repair/offered-entries.ts';
import type { RepairRange } from '../../store/log/repair/repair-source.ts';
import type { GroupMember } from '../replica.ts';
import type { SnapshotPort } from '../snapshot/snapshot-port.ts';
import { YIELD_MS } from '../yielding.ts';
import { REPAIR_PAUSE_MS_MAX, REPAIR_PAUSE_MS_MIN, REPAIR_REMINDER_MS } from './limits.ts';
import { QuestionsAhead } from './peer-read-ahead.ts';
import type { RepairClient } from './repair-client.ts';

export interface RepairLogOptions {
  /** The repairer from the first attempt to open the log. */
  readonly repairer: LogRepairer;
  /** The founding members; the log may know others. */
  readonly members: readonly GroupMember[];
  readonly client: RepairClient;
  /** Used to learn a peer's log start when it has compacted the missing entries. */
  readonly snapshots: Pick<SnapshotPort, 'newest'>;
  readonly clock: Clock;
  readonly onEvent: (event: RepairEvent) => void;
  /** Reports each new repairer, from which other damaged nodes are served from then on. */
  readonly onRepairer: (repairer: LogRepairer) => void;
  /** Asked after each batch (yielding.ts). Default: never. */
  readonly mustYield?: (peers: readonly GroupMember[]) => boolean;
  /** On abort, the log is left as it is and closed. */
  readonly signal: AbortSignal;
}

/** What an operator should read in the log. */
export type RepairEvent =
  | { readonly kind: 'repairStarted'; readonly missing: string; readonly problem: string }
  | {
      readonly kind: 'repairProgress';
      readonly from: NodeId | string;
      readonly entryCount: number;
      readonly sizeBytes: number;
      readonly missing: string;
      /** null: unknown. */
      readonly missingBytes: number | null;
    }
  /** The group has committed different entries from those that were here. */
  | { readonly kind: 'repairContradicted'; readonly from: string; readonly missing: string }
  /** The group has compacted the missing entries, so this log now starts where the peer's does. */
  | { readonly kind: 'repairCutInFront'; readonly from: NodeId; readonly firstIndex: LogIndex }
  /** No other member has the entries, which may never have been durable here. They are cut off as a torn tail. */
  | { readonly kind: 'repairGivenUp'; readonly missing: string }
  /**
   * No peer helps; `why` has each one's answer. `needsSnapshot`: the group has compacted the missing entries, so only
   * a snapshot can replace them.
   */
  | {
      readonly kind: 'repairWaits';
      readonly missing: string;
      readonly needsSnapshot: boolean;
      readonly why: readonly string[];
    }
  | { readonly kind: 'repairDone'; readonly entryCount: number };

/** @throws FatalError when the disk fails or the log cannot be explained; an AbortError. */
export async function repairLog(options: RepairLogOptions): Promise<CommitLog> {
  let { repairer } = options;
  let entryCount = 0;
  try {
    for (;;) {
      options.onRepairer(repairer);
      const { missing, problem } = repairer;
      options.onEvent({ kind: 'repairStarted', missing, problem });
      const filling = new Filling(options, repairer);
      const filled = await filling.run();
      entryCount += filled;
      const next = await reopened(repairer);
      if (!(next instanceof LogNeedsRepair)) {
        options.onEvent({ kind: 'repairDone', entryCount });
        return next;
      }
      repairer = next.repairer;
      // Reopening made no progress, so pause before the next attempt.
      if (filled === 0 && !filling.hasNewBase) await pause(options, REPAIR_PAUSE_MS_MAX);
    }
  } catch (error) {
    await repairer.close();
    if (!(error instanceof DiskError)) throw error;
    throw new FatalError('diskFailed', error.message, { cause: error });
  }
}

async function reopened(repairer: LogRepairer): Promise<CommitLog | LogNeedsRepair> {
  try {
    return await repairer.reopen();
  } catch (error) {
    if (error instanceof LogNeedsRepair) return error;
    throw error;
  }
}

type Accepted = Extract<OfferOutcome, { readonly kind: 'accepted' }>;

/** Fills the holes of one repairer. */
class Filling {
  readonly #options: RepairLogOptions;
  readonly #repairer: LogRepairer;
  readonly #ahead = new QuestionsAhead(({ raftAddress }, range) =>
    this.#options.client.ask(raftAddress, this.#question(range)),
  );
  #pauseMs = REPAIR_PAUSE_MS_MIN;
  #entryCount = 0;
  /** The log begins later than it did. */
  hasNewBase = false;
  #remindedAtMs: number | null = null;
  /** The peer that helped last comes first. */
  #peers: readonly GroupMember[];

  constructor(options: RepairLogOptions, repairer: LogRepairer) {
    this.#options = options;
    this.#repairer = repairer;
    this.#peers = peersOf(options.members, repairer);
  }

  /** @returns how many entries came */
  async run(): Promise<number> {
    for (;;) {
      this.#options.signal.throwIfAborted();
      const wanted = this.#repairer.wanted();
      if (wanted === null) return this.#entryCount;
      const isHelped = await this.#round(wanted);
      if (isHelped) {
        this.#pauseMs = REPAIR_PAUSE_MS_MIN;
        if (this.#options.mustYield?.(this.#peers)) await pause(this.#options, YIELD_MS);
        continue;
      }
      if (this.#repairer.wanted() === null) continue;
      await pause(this.#options, this.#pauseMs);
      this.#pauseMs = Math.min(2 * this.#pauseMs, REPAIR_PAUSE_MS_MAX);
    }
  }

  async #round(wanted: RepairRange): Promise<boolean> {
    const why: string[] = [];
    let lackingCount = 0;
    const removers: GroupMember[] = [];
    let committedIndex = LogIndex(0);
    for (const peer of this.#peers) {
      this.#options.signal.throwIfAborted();
      const outcome = await this.#ahead.take(peer, wanted);
      if (outcome.kind === 'failed') {
        why.push(`${peer.nodeId}: ${outcome.why}`);
        continue;
      }
      const { answer } = outcome;
      if (await this.#repairer.hear(answer.committed)) return this.#contradicted(peer);
      if (answer.entries.length === 0) {
        // Compacted entries were committed, so they must not be given up as a torn tail.
        const anchor = wanted.anchor === 'first' ? wanted.from : wanted.to;
        if (anchor < answer.firstIndex) {
          removers.push(peer);
          why.push(`${peer.nodeId} has removed the entries before ${answer.firstIndex}`);
          continue;
        }
        lackingCount += 1;
        if (answer.committed.index > committedIndex) committedIndex = answer.committed.index;
        why.push(`${peer.nodeId} does not have it`);
        continue;
      }
      const offered = await this.#repairer.offer(answer);
      if (offered.kind === 'contradicted') return this.#contradicted(peer);
      if (offered.kind === 'accepted') return this.#accepted(peer, offered);
      why.push(`${peer.nodeId}: ${offered.problem}`);
    }
    const { missing } = this.#repairer;
    if (this.#repairer.isAmbiguous && lackingCount === this.#peers.length) {
      this.#options.onEvent({ kind: 'repairGivenUp', missing });
      await this.#repairer.nobodyHasIt(committedIndex);
      return true;
    }
    for (const peer of removers) {
      if (await this.#beginLater(peer, why)) return true;
    }
    this.#remind(why, removers.length > 0);
    return false;
  }

  /** Moves the log start past missing entries that the group has committed and compacted. */
  async #beginLater({ nodeId, raftAddress }: GroupMember, why: string[]): Promise<boolean> {
    const { clusterId, groupId, storeUuid, segmentSizeBytes } = this.#repairer.identity;
    const self = this.#repairer.identity.nodeId;
    const caller = { clusterId, groupId, nodeId: self, storeUuid, bootId: '', segmentSizeBytes };
    const ask = { caller: { ...caller, toNodeId: nodeId } };
    const answer = await this.#options.snapshots.newest({ nodeId, raftAddress }, ask);
    if (answer.kind !== 'answer') {
      const problem = answer.kind === 'gone' ? 'it has no snapshot' : answer.why;
      why.push(`${nodeId} did not report where its log begins: ${problem}`);
      return false;
    }
    const { base } = answer.value;
    if (!(await this.#repairer.standOn(base))) return false;
    this.hasNewBase = true;
    const firstIndex = LogIndex((base.desc?.last.index ?? 0) + 1);
    this.#options.onEvent({ kind: 'repairCutInFront', from: nodeId, firstIndex });
    return true;
  }

  #accepted(peer: GroupMember, { entryCount, sizeBytes }: Accepted): true {
    this.#entryCount += entryCount;
    const { missing, missingBytes } = this.#repairer;
    const progress = { entryCount, sizeBytes, missing, missingBytes };
    this.#options.onEvent({ kind: 'repairProgress', from: peer.nodeId, ...progress });
    this.#peers = [peer, ...this.#peers.filter((each) => each !== peer)];
    return true;
  }

  #contradicted(peer: GroupMember): true {
    const { missing } = this.#repairer;
    this.#options.onEvent({ kind: 'repairContradicted', from: peer.nodeId, missing });
    return true;
  }

  #remind(why: readonly string[], needsSnapshot: boolean): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#remindedAtMs !== null && nowMs - this.#remindedAtMs < REPAIR_REMINDER_MS) return;
    this.#remindedAtMs = nowMs;
    const { missing } = this.#repairer;
    this.#options.onEvent({ kind: 'repairWaits', missing, needsSnapshot, why });
  }

  #question({ from, to, anchor, sizeBytesMax }: RepairRange): RepairRead {
    const { clusterId, groupId, nodeId, segmentSizeBytes } = this.#repairer.identity;
    return {
      clusterId,
      groupId,
      nodeId,
      segmentSizeBytes,
      sizeBytesMax,
      firstIndex: from,
      lastIndex: to,
      fromEnd: anchor === 'last',
    };
  }
}

/** The founders and the members of the newest readable membership, without removed nodes. */
function peersOf(
  founders: readonly GroupMember[],
  { membership, identity }: LogRepairer,
): readonly GroupMember[] {
  const current = membership?.membership;
  const peers = new Map<NodeId, GroupMember>();
  for (const member of [...founders, ...(current?.members ?? [])]) {
    const { nodeId, raftAddress } = member;
    if (nodeId === identity.nodeId || current?.removed.includes(nodeId)) continue;
    peers.set(nodeId, { nodeId, raftAddress });
  }
  return [...peers.values()];
}

function pause({ clock, signal }: RepairLogOptions, ms: number): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      timer.cancel();
      signal.removeEventListener('abort', wake);
      resolve();
    };
    const timer: Timer = clock.setTimer(ms, wake);
    signal.addEventListener('abort', wake, { once: true });
  });
}
