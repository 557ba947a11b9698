/**
 * A node of a site that was failed over may reach another broker group before it meets its own, or a name server that
 * knows of the failover. So calls between groups name the caller's history. A group that has recorded a later incarnation
 * refuses them, and the caller stops. So does a node of a broker group that was declared lost.
 */

import { clusterNameOf } from '../../../base/cluster-name.ts';
import type { Gateway } from '../../../broker/cluster/gateway.ts';
import type { BrokerCallClient } from '../../../client/broker-call-client.ts';
import { because, hasReason } from '../../../protocol/failures/reasons.ts';
import { lostText } from '../../../protocol/nodes/name-server.ts';
import type { Replica } from '../../../replica/replica.ts';
import {
  hasFailedOver,
  historyOf,
  partsOf,
} from '../../../store/state/features/placement/histories.ts';
import { isLost } from '../../../store/state/features/placement/lost-groups.ts';

/** @param onSuperseded must end the node */
export function asCaller(
  client: BrokerCallClient,
  replica: Pick<Replica, 'status' | 'term'>,
  onSuperseded: (why: string) => void,
): BrokerCallClient {
  const { clusterId, groupId: brokerGroup } = replica.status();
  return {
    call: async (call, signal) => {
      const term = replica.term();
      // A new node has not learned its incarnation yet.
      const caller = term > 0 && {
        caller: { brokerGroup, history: historyOf({ clusterId, term }) },
      };
      const reply = await client.call({ ...call, ...caller }, signal);
      if (reply.kind === 'failure' && hasReason(reply, 'failedOver')) onSuperseded(reply.message);
      return reply;
    },
    close: () => client.close(),
  };
}

export function refusingFormerCallers(
  gateway: Pick<Gateway, 'answer'>,
  replica: Pick<Replica, 'state' | 'status'>,
): Pick<Gateway, 'answer'> {
  const { clusterId, groupId } = replica.status();
  const refusalOf = (brokerGroup: string, history: string): string | null => {
    const { tables } = replica.state;
    if (hasFailedOver(tables, brokerGroup, history))
      return `The group has failed over without this node, says broker group ${groupId}`;
    const isGone =
      isLost(tables, brokerGroup) &&
      clusterNameOf(partsOf(history).id) === clusterNameOf(clusterId);
    return isGone ? lostText(brokerGroup, `broker group ${groupId}`) : null;
  };
  return {
    answer: (call, signal) => {
      const { caller } = call;
      const message = caller === undefined ? null : refusalOf(caller.brokerGroup, caller.history);
      if (message === null) return gateway.answer(call, signal);
      return Promise.resolve({
        kind: 'failure',
        code: 'forbidden',
        message,
        ...because('failedOver'),
      });
    },
  };
}
