/**
 * Heartbeat and NotifyClientTermination. Both succeed for clients unknown to this node: their streams may be on other nodes,
 * or not reconnected yet. Some clients send neither group nor type.
 */
import type { HeartbeatRequest } from '../../../protocol/grpc-v2/types.ts';
import { holderOf } from '../access/holder.ts';
import type { Caller } from './caller.ts';
import type { Environment } from './environment.ts';
import { OK } from './status-codes.ts';
import type { UnaryResponse } from './unary.ts';

export async function heartbeat(
  { clients, principal }: Environment,
  { clientType }: HeartbeatRequest,
  { clientId, peer }: Caller,
): Promise<UnaryResponse> {
  clients.heartbeat(clientId, clientType, holderOf(principal ?? null, peer));
  return { status: OK };
}

export async function notifyClientTermination(
  { clients, principal }: Environment,
  _request: object,
  { clientId, peer }: Caller,
): Promise<UnaryResponse> {
  clients.terminated(clientId, holderOf(principal ?? null, peer));
  return { status: OK };
}
