/** Bounds of verifying on demand. */

/** How long a run waits for its checkpoint to be applied here. */
export const CHECKPOINT_WAIT_MS_MAX = 10_000;
export const CHECKPOINT_POLL_MS = 50;
/** Damages that are described individually; all are counted. */
export const DAMAGES_TOLD_MAX = 20;
/** The time between progress reports. */
export const PROGRESS_INTERVAL_MS = 200;
/** Time for the verdict to be sent before damage is acted on. */
export const VERDICT_DELIVERY_MS = 500;
