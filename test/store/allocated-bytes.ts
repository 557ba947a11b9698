/** Counts the bytes that are allocated in V8's heap and beside it, including those that are collected meanwhile. */
import { GCProfiler, getHeapStatistics } from 'node:v8';

/**
 * `bufferBytes` is exact only with `--no-concurrent-array-buffer-sweeping`: otherwise buffers are freed after a collection has reported.
 * @returns a function that ends the count and returns it
 */
export function countAllocations(): () => { heapBytes: number; bufferBytes: number } {
  const collections = new GCProfiler();
  collections.start();
  const before = getHeapStatistics();
  return () => {
    const after = getHeapStatistics();
    let heapBytes = after.used_heap_size - before.used_heap_size;
    let bufferBytes = after.external_memory - before.external_memory;
    for (const { beforeGC, afterGC } of collections.stop().statistics) {
      heapBytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
      bufferBytes += beforeGC.heapStatistics.externalMemory - afterGC.heapStatistics.externalMemory;
    }
    return { heapBytes, bufferBytes };
  };
}

/** @returns a function that ends the count and returns the bytes in V8's heap */
export function countAllocatedBytes(): () => number {
  const end = countAllocations();
  return () => end().heapBytes;
}
