/**
 * How a broker group reaches the clients of a node. The front owns all connections and sessions; the group asks it only
 * the declared requests below, on its own node and on the others alike.
 */
import type { NodeId } from '../../base/units.ts';
import type { AnswerTo, BrokerRequest } from './broker-api.ts';

export type FrontKind =
  | 'transactionProducers'
  | 'transactionCheck'
  | 'nodeConsumers'
  | 'liteLost'
  | 'reply'
  | 'receiptHeard'
  | 'auditSearch'
  | 'signInProvider'
  | 'signIn'
  | 'accessReport'
  | 'keyReport';

/** To `quotaList` and `clientList` the front answers with its own part: the meters of connections, and the sessions. */
export type FrontRequest = Extract<
  BrokerRequest,
  { readonly kind: FrontKind | 'quotaList' | 'clientList' }
>;

export type ReceiptHeard = Extract<FrontRequest, { readonly kind: 'receiptHeard' }>;

/** Asks the front of this node. Rejects with BrokerError. */
export type AskFront = <R extends FrontRequest>(request: R) => Promise<AnswerTo<R>>;

/** The other nodes of the broker group. */
export interface OtherNodes {
  /** The nodes that are connected now. */
  others(): readonly NodeId[];
  /** null: the node did not answer. */
  ask<R extends BrokerRequest>(nodeId: NodeId, request: R): Promise<AnswerTo<R> | null>;
}
