/** Ends the process from a thread of its own, so that the watchdog can still kill it if the exit hangs. */
import { workerData } from 'node:worker_threads';
import { endProcess } from './end-process.ts';

endProcess(Number(workerData));
