/** Limits on serving and fetching lost entries. */
import { KIB, MIB } from '../../base/sizes.ts';
import { REPAIR_BATCH_SIZE_BYTES_MAX } from '../../store/log/limits.ts';

/** Bytes of entries in one frame: small enough not to hold up what shares the connection. */
export const REPAIR_FRAME_SIZE_BYTES_MAX = MIB - 4 * KIB;
/** Enough for the largest entry and its neighbours; an answer that claims more is refused. */
export const REPAIR_ANSWER_SIZE_BYTES_MAX = 32 * MIB;

/** Waiting reads of all callers together; more are refused as busy. */
export const REPAIR_READS_MAX = 16;
/**
 * Before each answer, repair yields to a log write that has been pending this long. It yields for a bounded time
 * only, because the group is one copy short meanwhile.
 */
export const REPAIR_YIELD_PENDING_MS = 20;
export const REPAIR_YIELD_PAUSE_MS = 10;
export const REPAIR_YIELD_PAUSES_MAX = 10;
/** The rate at which a replica serves repairs, for all callers together. */
export const REPAIR_BYTES_PER_SECOND_MAX = 64 * MIB;
/** Lateness up to this is credited to the next answer, because timers are not exact. */
export const REPAIR_RATE_SLACK_MS = 20;

/** Concurrent reads from one peer; at the rate above they hide 50 ms of round trip. */
export const REPAIR_QUESTIONS_OPEN_MAX = 4;
/** Answers waiting to be written; above this nothing more is requested. */
export const REPAIR_AHEAD_SIZE_BYTES_MAX = 8 * MIB;
/** Answers are merged up to this size, which is written with one sync. */
export const REPAIR_HANDED_SIZE_BYTES_MAX = REPAIR_BATCH_SIZE_BYTES_MAX;
/** Reads aim at this share of the size limit: entries vary, and one that does not fit costs another read. */
export const REPAIR_GUESS_SHARE = 0.9;

/** The timeout of one read. */
export const REPAIR_ASK_MS_MAX = 15_000;
/** The pause after a round without progress. It grows, because an operator may have to act. */
export const REPAIR_PAUSE_MS_MIN = 200;
export const REPAIR_PAUSE_MS_MAX = 2_000;
/** How often a stalled repair is logged. */
export const REPAIR_REMINDER_MS = 10_000;

/** How long reads wait for the repair of a block of a running replica, counted from the first such read. */
export const READ_WAITS_FOR_REPAIR_MS = 10_000;
/** The timeout of one read in the first attempt at such a block; later attempts allow REPAIR_ASK_MS_MAX. */
export const FIRST_ASK_MS_MAX = 2_000;
/** The pause between two attempts at a block grows to this. Each reads the block twice, and the node serves meanwhile. */
export const LIVE_REPAIR_PAUSE_MS_MAX = 10_000;
/** From then on, the least time between attempts at different blocks. One takes the group about 0.1 s of CPU. */
export const LASTING_GAP_MS = 2_000;
/** Blocks that wait for repair: two missing segments of the largest size. */
export const DAMAGED_BLOCKS_MAX = 4_096;
