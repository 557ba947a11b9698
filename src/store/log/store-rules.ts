/**
 * The store's safety-critical decisions, each as a small function, so that the simulator can replace one with a
 * classic bug and prove that it finds it. Production always uses `standardStoreRules`.
 */
import type { PhysicalOffset } from '../../base/units.ts';
import type { EntryProblem } from '../../protocol/log/entry-codec.ts';
import {
  decideRecovery,
  type RecoveryEvidence,
  type RecoveryFindings,
  type RecoveryVerdict,
  rewriteStart,
} from './startup/recovery.ts';

export interface StoreRules {
  /** May an entry with this problem be used all the same (H4)? */
  readonly forgives: (problem: EntryProblem) => boolean;
  /** May an entry with valid checksums replace damage in an open log (H5)? */
  readonly mayRestore: (isLinkedToChain: boolean) => boolean;
  /** What start-up may make of a log whose end is not plain zeros (H3, H4). */
  readonly decideRecovery: (
    findings: RecoveryFindings,
    evidence: RecoveryEvidence,
  ) => RecoveryVerdict;
  /** May a start believe an index file that no entry on the disk continues (H5)? */
  readonly trustsIndexAlone: () => boolean;
  /** The offset from which accepted bytes must be rewritten; null if none must be (H2). */
  readonly rewriteStart: (
    log: { readonly base: PhysicalOffset; readonly end: PhysicalOffset },
    evidence: RecoveryEvidence,
  ) => PhysicalOffset | null;
  /**
   * The order in which the steps of a cut become durable (H13). `zeros` are given from the last
   * segment to the first.
   */
  readonly orderOfCut: <Step>(lowersWatermark: Step, zeros: readonly Step[]) => readonly Step[];
  /** The order in which a compaction becomes durable (H8). `unlinks` are given front to back. */
  readonly orderOfCompaction: <Step>(swapsBase: Step, unlinks: readonly Step[]) => readonly Step[];
  /** The generation of the log that replaces this one (H8, H18). */
  readonly generationAfter: (generation: number) => number;
}

export const standardStoreRules: StoreRules = {
  forgives: () => false,
  mayRestore: (isLinkedToChain) => isLinkedToChain,
  decideRecovery,
  trustsIndexAlone: () => false,
  rewriteStart,
  // The watermark is lowered before the first byte is zeroed.
  orderOfCut: (lowersWatermark, zeros) => [lowersWatermark, ...zeros],
  // The base is swapped before the first file is removed.
  orderOfCompaction: (swapsBase, unlinks) => [swapsBase, ...unlinks],
  generationAfter: (generation) => generation + 1,
};
