import { ClusterGateway } from '../../src/broker/cluster/cluster-gateway.ts';
import type { Gateway } from '../../src/broker/cluster/gateway.ts';
import type { BrokerCounters } from '../../src/broker/common/counters.ts';
import type { Clock } from '../../src/io/clock.ts';
import type { Replica } from '../../src/replica/replica.ts';

interface Node {
  readonly broker: { readonly counters: BrokerCounters };
  readonly clock: Clock;
  readonly replica: Pick<Replica, 'status'>;
}

/** The gateway, with the batcher, of a node whose cluster has no other broker group. */
export function loneGateway(own: Gateway, { broker, clock, replica }: Node): ClusterGateway {
  const others = {
    names: [],
    isKnown: true,
    ask: () => Promise.reject(new Error('no other broker group')),
    routes: async () => [],
    refresh: async () => true,
    forget: () => {},
    close: () => {},
  };
  const { groupId } = replica.status();
  const onRefusal = (code: keyof BrokerCounters['rejected']) =>
    void broker.counters.rejected[code]++;
  return new ClusterGateway({ own, groupId, others, clock, onRefusal });
}
