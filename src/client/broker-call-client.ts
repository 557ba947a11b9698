/** Broker.Call on one address: brokers forward with it, the command line sends and inspects with it. */

import type { BrokerCall, BrokerReply } from '../protocol/broker-api.ts';
import { BROKER_CALLS, withActor } from '../protocol/requests/broker-requests.ts';
import { type CallClient, createCallClient } from './call-client.ts';

export { BrokerCallFailure, type CallFailureReason } from './call-client.ts';

export type BrokerCallClient = CallClient<BrokerCall, BrokerReply>;

/** @param address `host:port` of a broker's port for peers and administration */
export function createBrokerCallClient(address: string): BrokerCallClient {
  return createCallClient(address, BROKER_CALLS.definition().call);
}

/** Names the caller in the record of what a reset, purge or deletion removes. An authenticated user is named instead. */
export function actingAs(actor: string, client: BrokerCallClient): BrokerCallClient {
  return {
    call: (call, signal) =>
      client.call({ ...call, request: withActor(call.request, actor) }, signal),
    close: () => client.close(),
  };
}
