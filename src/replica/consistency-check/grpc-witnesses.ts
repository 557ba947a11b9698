/** Asks other replicas for their state at a checkpoint. */
import type { LogIndex } from '../../base/units.ts';
import { nodeClient } from '../../io/node-channel.ts';
import { VERIFY_METHODS } from '../../protocol/nodes/verify.ts';
import { call } from '../../rpc/client.ts';
import { RpcError } from '../../rpc/rpc-error.ts';
import { PEER_CHANNEL_OPTIONS } from '../peers/grpc-peer-method.ts';
import type { Witnesses } from './checkpoint-verifier.ts';
import type { Standing } from './divergence.ts';
import { WITNESS_ASK_MS_MAX } from './limits.ts';

/** Calls are rare, so each opens its own connection. */
export function createGrpcWitnesses(): Witnesses {
  return { standingAt };
}

async function standingAt(address: string, index: LogIndex): Promise<Standing | null> {
  const client = nodeClient(address, PEER_CHANNEL_OPTIONS);
  try {
    return await call(client, VERIFY_METHODS.standing, index, { timeoutMs: WITNESS_ASK_MS_MAX });
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    // A replica that does not answer counts for neither side.
    return null;
  } finally {
    client.close();
  }
}
