/** The client for verification, which asks one node after the other (proto/mqraft/verify.proto). */
import { status } from '@grpc/grpc-js';
import type { LogIndex } from '../base/units.ts';
import { nodeClient } from '../io/node-channel.ts';
import { BrokerError } from '../protocol/broker-api.ts';
import {
  VERIFY_METHODS,
  type VerifyProgress,
  type VerifyRun,
  type VerifyVerdict,
} from '../protocol/nodes/verify.ts';
import { call, stream } from '../rpc/client.ts';
import { RpcError } from '../rpc/rpc-error.ts';
import { VERIFY_KEEPALIVE_MS } from './limits.ts';

/** A string result is the reason why there is no answer. */
export interface VerifyClient {
  /** Asks the leader for a checkpoint; null if the node does not lead. Never rejects. */
  checkpoint(address: string, timeoutMs: number): Promise<LogIndex | null | string>;
  /** Takes as long as the node needs. Rejects only with BrokerError `forbidden`. */
  run(
    address: string,
    run: VerifyRun,
    onProgress: (progress: VerifyProgress) => void,
    signal: AbortSignal,
  ): Promise<VerifyVerdict | string>;
}

/** The client opens a connection for each call. */
export function createVerifyClient(): VerifyClient {
  return { checkpoint, run };
}

/** Keepalive pings detect a node that hangs, however long a run takes. */
const CHANNEL_OPTIONS = {
  'grpc.keepalive_time_ms': VERIFY_KEEPALIVE_MS,
  'grpc.keepalive_timeout_ms': VERIFY_KEEPALIVE_MS,
  'grpc.enable_retries': 0,
};

async function checkpoint(address: string, timeoutMs: number): Promise<LogIndex | null | string> {
  const client = nodeClient(address, CHANNEL_OPTIONS);
  try {
    return await call(client, VERIFY_METHODS.checkpoint, null, { timeoutMs });
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    return error.message;
  } finally {
    client.close();
  }
}

async function run(
  address: string,
  request: VerifyRun,
  onProgress: (progress: VerifyProgress) => void,
  signal: AbortSignal,
): Promise<VerifyVerdict | string> {
  const client = nodeClient(address, CHANNEL_OPTIONS);
  let verdict: VerifyVerdict | null = null;
  try {
    for await (const frame of stream(client, VERIFY_METHODS.run, request, { signal })) {
      if (frame.kind === 'progress') onProgress(frame.progress);
      else verdict = frame.verdict;
    }
    return verdict ?? 'The answer ended without a verdict';
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (error.code === status.PERMISSION_DENIED) throw new BrokerError('forbidden', error.message);
    return error.message;
  } finally {
    client.close();
  }
}
