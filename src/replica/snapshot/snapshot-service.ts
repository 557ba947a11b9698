/** Serves snapshots to other replicas. */
import { status } from '@grpc/grpc-js';
import { SNAPSHOT_METHODS } from '../../protocol/nodes/snapshots.ts';
import { RpcError } from '../../rpc/rpc-error.ts';
import { type RpcService, rpcService } from '../../rpc/server.ts';
import type { Answer, SnapshotAnswers } from './snapshot-port.ts';

/** @param onFatal receives bugs and disk failures */
export function snapshotService(
  answers: SnapshotAnswers,
  onFatal: (error: unknown) => void,
): RpcService {
  return rpcService(
    SNAPSHOT_METHODS,
    {
      offer: (offer) => answers.offer(offer).then(responseOf),
      read: (read) => answers.read(read).then(responseOf),
      newest: (ask) => answers.newest(ask).then(responseOf),
    },
    onFatal,
  );
}

function responseOf<T>(answer: Answer<T>): T {
  if (answer.kind === 'answer') return answer.value;
  if (answer.kind === 'gone') throw new RpcError(status.NOT_FOUND, 'Not here');
  throw new RpcError(status.FAILED_PRECONDITION, answer.why);
}
