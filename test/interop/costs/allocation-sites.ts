/** Says which functions allocate, by sampling. Watching allocates too, so the totals of such a run are too high. */
import { type HeapProfiler, Session } from 'node:inspector';

const HEAP_SAMPLING = {
  samplingInterval: 16_384,
  includeObjectsCollectedByMajorGC: true,
  includeObjectsCollectedByMinorGC: true,
};
const BUFFER_SAMPLING_BYTES = 100_003;
const CALLER_COUNT = 3;

/** @returns a function that returns the bytes of each site since it was last called */
export function watchSites(): () => Record<string, number> {
  let sites: Record<string, number> = {};
  const add = (site: string, bytes: number) => {
    sites[site] = (sites[site] ?? 0) + bytes;
  };
  const addHeap = (node: HeapProfiler.SamplingHeapProfileNode, callers: readonly string[]) => {
    const names = [node.callFrame.functionName || '?', ...callers].slice(0, CALLER_COUNT);
    add(`object ${names.join(' < ')}`, node.selfSize);
    for (const child of node.children) addHeap(child, names);
  };
  watchBuffers(add);
  const session = new Session();
  session.connect();
  session.post('HeapProfiler.startSampling', HEAP_SAMPLING);
  return () => {
    // A session on the same thread answers at once.
    session.post('HeapProfiler.stopSampling', (_, { profile }) => addHeap(profile.head, []));
    session.post('HeapProfiler.startSampling', HEAP_SAMPLING);
    const taken = sites;
    sites = {};
    return taken;
  };
}

/** Sees what `Buffer` is asked for. The rest of `bufferBytes` is typed arrays and reads from sockets. */
function watchBuffers(add: (site: string, bytes: number) => void): void {
  let [unsampledBytes, depth] = [0, 0];
  for (const name of ['alloc', 'allocUnsafe', 'allocUnsafeSlow', 'concat'] as const) {
    const allocate = Buffer[name];
    Reflect.set(Buffer, name, (...given: unknown[]) => {
      // One of these may call another.
      depth++;
      const buffer: Buffer = Reflect.apply(allocate, Buffer, given);
      if (--depth === 0) unsampledBytes += buffer.length;
      if (depth > 0 || unsampledBytes < BUFFER_SAMPLING_BYTES) return buffer;
      const lines = (new Error().stack ?? '').split('\n').slice(2, 2 + CALLER_COUNT);
      const names = lines.map((line) => /at (?:new |async )?([^\s/]+) /.exec(line)?.[1] ?? '?');
      const sampledBytes = unsampledBytes - (unsampledBytes % BUFFER_SAMPLING_BYTES);
      add(`buffer ${names.join(' < ')}`, sampledBytes);
      unsampledBytes -= sampledBytes;
      return buffer;
    });
  }
}
