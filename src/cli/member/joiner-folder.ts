/** The folder of a node that `add` or `replace` brings into a production cluster. */

import { clusterNameOf } from '../../base/cluster-name.ts';
import type { JoinTicket } from '../../protocol/admin/admin.ts';
import { slotOf } from '../../protocol/broker-ports.ts';
import { askGroup } from '../change/admin-question.ts';
import { readContexts } from '../invocation/contexts.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { machineHostOf, machinesOf } from '../production/machines.ts';
import { ProductionDirectory, type WrittenMachine } from '../production/production-directory.ts';
import { dataDirOf, type ProductionFlags } from '../production/production-flags.ts';
import { sharedAddressOf } from '../production/shared-name.ts';

/**
 * Validates before the group is changed, because a token is shown only once.
 *
 * @param raftAddress empty if the node was added before
 * @param leavingIds nodes that are removed before the folder is written
 * @returns the function that writes the folder; null without a production directory
 */
export async function joinerFolder(
  invocation: Invocation,
  flags: ProductionFlags,
  { nodeId, raftAddress }: Pick<JoinTicket, 'nodeId' | 'raftAddress'>,
  leavingIds: readonly string[] = [],
): Promise<((ticket: JoinTicket) => WrittenMachine) | null> {
  const directory = directoryOf(invocation, flags);
  const dataDir = dataDirOf(flags, directory !== null);
  if (directory === null) return null;
  if (raftAddress !== '') directory.checkName(nodeId, machineHostOf(raftAddress));
  const { report } = await askGroup(invocation, { kind: 'members' });
  // An uncommitted removal may still be undone.
  const removedIds = [...(report.isCommitted ? report.removed : []), ...leavingIds];
  const known = await invocation.admin().directory.groups();
  const sharedAddress = sharedAddressOf(
    known.find(({ group }) => group === report.groupId)?.nodes ?? [],
  );
  return (ticket) => {
    const namesrv = nameServersOf(invocation, clusterNameOf(ticket.clusterId));
    const origin = {
      join: ticket.joinAddresses,
      token: ticket.token,
      expiresAtMs: ticket.expiresAtMs,
    };
    const host = machineHostOf(ticket.raftAddress);
    // A reinstalled machine needs its name server again, which comes with its first broker.
    const beside = namesrv
      .filter((address) => machineHostOf(address) === host && slotOf(ticket.raftAddress) === 1)
      .slice(0, 1);
    const [machine] = machinesOf(
      [
        {
          ...ticket,
          followsCluster: true,
          dataDir,
          namesrv,
          origin,
          removedIds,
          sharedAddress,
        },
      ],
      beside,
    );
    return directory.write(machine!); // one host
  };
}

function directoryOf(
  { environment, caPath }: Invocation,
  { clusterDir }: ProductionFlags,
): ProductionDirectory | null {
  if (clusterDir !== undefined) return ProductionDirectory.open(clusterDir, environment);
  return caPath === null ? null : ProductionDirectory.around(caPath, environment);
}

/** If the command used --endpoints, takes the name servers from the cluster's context. */
function nameServersOf(invocation: Invocation, clusterId: string): readonly string[] {
  if (invocation.nameServers.length > 0) return invocation.nameServers;
  const context = readContexts(invocation.environment).contexts.find((c) => c.name === clusterId);
  if (context?.kind === 'nameServers') return context.addresses;
  invocation.note('Set namesrv in the new broker.yaml: without it clients do not find the node.');
  return [];
}
