/** What a node has beyond its own broker group, wired as in src/node/broker/serving.ts. */
import { ClusterGateway } from '../../../src/broker/cluster/cluster-gateway.ts';
import { linkFront } from '../../../src/broker/cluster/front-link.ts';
import type { Gateway } from '../../../src/broker/cluster/gateway.ts';
import { OtherGroups } from '../../../src/broker/cluster/other-groups.ts';
import {
  type RunningRegistration,
  startRegistration,
} from '../../../src/broker/cluster/registration.ts';
import { WholeCluster } from '../../../src/broker/cluster/whole-cluster.ts';
import { BrokerError, type BrokerGateway } from '../../../src/broker/common/broker-api.ts';
import type { BrokerGroups } from '../../../src/broker/common/broker-groups.ts';
import { OTHER_GROUPS } from '../../../src/broker/common/limits.ts';
import type { StateCopy } from '../../../src/broker/front/state-copy.ts';
import { awaitsCatalogue } from '../../../src/store/state/features/catalogue/tables.ts';
import { rosterOf } from '../../../src/store/state/features/placement/histories.ts';
import { listedGroups } from '../../../src/store/state/features/placement/listed-groups.ts';
import { withOverrides } from '../../stack/planted/with-overrides.ts';
import type { BrokerNode } from './broker-node.ts';
import { CLUSTER_NAME } from './names.ts';
import { addressesOf } from './replica-view.ts';

export interface Membership {
  readonly gateway: Gateway;
  /** The gateway as the endpoints see it. */
  readonly linked: BrokerGateway;
  readonly brokerGroups: BrokerGroups;
  readonly registration: RunningRegistration;
}

/** @returns null: the run has one broker group */
export function joinCluster(node: BrokerNode, own: Gateway, copy: StateCopy): Membership | null {
  const { clock, group, nodeId, view: replica } = node;
  const { cluster } = group;
  const { nameServer } = cluster;
  if (nameServer === null) return null;
  const { autoCreateTopics: createsTopics, name: groupId, onBug } = group.options;
  const registration = startRegistration({
    replica,
    clock,
    addresses: addressesOf(nodeId),
    nameServers: [nameServer.address],
    connect: () => nameServer,
    classic: { address: `${nodeId}:10911`, createsTopics },
    awaitsCatalogue: () => awaitsCatalogue(replica.state.tables),
    roster: () => rosterOf(replica.state.tables, CLUSTER_NAME),
  });
  const caller = { brokerGroup: groupId, clock, isAlive: () => !node.isDead };
  const client = cluster.client(caller, OTHER_GROUPS.routeCallMs);
  const clusterId = CLUSTER_NAME;
  const known = { hasNameServers: true, listed: listedGroups(replica.state) };
  const others = new OtherGroups({ clusterId, groupId, client, ...known, clock });
  others.start().catch(onBug);
  const soon = (run: () => void) => void clock.setTimer(0, run);
  const gateway = new ClusterGateway({ own, groupId, others, clock, soon });
  const state = withOverrides(replica.state, { watch: replica.watch });
  return {
    gateway,
    registration,
    linked: { ...linkFront(state, gateway, copy.take), local: copy },
    brokerGroups: withStaleCopy(node, new WholeCluster({ gateway: own, groupId, others, clock })),
  };
}

/** Only the answers of the catalogue are lost. A broken link would also fail the calls beside them. */
function withStaleCopy({ group }: BrokerNode, real: BrokerGroups): BrokerGroups {
  const ask: BrokerGroups['ask'] = async (name, request, timeoutMs) => {
    const answer = await real.ask(name, request, timeoutMs);
    if (
      request.kind !== 'catalogueRead' ||
      group.options.timeline.monotonicMs() >= group.staleUntilMs
    )
      return answer;
    throw new BrokerError('timeout', 'The answer of the catalogue is lost.');
  };
  return withOverrides(real, { ask });
}
