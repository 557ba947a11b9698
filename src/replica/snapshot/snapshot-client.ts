/** Asks other replicas for snapshots, on separate connections so that chunks do not delay heartbeats. */
import { status } from '@grpc/grpc-js';
import type { Method } from '../../protocol/nodes/define-method.ts';
import { SNAPSHOT_METHODS } from '../../protocol/nodes/snapshots.ts';
import { Connections, call } from '../../rpc/client.ts';
import { RpcError } from '../../rpc/rpc-error.ts';
import { PEER_CHANNEL_OPTIONS } from '../peers/grpc-peer-method.ts';
import { ASK_MS_MAX, CHUNK_MS_MAX } from './limits.ts';
import type { Answer, PeerAddress, SnapshotPort } from './snapshot-port.ts';

export function createSnapshotClient(): SnapshotPort {
  const connections = new Connections(PEER_CHANNEL_OPTIONS);
  async function send<Request, Response>(
    { raftAddress }: PeerAddress,
    method: Method<Request, Response, false>,
    request: Request,
    timeoutMs: number,
  ): Promise<Answer<Response>> {
    try {
      const value = await call(connections.to(raftAddress), method, request, { timeoutMs });
      return { kind: 'answer', value };
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (error.code === status.NOT_FOUND) return { kind: 'gone' };
      return { kind: 'failed', why: `${raftAddress}: ${error.message}` };
    }
  }
  return {
    offer: (to, offer, timeoutMs) => send(to, SNAPSHOT_METHODS.offer, offer, timeoutMs),
    read: (from, read) => send(from, SNAPSHOT_METHODS.read, read, CHUNK_MS_MAX),
    newest: (of, ask) => send(of, SNAPSHOT_METHODS.newest, ask, ASK_MS_MAX),
    close: () => connections.close(),
  };
}
