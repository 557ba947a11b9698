/** Sends calls to another node. An interface, so that the gateway can be tested without a network. */
import {
  type BrokerCallClient,
  BrokerCallFailure,
  createBrokerCallClient,
} from '../../client/broker-call-client.ts';
import { CallStream, type CallStreamCodec } from '../../client/call-stream.ts';
import { shortReason } from '../../client/short-reason.ts';
import { worded } from '../../protocol/failures/reasons.ts';
import { BROKER_CALLS } from '../../protocol/requests/broker-requests.ts';
import type { BrokerCall, BrokerReply } from './broker-api.ts';
import { GATEWAY_LIMITS } from './limits/cluster.ts';

export interface ForwardTransport {
  /**
   * One attempt, for at most `call.remainingMs`. Rejects with BrokerCallFailure only: no answer came, and the call may or may
   * not have taken effect.
   */
  call(address: string, call: BrokerCall, signal: AbortSignal): Promise<BrokerReply>;
  close(): void;
}

/** Keeps connections to each address that it has called; these are the members of the group. */
export function createGrpcForwardTransport(): ForwardTransport {
  const nodes = new Map<string, NodeCalls>();
  return {
    call: (address, call, signal) => {
      const node = nodes.get(address) ?? new NodeCalls(address);
      nodes.set(address, node);
      return node.call(call, signal);
    },
    close: () => {
      for (const node of nodes.values()) node.close();
      nodes.clear();
    },
  };
}

/** Connects to a node of another broker group. Its callers have no timer of their own, and a stream has no deadlines. */
export function connectOtherGroup(address: string): BrokerCallClient {
  const node = new NodeCalls(address);
  return {
    call: async (call, signal) => {
      const ending = new AbortController();
      const end = (): void => ending.abort();
      const timer = setTimeout(end, Math.min(call.remainingMs, GATEWAY_LIMITS.callMsMax));
      if (signal.aborted) end();
      signal.addEventListener('abort', end, { once: true });
      try {
        return await node.call(call, ending.signal);
      } catch (error) {
        if (signal.aborted || !ending.signal.aborted) throw error;
        const said = worded('didNotAnswer', { address, why: shortReason('Deadline exceeded') });
        throw new BrokerCallFailure('timedOut', said, { cause: error });
      } finally {
        clearTimeout(timer);
        signal.removeEventListener('abort', end);
      }
    },
    close: () => node.close(),
  };
}

/** Frequent calls share streams, which keep their order. A rare one is a gRPC call of its own. */
class NodeCalls {
  readonly #single: BrokerCallClient;
  readonly #writes: CallStream<BrokerCall, BrokerReply>;
  readonly #polls: CallStream<BrokerCall, BrokerReply>;

  constructor(address: string) {
    this.#single = createBrokerCallClient(address);
    const codec: CallStreamCodec<BrokerCall, BrokerReply> = {
      method: BROKER_CALLS.definition().calls,
      encode: (call) => BROKER_CALLS.writeCall(call).borrow(),
      decode: (bytes) => BROKER_CALLS.decodeReply(bytes),
    };
    this.#writes = new CallStream(address, codec);
    this.#polls = new CallStream(address, codec);
  }

  call(call: BrokerCall, signal: AbortSignal): Promise<BrokerReply> {
    const { stream } = BROKER_CALLS.formOf(call.request);
    if (stream === null) return this.#single.call(call, signal);
    return (stream === 'polls' ? this.#polls : this.#writes).call(call, signal);
  }

  close(): void {
    this.#writes.close();
    this.#polls.close();
    this.#single.close();
  }
}
