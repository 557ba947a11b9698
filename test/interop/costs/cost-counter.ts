/** Preloaded into a broker. Each connection to COSTS_DIR/<pid> gets what the broker has spent since the one before. */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { promiseHooks } from 'node:v8';
import { isMainThread } from 'node:worker_threads';
import { countAllocatedBytes } from '../../store/allocated-bytes.ts';

export interface Costs {
  /** These three are of the main thread. */
  heapBytes: number;
  bufferBytes: number;
  promises: number;
  /** The reads and writes of all threads: on sockets, on files, and to wake each other. */
  systemCalls: number;
}

function systemCallCount(): number {
  const counts = readFileSync('/proc/self/io', 'utf8').matchAll(/sysc[rw]: (\d+)/g);
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
}

function serveCosts(path: string): void {
  let [bufferBytes, promises, callsBefore] = [0, 0, 0];
  let endHeapCount = countAllocatedBytes();
  promiseHooks.onInit(() => void promises++);
  for (const name of ['alloc', 'allocUnsafe', 'allocUnsafeSlow', 'concat'] as const) {
    const allocate = Buffer[name];
    Reflect.set(Buffer, name, (...given: unknown[]) => {
      // One of these may call another.
      const bytesBefore = bufferBytes;
      const buffer: Buffer = Reflect.apply(allocate, Buffer, given);
      bufferBytes = bytesBefore + buffer.length;
      return buffer;
    });
  }
  const server = createServer((socket) => {
    const costs: Costs = {
      heapBytes: endHeapCount(),
      bufferBytes,
      promises,
      systemCalls: systemCallCount() - callsBefore,
    };
    socket.end(JSON.stringify(costs));
    [callsBefore, bufferBytes, promises] = [systemCallCount(), 0, 0];
    endHeapCount = countAllocatedBytes();
  });
  server.listen(path).unref();
}

if (isMainThread) serveCosts(`${process.env['COSTS_DIR']}/${process.pid}`);
