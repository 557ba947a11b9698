/**
 * What every worker thread starts with. Options of the process, such as `--input-type`, do not apply to it. Without an
 * environment it also ignores NODE_OPTIONS, where a preloaded tracing agent would start again and fill a small heap.
 */
import type { WorkerOptions } from 'node:worker_threads';

export const THREAD_OPTIONS = { execArgv: [], env: {} } satisfies WorkerOptions;
