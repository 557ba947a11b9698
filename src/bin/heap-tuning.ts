/** The V8 settings of a broker. */
import { setFlagsFromString } from 'node:v8';

/**
 * Call it after the start. Once a flag has changed, V8 rejects every code cache, including the one for Node's own
 * modules that each worker thread starts from.
 */
export function tuneHeap(): void {
  // The heap is small, and V8 counts the buffers of messages against it. With its own growth factor it then collects the
  // whole heap about once a second under load, which takes a tenth of the processor time.
  setFlagsFromString('--heap-growing-percent=200');
}
