/** How often replicas are compared, and what that may cost. */
import { GIB, MIB } from '../../base/sizes.ts';

/** Records, or bytes of log, whichever comes first, from one checkpoint to the next. */
export const CHECKPOINT_RECORDS = 64 * 1024;
export const CHECKPOINT_SIZE_BYTES = GIB;
/**
 * The most log that one claim covers. If a checkpoint comes late, as after a change of leader, only the chain covers
 * the rest.
 */
export const CLAIM_RANGE_SIZE_BYTES_MAX = 2 * GIB;
/** The rate at which each replica rereads that range; the same as the scrubber's limit. */
export const CLAIM_BYTES_PER_SECOND_MAX = 20 * MIB;
/** Claims waiting for a comparison of their bytes. The oldest are dropped. */
export const CLAIMS_WAITING_MAX = 4;

/** How long a replica that differs waits for the others to say who is right. */
export const WITNESS_ASK_MS_MAX = 2_000;
/** How often a leader asks the other replicas after a claim, which followers apply a little later. */
export const WITNESS_ROUNDS_MAX = 5;
export const WITNESS_ROUND_PAUSE_MS = 1_000;
