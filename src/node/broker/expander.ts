/**
 * Expands compressed bodies on a thread of its own: on the main thread a few hundred bytes could hold up Raft for longer than
 * an election takes. The thread starts with the first body that needs it.
 */
import { Worker } from 'node:worker_threads';
import { totalSizeBytes } from '../../base/bytes.ts';
import { EXPANDING } from '../../broker/common/limits/messages.ts';
import type { Expander } from '../../broker/common/readable-bodies.ts';
import { THREAD_OPTIONS } from '../../io/node/thread-options.ts';
import type { ExpandedBody, Expansion } from '../../protocol/compression/compressed-body.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import type { Logger } from '../process/logger.ts';
import { packed } from './packed-bodies.ts';

interface Waiting {
  readonly resolve: (expanded: readonly ExpandedBody[]) => void;
  readonly reject: (error: Error) => void;
}

export function threadExpander(logger: Pick<Logger, 'error'>): Expander {
  const thread = new ExpanderThread((err) =>
    logger.error({ event: 'expander.failed', err }, 'The next compressed body starts a new thread'),
  );
  return (expansion) => thread.expand(expansion);
}

class ExpanderThread {
  readonly #onFailure: (error: Error) => void;
  /** Open requests, in the order in which the thread answers them. */
  readonly #waiting: Waiting[] = [];
  #waitingBytes = 0;
  #worker: Worker | null = null;

  constructor(onFailure: (error: Error) => void) {
    this.#onFailure = onFailure;
  }

  async expand(expansion: Expansion): Promise<readonly ExpandedBody[]> {
    const sizeBytes = totalSizeBytes(expansion.bodies);
    if (this.#waitingBytes + sizeBytes > EXPANDING.waitingSizeBytesMax) {
      throw brokerError('expansionBusy', {
        sizeBytes: this.#waitingBytes,
        sizeBytesMax: EXPANDING.waitingSizeBytesMax,
      });
    }
    this.#worker ??= this.#start();
    const { buffer, bodies } = packed(expansion.bodies);
    this.#worker.postMessage({ ...expansion, bodies }, [buffer]);
    this.#worker.ref();
    this.#waitingBytes += sizeBytes;
    try {
      return await new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
    } finally {
      this.#waitingBytes -= sizeBytes;
    }
  }

  #start(): Worker {
    const worker = new Worker(new URL('./expander-thread.js', import.meta.url), THREAD_OPTIONS);
    worker.on('message', (expanded: readonly ExpandedBody[]) => {
      this.#waiting.shift()?.resolve(expanded);
      if (this.#waiting.length === 0) worker.unref();
    });
    worker.on('error', this.#onFailure);
    worker.on('exit', () => {
      this.#worker = null;
      const error = brokerError('expansionFailed');
      for (const { reject } of this.#waiting.splice(0)) reject(error);
    });
    return worker;
  }
}
