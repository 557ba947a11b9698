/**
 * Lets the leader ask the other nodes of its broker group about their clients. A node that does not answer counts as
 * having none.
 */
import type { NodeId } from '../../../../base/units.ts';
import { BrokerCallFailure } from '../../../../client/broker-call-client.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { type AnswerTo, type BrokerRequest, isAnswerTo } from '../../../common/broker-api.ts';
import type { ForwardTransport } from '../../../common/forward-transport.ts';
import type { OtherNodes } from '../../../common/front-requests.ts';

/** How long another node may take to answer. */
const NODE_CALL_MS = 1_000;

/** Invariant: `#open` has exactly the calls in progress, so `close` aborts them all. */
export class GroupNodes implements OtherNodes {
  readonly #replica: Replica;
  readonly #transport: ForwardTransport | null;
  /** Aborts the calls in progress. */
  readonly #open = new Set<AbortController>();

  constructor(replica: Replica, transport: ForwardTransport | null) {
    this.#replica = replica;
    this.#transport = transport;
  }

  /** The other nodes that are reachable now. */
  others(): readonly NodeId[] {
    if (this.#transport === null) return [];
    const { nodeId: ownId, peers } = this.#replica.status();
    return peers.flatMap(({ nodeId, connected }) => (connected && nodeId !== ownId ? nodeId : []));
  }

  /** @returns null if the node does not answer */
  async ask<R extends BrokerRequest>(nodeId: NodeId, request: R): Promise<AnswerTo<R> | null> {
    const address = this.#replica.addressesOf(nodeId)?.raft ?? null;
    if (address === null || this.#transport === null) return null;
    const leaderTerm = this.#replica.term();
    const call = { remainingMs: NODE_CALL_MS, hops: 1, leaderTerm, retried: false };
    const controller = new AbortController();
    this.#open.add(controller);
    try {
      const reply = await this.#transport.call(address, { ...call, request }, controller.signal);
      const isAnswer = reply.kind === 'answer' && isAnswerTo(request, reply.response);
      return isAnswer ? (reply.response as AnswerTo<R>) : null;
    } catch (error) {
      if (!(error instanceof BrokerCallFailure)) throw error;
      return null;
    } finally {
      this.#open.delete(controller);
    }
  }

  close(): void {
    for (const controller of this.#open) controller.abort();
  }
}
