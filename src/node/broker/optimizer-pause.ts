/**
 * Keeps V8's optimising compiler off while a new broker has nothing to do. It would compile the code of the start and of
 * the timers, which takes 12 MiB and gains nothing. The baseline compiler stays on.
 */
import { setFlagsFromString } from 'node:v8';
import { MIB } from '../../base/sizes.ts';
import type { Clock } from '../../io/clock.ts';
import type { EntryDesc } from '../../raft/entry.ts';
import type { Replica } from '../../replica/replica.ts';
import { isCodeCacheDue } from '../process/code-cache.ts';
import { BUSY_ENTRY_COUNT, hasV8OfNode20 } from './v8-tuning.ts';

export const OPTIMIZER_PAUSE = {
  /** A broker that finds or applies this much log needs the compiler. */
  busySizeBytes: MIB,
  /** The start itself keeps the event loop busy. */
  startMs: 2_000,
  /** Long enough that one garbage collection does not count as work. */
  observeMs: 1_000,
  idleUtilizationMax: 0.3,
} as const;
/** The broker does not change the compiler's setting if the operator has passed one of these flags. */
const OPERATOR_FLAGS = /--(jitless|lite.mode|(no.?)?(opt|turbofan))\b/;

/**
 * Call it when the worker threads run: a thread that starts after a change of flags cannot use Node's code cache.
 * @returns null if the compiler stays on
 */
export function pauseOptimizer(entries: readonly EntryDesc[]): OptimizerPause | null {
  const flags = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ');
  if (!hasV8OfNode20() || OPERATOR_FLAGS.test(flags) || isCodeCacheDue()) return null;
  const logSizeBytes = entries.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  if (logSizeBytes >= OPTIMIZER_PAUSE.busySizeBytes) return null;
  setFlagsFromString('--no-opt');
  return new OptimizerPause(() => setFlagsFromString('--opt'), performance.eventLoopUtilization);
}

export class OptimizerPause {
  /** null: the pause has ended. */
  #resume: (() => void) | null;
  readonly #utilization: typeof performance.eventLoopUtilization;

  constructor(resume: () => void, utilization: typeof performance.eventLoopUtilization) {
    this.#resume = resume;
    this.#utilization = utilization;
  }

  endWhenBusy(replica: Pick<Replica, 'onApplied'>, clock: Clock): void {
    let entryCount = 0;
    let sizeBytes = 0;
    replica.onApplied(({ payload }) => {
      entryCount += 1;
      sizeBytes += payload.length;
      if (entryCount >= BUSY_ENTRY_COUNT || sizeBytes >= OPTIMIZER_PAUSE.busySizeBytes) this.#end();
    });
    clock.setTimer(OPTIMIZER_PAUSE.startMs, () => this.#observe(clock));
  }

  /** Finds work that writes no log, such as polls and queries. */
  #observe(clock: Clock): void {
    if (this.#resume === null) return;
    const before = this.#utilization();
    clock.setTimer(OPTIMIZER_PAUSE.observeMs, () => {
      if (this.#utilization(before).utilization > OPTIMIZER_PAUSE.idleUtilizationMax) this.#end();
      this.#observe(clock);
    });
  }

  #end(): void {
    this.#resume?.();
    this.#resume = null;
  }
}
