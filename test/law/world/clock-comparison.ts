/** The production keeper that compares the clocks of the nodes. Of the administration port it needs the health answer alone. */
import type { NodeId } from '../../../src/base/units.ts';
import type { AdminTransport } from '../../../src/broker/group/admin/admin-ports.ts';
import { ClockKeeper } from '../../../src/broker/group/admin/keepers/clock-keeper.ts';
import { BrokerCallFailure } from '../../../src/client/broker-call-client.ts';
import type { NodeHealth } from '../../../src/protocol/admin/admin-report.ts';
import type { BrokerGroup } from './broker-group.ts';
import type { BrokerNode } from './broker-node.ts';

export function compareClocks(group: BrokerGroup, node: BrokerNode): void {
  const transport: AdminTransport = {
    call: async (address) => {
      const peer = group.nodes.get(address as NodeId);
      if (peer === undefined) throw new BrokerCallFailure('unreachable', 'the node is down');
      return { kind: 'answer', response: { kind: 'health', health: healthOf(peer) } };
    },
    close: () => {},
  };
  const { clock, time, view: replica } = node;
  const ownHealth = () => healthOf(node);
  new ClockKeeper({ replica, clock, time, transport, ownHealth, onClockOff: () => {} });
}

function healthOf({ clock, nodeId, time }: BrokerNode): NodeHealth {
  // The keeper reads no other member.
  return { nodeId, wallMs: clock.wallMs(), steadyMs: time.steadyMs() } as NodeHealth;
}
