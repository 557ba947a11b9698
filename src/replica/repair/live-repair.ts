/**
 * Repairs the log of a running replica from the other members. Reads, the scrubber and the checks report damaged
 * ranges; their blocks are restored one at a time, first those that a read waits for.
 *
 * A block that no member can supply stays listed and is tried again, for as long as it is in the log. Reads wait for
 * a block only during the first READ_WAITS_FOR_REPAIR_MS after a read met it, so lasting damage does not slow them.
 *
 * Not here: what is written, and why it is right (store/log/repair/repair-in-place.ts).
 */

import { CorruptionError, FatalError } from '../../base/errors.ts';
import type { TaskProgress } from '../../base/task-progress.ts';
import type { LogIndex, PhysicalOffset } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import { DiskError } from '../../io/disk.ts';
import { pause } from '../../io/pause.ts';
import type { CommitLog } from '../../store/log/commit-log.ts';
import { REPAIR_READ_SIZE_BYTES_MAX } from '../../store/log/limits.ts';
import { damageText, type LogDamage, type LogRange } from '../../store/log/log-on-disk.ts';
import {
  DamagedEntries,
  type EntrySupplier,
  type Restoration,
  type Restored,
} from '../../store/log/log-repairs.ts';
import type { GroupMember } from '../replica.ts';
import {
  DAMAGED_BLOCKS_MAX,
  FIRST_ASK_MS_MAX,
  LASTING_GAP_MS,
  LIVE_REPAIR_PAUSE_MS_MAX,
  READ_WAITS_FOR_REPAIR_MS,
  REPAIR_PAUSE_MS_MIN,
} from './limits.ts';
import type { RepairClient } from './repair-client.ts';

export interface LiveRepairOptions {
  readonly log: Pick<CommitLog, 'identity' | 'repairs'>;
  /** The members until `follow` is called; this node may be among them. */
  readonly members: readonly GroupMember[];
  /** The client is closed with the repair. Without one, only local data is used. */
  readonly client: RepairClient | undefined;
  readonly clock: Clock;
  readonly onEvent: (event: LiveRepairEvent) => void;
  /** Receives bugs and disk failures. */
  readonly onFatal: (error: Error) => void;
}

export type LiveRepairEvent =
  | { readonly kind: 'readFoundDamage'; readonly problem: string }
  | ({ readonly kind: 'logRestored' } & Omit<Restored, 'suspects'>)
  /** Reported when the answers change. `why` has each member's answer. */
  | { readonly kind: 'damageStays'; readonly damage: string; readonly why: readonly string[] };

export interface LiveRepairStatus {
  /** This field and the next count from the start of the process. */
  readonly restoredCount: number;
  readonly restoredBytes: number;
  /** The last repair, in words. */
  readonly lastRestored: string | null;
  /** Blocks that wait for a repair or a check. */
  readonly blockCount: number;
  /** The oldest damage that is not repaired, in words. */
  readonly damage: string | null;
}

interface DamagedBlock {
  /** Describes the damage; null while it is only suspected. */
  text: string | null;
  /** This time and the next are monotonic. */
  dueAtMs: number;
  /** null until a read meets the block. */
  awaitedUntilMs: number | null;
  attemptCount: number;
  /** Aborted when the block leaves the list. */
  readonly over: AbortController;
  /** The block was reported again during an attempt, which may have read it before the report. */
  isReportedAgain: boolean;
}

export class LiveRepair {
  readonly #options: LiveRepairOptions;
  /** The damaged blocks, oldest first. */
  readonly #blocks = new Map<PhysicalOffset, DamagedBlock>();
  readonly #stopping = new AbortController();
  #resting = new AbortController();
  #members: () => readonly GroupMember[];
  #isWorking = false;
  /** Blocks that have left the list since it was last empty. */
  #finishedCount = 0;
  #restored = { restoredCount: 0, restoredBytes: 0, lastRestored: null as string | null };
  /** The member that helped last. It is asked first. */
  #lastHelper: string | undefined;
  #onRestartNeeded: (error: DamagedEntries) => void = () => {};

