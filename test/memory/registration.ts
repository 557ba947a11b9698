/** What a broker tells a name server. */
import { NodeId, Term } from '../../src/base/units.ts';
import type { Registration } from '../../src/protocol/nodes/name-server.ts';

export function aRegistration(changes: Partial<Registration> = {}): Registration {
  return {
    cluster: 'dev',
    group: 'broker-a',
    nodeId: NodeId('n1'),
    storeUuid: 'uuid-n1',
    term: Term(1),
    claimsLeadership: false,
    standing: 'new',
    addresses: { raft: '127.0.0.1:1', grpc: '127.0.0.1:2', http: '127.0.0.1:3' },
    topics: [],
    topicsVersion: 0,
    sequence: 1,
    ...changes,
  };
}
