/** The clusters of the law have delay levels of their own. Under RocketMQ's, a message with one of the added ones would be minutes late. */

export const ADDED_DELAYS_MS = [1_000, 5_000, 10_000, 30_000];
/** Retries use these, which are RocketMQ's first. */
const RETRY_DELAYS_MS = [1_000, 5_000, 10_000, 30_000, 60_000];

export const FIRST_ADDED_LEVEL = RETRY_DELAYS_MS.length + 1;
export const DELAY_LEVELS_MS = [...RETRY_DELAYS_MS, ...ADDED_DELAYS_MS];
export const DELAY_LEVELS = DELAY_LEVELS_MS.map((ms) => `${ms / 1_000}s`).join(' ');
