/** Preloaded into a broker. Each connection to COSTS_DIR/<pid> gets what the broker has spent since the one before. */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { promiseHooks, setFlagsFromString } from 'node:v8';
import { isMainThread } from 'node:worker_threads';
import { countAllocations } from '../../store/allocated-bytes.ts';
import { watchSites } from './allocation-sites.ts';

export interface Costs {
  /** These three are of the main thread. */
  heapBytes: number;
  /** All memory of array buffers, also of those into which Node.js reads from a socket. */
  bufferBytes: number;
  promises: number;
  /** The reads and writes of all threads: on sockets, on files, and to wake each other. */
  systemCalls: number;
}

export interface Spent extends Costs {
  /** Of all threads. */
  cpuUs: number;
  /** Bytes by the function that allocated them. Empty without COSTS_SITES. */
  sites: Record<string, number>;
}

function totals() {
  const counts = readFileSync('/proc/self/io', 'utf8').matchAll(/sysc[rw]: (\d+)/g);
  const { user, system } = process.cpuUsage();
  const systemCalls = [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
  return { systemCalls, cpuUs: user + system };
}

function serveCosts(path: string): void {
  setFlagsFromString('--no-concurrent-array-buffer-sweeping');
  const takeSites = process.env['COSTS_SITES'] === undefined ? () => ({}) : watchSites();
  let [promises, before, endCount] = [0, totals(), countAllocations()];
  promiseHooks.onInit(() => void promises++);
  const server = createServer((socket) => {
    const [allocated, now] = [endCount(), totals()];
    const spent: Spent = {
      ...allocated,
      promises,
      systemCalls: now.systemCalls - before.systemCalls,
      cpuUs: now.cpuUs - before.cpuUs,
      sites: takeSites(),
    };
    socket.end(JSON.stringify(spent));
    [promises, before, endCount] = [0, totals(), countAllocations()];
  });
  server.listen(path).unref();
}

if (isMainThread) serveCosts(`${process.env['COSTS_DIR']}/${process.pid}`);