  constructor(options: LiveRepairOptions) {
    this.#options = options;
    this.#members = () => options.members;
    options.log.repairs.onDamagedRead((range, problem) => this.#onDamagedRead(range, problem));
  }

  get status(): LiveRepairStatus {
    const damage = [...this.#blocks.values()].find(({ text }) => text !== null)?.text ?? null;
    return { ...this.#restored, blockCount: this.#blocks.size, damage };
  }

  get tasks(): readonly TaskProgress[] {
    const [done, leftCount] = [this.#finishedCount, this.#blocks.size];
    return leftCount === 0
      ? []
      : [{ kind: 'repair', unit: 'blocks', done, total: done + leftCount }];
  }

  follow(members: () => readonly GroupMember[]): void {
    this.#members = members;
  }

  /** After each attempt, the listener is called for damage that only a restart can repair. */
  onRestartNeeded(listener: (error: DamagedEntries) => void): void {
    this.#onRestartNeeded = listener;
  }

  report(damage: LogDamage): void {
    for (const block of this.#options.log.repairs.blocksOf(damage.range)) {
      this.#list(block, damageText(damage));
    }
  }

  /** Ends all waiting. A write that is under way is finished by the close of the log. Idempotent. */
  stop(): void {
    this.#stopping.abort();
    this.#resting.abort();
    for (const { over } of this.#blocks.values()) over.abort();
    this.#options.client?.close();
  }

  async #onDamagedRead(range: LogRange, problem: string): Promise<void> {
    const { log, clock, onEvent } = this.#options;
    const blocks = log.repairs.blocksOf(range);
    if (!blocks.some((block) => this.#blocks.has(block)))
      onEvent({ kind: 'readFoundDamage', problem });
    const listed = blocks.flatMap((block) => this.#list(block, problem) ?? []);
    if (this.#peers().length === 0) return;
    const waits = listed.map(async (damaged) => {
      const nowMs = clock.monotonicMs();
      if (damaged.awaitedUntilMs === null) {
        damaged.awaitedUntilMs = nowMs + READ_WAITS_FOR_REPAIR_MS;
        damaged.dueAtMs = nowMs;
        damaged.attemptCount = 0;
        this.#resting.abort();
      }
      const leftMs = damaged.awaitedUntilMs - nowMs;
      if (leftMs > 0) await pause(clock, leftMs, damaged.over.signal);
    });
    await Promise.all(waits);
  }

  /** @returns null if the list is full or the repair has stopped; the next pass or read finds the damage again */
  #list(block: PhysicalOffset, text: string | null): DamagedBlock | null {
    const known = this.#blocks.get(block);
    if (known !== undefined) {
      known.text ??= text;
      known.isReportedAgain ||= text !== null;
      return known;
    }
    if (this.#stopping.signal.aborted || this.#blocks.size >= DAMAGED_BLOCKS_MAX) return null;
    const times = { dueAtMs: this.#options.clock.monotonicMs(), awaitedUntilMs: null };
    const over = new AbortController();
    const damaged = { text, ...times, over, attemptCount: 0, isReportedAgain: false };
    this.#blocks.set(block, damaged);
    this.#resting.abort();
    if (!this.#isWorking) this.#work().catch((error: unknown) => this.#fail(error));
    return damaged;
  }

  async #work(): Promise<void> {
    const { clock } = this.#options;
    this.#isWorking = true;
    this.#finishedCount = 0;
    // Ends when the list is empty, or the owner stops.
    while (this.#blocks.size > 0 && !this.#stopping.signal.aborted) {
      const nowMs = clock.monotonicMs();
      const all = [...this.#blocks];
      const due = all.filter(([, { dueAtMs }]) => dueAtMs <= nowMs);
      const next =
        due.find(([, each]) => (each.awaitedUntilMs ?? 0) > nowMs) ??
        due.find(([, each]) => each.attemptCount === 0) ??
        due[0];
      if (next !== undefined) await this.#attempt(...next);
      else {
        this.#resting = new AbortController();
        const dueAtMs = all.reduce((first, [, each]) => Math.min(first, each.dueAtMs), Infinity);
        await pause(clock, dueAtMs - nowMs, this.#resting.signal);
      }
    }
    this.#isWorking = false;
  }

  async #attempt(block: PhysicalOffset, damaged: DamagedBlock): Promise<void> {
    const { onEvent } = this.#options;
    damaged.isReportedAgain = false;
    const { restored, left } = await this.#restore(block, damaged.attemptCount === 0);
    if (this.#stopping.signal.aborted) return;
    if (restored !== null) this.#noteRestored(restored);
    if (left === null) {
      this.#blocks.delete(block);
      this.#finishedCount++;
      damaged.over.abort();
      if (damaged.attemptCount > 0) this.#bringNextForward();
      if (damaged.isReportedAgain) this.#list(block, null);
      return;
    }
    damaged.dueAtMs = this.#dueAfter(damaged.attemptCount++);
    const damage = damageText(left.damage);
    const text = `${damage}. Not repaired: ${left.why.join('; ')}`;
    if (text !== damaged.text) onEvent({ kind: 'damageStays', damage, why: left.why });
    damaged.text = text;
    if (left.needsRestart)
      this.#onRestartNeeded(new DamagedEntries(new CorruptionError(damage), block));
  }

  /** Blocks with lasting damage are tried round-robin. Otherwise a hundred of them would keep every member busy. */
  #dueAfter(earlierCount: number): number {
    const nowMs = this.#options.clock.monotonicMs();
    const pauseMs = REPAIR_PAUSE_MS_MIN * 2 ** earlierCount;
    if (pauseMs < LIVE_REPAIR_PAUSE_MS_MAX) return nowMs + pauseMs;
    const afterOthersMs = [...this.#blocks.values()].map(({ dueAtMs }) => dueAtMs + LASTING_GAP_MS);
    return Math.max(nowMs + LIVE_REPAIR_PAUSE_MS_MAX, ...afterOthersMs);
  }

  /** What helped with one block after a failed attempt may help with the next. */
  #bringNextForward(): void {
    const [next] = [...this.#blocks.values()].sort((a, b) => a.dueAtMs - b.dueAtMs);
    if (next !== undefined) next.dueAtMs = this.#options.clock.monotonicMs();
  }

  #restore(block: PhysicalOffset, isFirst: boolean): Promise<Restoration> {
    const suppliers = this.#peers().map(
      (peer): EntrySupplier => ({
        name: peer.nodeId,
        fetch: (from, to) => {
          const asking = this.#fetch(peer, from, to);
          return isFirst ? this.#unlessSlow(asking) : asking;
        },
      }),
    );
    return this.#options.log.repairs.restore(block, suppliers);
  }

  #noteRestored({ suspects, ...restored }: Restored): void {
    const { path, position, sizeBytes, from } = restored;
    const source = from.length === 0 ? 'local data' : from.join(', ');
    this.#lastHelper = from[0] ?? this.#lastHelper;
    this.#restored = {
      restoredCount: this.#restored.restoredCount + 1,
      restoredBytes: this.#restored.restoredBytes + sizeBytes,
      lastRestored: `${sizeBytes} bytes from byte ${position} of ${path}, with ${source}`,
    };
    this.#options.onEvent({ kind: 'logRestored', ...restored });
    for (const block of suspects) this.#list(block, null);
  }

  #peers(): readonly GroupMember[] {
    const { log, client } = this.#options;
    if (client === undefined) return [];
    const rank = ({ nodeId }: GroupMember): number => (nodeId === this.#lastHelper ? 0 : 1);
    const others = this.#members().filter(({ nodeId }) => nodeId !== log.identity.nodeId);
    return others.sort((a, b) => rank(a) - rank(b));
  }

  async #fetch(
    { raftAddress }: GroupMember,
    firstIndex: LogIndex,
    lastIndex: LogIndex,
  ): Promise<readonly Uint8Array[] | string> {
    const { log, client } = this.#options;
    if (client === undefined || this.#stopping.signal.aborted) return 'this node is stopping';
    const { clusterId, groupId, nodeId, segmentSizeBytes } = log.identity;
    const caller = { clusterId, groupId, nodeId, segmentSizeBytes };
    const range = {
      firstIndex,
      lastIndex,
      fromEnd: true,
      sizeBytesMax: REPAIR_READ_SIZE_BYTES_MAX,
    };
    const outcome = await client.ask(raftAddress, { ...caller, ...range });
    if (outcome.kind === 'failed') return outcome.why;
    const { entries, firstIndex: kept } = outcome.answer;
    if (entries.length > 0) return entries.map(({ bytes }) => bytes);
    return lastIndex < kept ? `it has removed entry ${lastIndex}` : `it lacks entry ${lastIndex}`;
  }

  /** A member that hangs must not use up the time for which a read waits. */
  async #unlessSlow<T>(asking: Promise<T>): Promise<T | string> {
    const answered = new AbortController();
    const signal = AbortSignal.any([answered.signal, this.#stopping.signal]);
    const waiting = pause(this.#options.clock, FIRST_ASK_MS_MAX, signal);
    try {
      return await Promise.race([asking, waiting.then(() => 'it did not answer in time')]);
    } finally {
      answered.abort();
    }
  }

  #fail(error: unknown): void {
    const { onFatal } = this.#options;
    if (error instanceof DiskError)
      onFatal(new FatalError('diskFailed', error.message, { cause: error }));
    else onFatal(error instanceof Error ? error : new Error(String(error)));
  }
}
