/** How a replica is verified on demand and compared with the others. */
import { listOf, orNull, word } from '../requests/call-fields.ts';
import { field, fixed32, flag, logIndex, text, u64 } from '../wire/record-fields.ts';
import {
  NOTHING,
  requireValid,
  single,
  streaming,
  unary,
  type ValueIn,
  wireMessage,
  zeroAsNull,
} from './define-method.ts';

export type VerifyRun = ValueIn<typeof run>;
export type VerifyProgress = ValueIn<typeof verifyProgress>;
export type NodeStanding = ValueIn<typeof nodeStanding>;
export type VerifiedLog = ValueIn<typeof verifiedLog>;
export type VerifiedState = ValueIn<typeof verifiedState>;
export type VerifyVerdict = ValueIn<typeof verifyVerdict>;
export type VerifyFrame =
  | { readonly kind: 'progress'; readonly progress: VerifyProgress }
  | { readonly kind: 'verdict'; readonly verdict: VerifyVerdict };

export const VERIFY_PHASES = ['log', 'derived', 'rows'] as const;
export const STATE_OUTCOMES = ['same', 'differs', 'skipped'] as const;

const run = wireMessage({
  /** null: no limit. */
  bytesPerSecond: field(1, zeroAsNull(u64)),
  skipsDerived: field(2, flag),
  /** The node must apply this index before anything is compared. */
  checkpointIndex: field(3, zeroAsNull(logIndex)),
});

const verifyProgress = wireMessage({
  phase: field(1, word(VERIFY_PHASES)),
  /** Progress in bytes or rows. */
  done: field(2, u64),
  /** null: not known. */
  total: field(3, zeroAsNull(u64)),
});

/** A replica at a checkpoint: the entry before it, that entry's header CRC, and the digest of derived state. */
const nodeStanding = wireMessage({
  index: field(1, logIndex),
  headerCrc: field(2, fixed32),
  digest: field(3, text),
});

const verifiedLog = wireMessage({
  firstIndex: field(1, logIndex),
  /** All entries up to this index are good. */
  goodIndex: field(2, logIndex),
  lastIndex: field(3, logIndex),
  readBytes: field(4, u64),
  isFromDevice: field(5, flag),
  damageCount: field(6, u64),
  /** Descriptions of the first few damages. */
  damages: field(7, listOf(text)),
});

const verifiedState = wireMessage({
  outcome: field(1, word(STATE_OUTCOMES)),
  index: field(2, logIndex),
  rowCount: field(3, u64),
  differenceCount: field(4, u64),
  /** The first differences, or why the comparison was skipped. */
  details: field(5, listOf(text)),
});

const verifyVerdict = wireMessage({
  nodeId: field(1, text),
  storeUuid: field(2, text),
  log: field(3, verifiedLog),
  standings: field(4, listOf(nodeStanding)),
  state: field(5, verifiedState),
});

const frame = wireMessage({
  progress: field(1, orNull(verifyProgress)),
  verdict: field(2, orNull(verifyVerdict)),
}).mapped<VerifyFrame>(
  (each) => ({ progress: null, verdict: null, ...each }),
  ({ progress, verdict }) => {
    if (progress !== null) return { kind: 'progress', progress };
    requireValid(verdict !== null, 'A verification frame is empty');
    return { kind: 'verdict', verdict };
  },
);

export const VERIFY_METHODS = {
  run: streaming('/mqraft.Verify/Run', run, frame),
  /** Returns the entry before the checkpoint; null: the node does not lead. */
  checkpoint: unary('/mqraft.Verify/Checkpoint', NOTHING, single(orNull(logIndex))),
  /** Returns null for a checkpoint that the node does not know. */
  standing: unary('/mqraft.Verify/Standing', single(logIndex), single(orNull(nodeStanding))),
};
