/** Serves backups over gRPC. */
import { status } from '@grpc/grpc-js';
import type { Clock } from '../../io/clock.ts';
import { BACKUP_METHODS, type BackupNode, BackupNodeFailure } from '../../protocol/nodes/backup.ts';
import { RpcError } from '../../rpc/rpc-error.ts';
import { type RpcService, type RpcStream, rpcService } from '../../rpc/server.ts';
import { BACKUP_STALL_MS_MAX } from './limits.ts';

/** @param onFatal receives bugs and disk failures */
export function backupService(
  source: BackupNode,
  clock: Clock,
  onFatal: (error: unknown) => void,
): RpcService {
  return rpcService(
    BACKUP_METHODS,
    {
      mark: (_, { signal }) => source.mark(signal).catch(refuse),
      begin: (begin, { signal }) => source.begin(begin, signal).catch(refuse),
      snapshot: (pull, call) =>
        send(source.snapshotChunks(pull, call.signal), call, clock).catch(refuse),
      entries: (pull, call) => send(source.entries(pull, call.signal), call, clock).catch(refuse),
    },
    onFatal,
  );
}

async function send(
  chunks: AsyncIterable<Uint8Array>,
  call: RpcStream<Uint8Array>,
  clock: Clock,
): Promise<void> {
  for await (const chunk of chunks) {
    if (call.signal.aborted) return;
    // Waiting for the receiver keeps memory bounded.
    if (!call.write(chunk) && !(await drained(call, clock))) {
      throw new RpcError(status.ABORTED, 'Timed out waiting for the receiver to read');
    }
  }
}

/** @returns false when the receiver has stopped reading */
function drained({ signal, onDrain }: RpcStream<Uint8Array>, clock: Clock): Promise<boolean> {
  return new Promise((resolve) => {
    const settle = (isDrained: boolean): void => {
      timer.cancel();
      signal.removeEventListener('abort', giveUp);
      resolve(isDrained);
    };
    const giveUp = (): void => settle(false);
    const timer = clock.setTimer(BACKUP_STALL_MS_MAX, giveUp);
    onDrain(() => settle(true));
    signal.addEventListener('abort', giveUp, { once: true });
  });
}

function refuse(error: unknown): never {
  if (!(error instanceof BackupNodeFailure)) throw error;
  const code = error.reason === 'gone' ? status.NOT_FOUND : status.FAILED_PRECONDITION;
  throw new RpcError(code, error.message);
}
