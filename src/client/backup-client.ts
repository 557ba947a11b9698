/** A serving node as a backup sees it, over the port for peers and administration. */
import { status } from '@grpc/grpc-js';
import type { Clock } from '../io/clock.ts';
import { nodeClient } from '../io/node-channel.ts';
import { BACKUP_METHODS, type BackupNode, BackupNodeFailure } from '../protocol/nodes/backup.ts';
import type { Method } from '../protocol/nodes/define-method.ts';
import { call, stream } from '../rpc/client.ts';
import { RpcError } from '../rpc/rpc-error.ts';
import {
  BACKUP_BEGIN_TIMEOUT_MS,
  BACKUP_MARK_TIMEOUT_MS,
  BACKUP_MESSAGE_SIZE_BYTES_MAX,
  BACKUP_SILENCE_MS_MAX,
  DIRECT_CHANNEL,
} from './limits.ts';

export interface BackupNodeClient extends BackupNode {
  /** Ends open calls. Idempotent. */
  close(): void;
}

/** @param address `host:port` */
export function createBackupNode(address: string, name: string, clock: Clock): BackupNodeClient {
  const client = nodeClient(address, {
    'grpc.max_receive_message_length': BACKUP_MESSAGE_SIZE_BYTES_MAX,
    ...DIRECT_CHANNEL,
  });
  /** A connection may die unnoticed, so a node that is silent for too long counts as lost. */
  async function* chunksOf<Pull>(
    method: Method<Pull, Uint8Array, true>,
    pull: Pull,
    cancelled: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    const silence = new AbortController();
    const listen = () => clock.setTimer(BACKUP_SILENCE_MS_MAX, () => silence.abort());
    const signal = AbortSignal.any([cancelled, silence.signal]);
    let timer = listen();
    try {
      for await (const chunk of stream(client, method, pull, { signal })) {
        timer.cancel();
        yield chunk;
        timer = listen();
      }
    } catch (error) {
      if (!silence.signal.aborted) fail(error);
      throw new BackupNodeFailure('lost', `${name} has gone silent`, { cause: error });
    } finally {
      timer.cancel();
    }
  }
  const { mark, begin, snapshot, entries } = BACKUP_METHODS;
  return {
    name,
    mark: (signal) =>
      call(client, mark, null, { timeoutMs: BACKUP_MARK_TIMEOUT_MS, signal }).catch(fail),
    begin: (request, signal) =>
      call(client, begin, request, { timeoutMs: BACKUP_BEGIN_TIMEOUT_MS, signal }).catch(fail),
    snapshotChunks: (pull, signal) => chunksOf(snapshot, pull, signal),
    entries: (pull, signal) => chunksOf(entries, pull, signal),
    close: () => client.close(),
  };
}

const REASONS: Partial<Record<status, BackupNodeFailure['reason']>> = {
  [status.NOT_FOUND]: 'gone',
  [status.PERMISSION_DENIED]: 'forbidden',
  [status.FAILED_PRECONDITION]: 'refused',
  [status.UNIMPLEMENTED]: 'refused',
};

function fail(error: unknown): never {
  if (!(error instanceof RpcError)) throw error;
  const why = error.code === status.UNIMPLEMENTED ? 'it is starting' : error.message;
  throw new BackupNodeFailure(REASONS[error.code] ?? 'lost', why, { cause: error });
}
