/** Serves verification on the port for peers and administration, one run at a time. */
import { status } from '@grpc/grpc-js';
import type { LogIndex } from '../../base/units.ts';
import { pause } from '../../io/pause.ts';
import {
  VERIFY_METHODS,
  type VerifyFrame,
  type VerifyProgress,
  type VerifyRun,
} from '../../protocol/nodes/verify.ts';
import { RpcError } from '../../rpc/rpc-error.ts';
import { type RpcService, type RpcStream, rpcService } from '../../rpc/server.ts';
import type { LogDamage } from '../../store/log/log-on-disk.ts';
import { VERDICT_DELIVERY_MS } from './limits.ts';
import { type VerifyParts, VerifyStopped, verifyReplica } from './verify-run.ts';

export interface VerifyServiceOptions extends VerifyParts {
  /** @returns null if this node does not lead */
  readonly checkpoint: () => Promise<LogIndex | null>;
  /** Receives bugs and disk failures. */
  readonly onFatal: (error: unknown) => void;
}

export interface VerifyService extends RpcService {
  /** Ends a run that is under way. Idempotent. */
  stop(): Promise<void>;
}

export function verifyService(options: VerifyServiceOptions): VerifyService {
  const { checkpoint, standingAt, onFatal } = options;
  const runner = new Runner(options);
  const service = rpcService(
    VERIFY_METHODS,
    {
      run: (run, call) => runner.answer(run, call),
      checkpoint: () => checkpoint(),
      standing: async (index) => {
        const standing = await standingAt(index);
        return standing && { index, ...standing };
      },
    },
    onFatal,
  );
  return { ...service, stop: () => runner.stop() };
}

class Runner {
  readonly #options: VerifyServiceOptions;
  readonly #stopping = new AbortController();
  /** The run in progress. Never rejects. */
  #running: Promise<void> | null = null;

  constructor(options: VerifyServiceOptions) {
    this.#options = options;
  }

  answer(run: VerifyRun, call: RpcStream<VerifyFrame>): Promise<void> {
    if (this.#running !== null || this.#stopping.signal.aborted) {
      throw new RpcError(status.RESOURCE_EXHAUSTED, 'Another verification is running on this node');
    }
    const damages: LogDamage[] = [];
    const verifying = this.#run(run, call, damages);
    const report = () => this.#reportLater(damages);
    // The caller of this method handles a rejection of `verifying`.
    this.#running = verifying
      .then(report, report)
      .catch(this.#options.onFatal)
      .finally(() => {
        this.#running = null;
      });
    return verifying;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(run: VerifyRun, call: RpcStream<VerifyFrame>, damages: LogDamage[]): Promise<void> {
    const signal = AbortSignal.any([call.signal, this.#stopping.signal]);
    const parts = { ...this.#options, onDamage: (each: LogDamage) => void damages.push(each) };
    const onProgress = (progress: VerifyProgress) =>
      void call.write({ kind: 'progress', progress });
    try {
      call.write({ kind: 'verdict', verdict: await verifyReplica(parts, run, onProgress, signal) });
    } catch (error) {
      if (error instanceof VerifyStopped)
        throw new RpcError(status.UNAVAILABLE, 'This node is stopping');
      // The process ends with this error, so the damage is reported first.
      await this.#reportLater(damages.splice(0));
      throw error;
    }
  }

  /** Reporting damage may end this process, so the verdict gets time to reach the caller. */
  async #reportLater(damages: readonly LogDamage[]): Promise<void> {
    const { clock, onDamage } = this.#options;
    if (damages.length === 0) return;
    await pause(clock, VERDICT_DELIVERY_MS, this.#stopping.signal);
    for (const damage of damages) onDamage(damage);
  }
}
