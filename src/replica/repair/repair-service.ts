/**
 * Serves entries to a replica that has lost them, from a healthy log or from the good parts of one under repair.
 * Reads run one at a time, at a bounded rate, and yield to pending log writes, so that a leader is not slowed down.
 */
import { status } from '@grpc/grpc-js';
import { joinBytes } from '../../base/bytes.ts';
import { CorruptionError } from '../../base/errors.ts';
import { LogIndex } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import { REPAIR_METHODS, type RepairFrame, type RepairRead } from '../../protocol/nodes/repair.ts';
import { RpcError } from '../../rpc/rpc-error.ts';
import { type RpcService, type RpcStream, rpcService } from '../../rpc/server.ts';
import { REPAIR_READ_SIZE_BYTES_MAX } from '../../store/log/limits.ts';
import type { RepairAnswer, RepairSource } from '../../store/log/repair/repair-source.ts';
import {
  REPAIR_BYTES_PER_SECOND_MAX,
  REPAIR_FRAME_SIZE_BYTES_MAX,
  REPAIR_RATE_SLACK_MS,
  REPAIR_READS_MAX,
  REPAIR_YIELD_PAUSE_MS,
  REPAIR_YIELD_PAUSES_MAX,
  REPAIR_YIELD_PENDING_MS,
} from './limits.ts';

export interface RepairServiceOptions {
  readonly source: RepairSource;
  readonly isUnderRepair: boolean;
  readonly clock: Clock;
  /** Age of the oldest unfinished log write. */
  readonly pendingMs: () => number;
  readonly onEvent: (event: RepairServiceEvent) => void;
  /** Receives bugs and disk failures. */
  readonly onFatal: (error: unknown) => void;
}

export type RepairServiceEvent =
  | {
      readonly kind: 'repairServed';
      readonly to: string;
      readonly firstIndex: number;
      readonly lastIndex: number;
    }
  | { readonly kind: 'repairRefused'; readonly to: string; readonly problem: string }
  /** A read for another node found rot in this node's log, which needs repair too. */
  | { readonly kind: 'repairSourceRotten'; readonly problem: string };

export function repairService(options: RepairServiceOptions): RpcService {
  const sender = new RepairSender(options);
  return rpcService(
    REPAIR_METHODS,
    { read: (read, call) => sender.answer(read, call) },
    options.onFatal,
  );
}

class RepairSender {
  readonly #options: RepairServiceOptions;
  #openCount = 0;
  #lastRead: Promise<void> = Promise.resolve();
  /** The monotonic time from which the rate allows the next answer. */
  #freeAtMs = 0;

  constructor(options: RepairServiceOptions) {
    this.#options = options;
  }

  answer(read: RepairRead, call: RpcStream<RepairFrame>): Promise<void> {
    const { onEvent, source } = this.#options;
    const problem = problemOf(read, source);
    if (problem !== null) {
      onEvent({ kind: 'repairRefused', to: read.nodeId, problem });
      throw new RpcError(status.FAILED_PRECONDITION, problem);
    }
    if (this.#openCount >= REPAIR_READS_MAX) {
      throw new RpcError(
        status.RESOURCE_EXHAUSTED,
        `${this.#openCount} other repair reads are waiting`,
      );
    }
    this.#openCount += 1;
    const reading = this.#lastRead
      .then(() => this.#send(read, call))
      .finally(() => {
        this.#openCount -= 1;
      });
    // This method's caller sends an RpcError as the answer, and ends the process for any other error.
    this.#lastRead = reading.catch(() => {});
    return reading;
  }

  async #send(read: RepairRead, call: RpcStream<RepairFrame>): Promise<void> {
    const { source, isUnderRepair, onEvent, clock } = this.#options;
    if (call.signal.aborted) return;
    await this.#waitForRate();
    await this.#yieldToWrites();
    if (call.signal.aborted) return;
    const startMs = clock.monotonicMs();
    const answer = await this.#read(read);
    const { entries, committed, firstIndex } = answer;
    const bytes = joinBytes(entries.map((entry) => entry.bytes));
    const { nodeId, storeUuid } = source.identity;
    const facts = { committed, sizeBytes: bytes.length, isUnderRepair, firstIndex };
    call.write({ kind: 'head', head: { nodeId, storeUuid, ...facts } });
    for (let at = 0; at < bytes.length; at += REPAIR_FRAME_SIZE_BYTES_MAX) {
      call.write({ kind: 'entries', bytes: bytes.subarray(at, at + REPAIR_FRAME_SIZE_BYTES_MAX) });
    }
    // A late timer does not lower the rate.
    const fromMs = Math.max(this.#freeAtMs, startMs - REPAIR_RATE_SLACK_MS);
    this.#freeAtMs = fromMs + (bytes.length * 1000) / REPAIR_BYTES_PER_SECOND_MAX;
    const [first, last] = [entries[0], entries.at(-1)];
    if (first === undefined || last === undefined) return;
    const range = { firstIndex: first.desc.index, lastIndex: last.desc.index };
    onEvent({ kind: 'repairServed', to: read.nodeId, ...range });
  }

  async #read(read: RepairRead): Promise<RepairAnswer> {
    const { source, onEvent } = this.#options;
    const from = LogIndex(read.firstIndex);
    const to = LogIndex(read.lastIndex);
    const sizeBytesMax = Math.min(read.sizeBytesMax, REPAIR_READ_SIZE_BYTES_MAX);
    try {
      return await source.read({ from, to, anchor: read.fromEnd ? 'last' : 'first', sizeBytesMax });
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      onEvent({ kind: 'repairSourceRotten', problem: error.message });
      throw new RpcError(status.DATA_LOSS, 'its own copy is damaged');
    }
  }

  async #waitForRate(): Promise<void> {
    const waitMs = this.#freeAtMs - this.#options.clock.monotonicMs();
    if (waitMs > 0) await this.#pause(Math.ceil(waitMs));
  }

  async #yieldToWrites(): Promise<void> {
    const { pendingMs } = this.#options;
    for (let pauses = 0; pauses < REPAIR_YIELD_PAUSES_MAX; pauses++) {
      if (pendingMs() <= REPAIR_YIELD_PENDING_MS) return;
      await this.#pause(REPAIR_YIELD_PAUSE_MS);
    }
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.#options.clock.setTimer(delayMs, resolve);
    });
  }
}

/** Bytes of another log would pass every check but the chain. */
function problemOf(read: RepairRead, { identity }: RepairSource): string | null {
  const { clusterId, groupId, nodeId, segmentSizeBytes } = identity;
  if (read.clusterId !== clusterId || read.groupId !== groupId) {
    return `This node belongs to ${clusterId}/${groupId}, not to ${read.clusterId}/${read.groupId}`;
  }
  if (read.segmentSizeBytes !== segmentSizeBytes) {
    return `This node has segments of ${segmentSizeBytes} bytes, not of ${read.segmentSizeBytes}`;
  }
  return read.nodeId === nodeId ? `The caller uses this node's own id, ${nodeId}` : null;
}
