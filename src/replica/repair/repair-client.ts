/** Fetches entries from another replica for repair. */
import { joinBytes } from '../../base/bytes.ts';
import {
  REPAIR_METHODS,
  type RepairFrame,
  type RepairHead,
  type RepairRead,
  splitEntries,
} from '../../protocol/nodes/repair.ts';
import { Connections, stream } from '../../rpc/client.ts';
import { RpcError } from '../../rpc/rpc-error.ts';
import type { RepairAnswer } from '../../store/log/repair/repair-source.ts';
import { PEER_CHANNEL_OPTIONS } from '../peers/grpc-peer-method.ts';
import { REPAIR_ANSWER_SIZE_BYTES_MAX, REPAIR_ASK_MS_MAX } from './limits.ts';

export type AskOutcome =
  | { readonly kind: 'answer'; readonly answer: RepairAnswer; readonly from: string }
  | { readonly kind: 'failed'; readonly why: string };

/** Reads entries from other replicas. */
export interface RepairClient {
  ask(address: string, read: RepairRead): Promise<AskOutcome>;
  /** Ends what is open. Idempotent. */
  close(): void;
}

export function createRepairClient(): RepairClient {
  const connections = new Connections(CHANNEL_OPTIONS);
  const options = { timeoutMs: REPAIR_ASK_MS_MAX };
  return {
    ask: async (address, read) => {
      const failed = (why: string): AskOutcome => ({ kind: 'failed', why: `${address}: ${why}` });
      try {
        const outcome = await collect(
          stream(connections.to(address), REPAIR_METHODS.read, read, options),
        );
        return typeof outcome === 'string' ? failed(outcome) : outcome;
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        return failed(error.message);
      }
    },
    close: () => connections.close(),
  };
}

/** A short backoff, for a peer that starts at the same time. */
const CHANNEL_OPTIONS = {
  ...PEER_CHANNEL_OPTIONS,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.min_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
};

/** @returns the answer, or what is wrong with it */
async function collect(frames: AsyncIterable<RepairFrame>): Promise<AskOutcome | string> {
  let head: RepairHead | null = null;
  let sizeBytes = 0;
  const parts: Uint8Array[] = [];
  for await (const frame of frames) {
    if (frame.kind === 'head') {
      if (head !== null) return 'it sent two reply headers';
      head = frame.head;
      if (head.sizeBytes > REPAIR_ANSWER_SIZE_BYTES_MAX) return 'its answer is too large';
    } else {
      parts.push(frame.bytes);
      sizeBytes += frame.bytes.length;
      if (sizeBytes > (head?.sizeBytes ?? 0)) return 'it sent more than it announced';
    }
  }
  if (head === null || sizeBytes !== head.sizeBytes) return 'its answer is cut off';
  const entries = splitEntries(joinBytes(parts));
  if (typeof entries === 'string') return entries;
  const { committed, firstIndex } = head;
  return { kind: 'answer', from: head.nodeId, answer: { entries, committed, firstIndex } };
}
