/** The one gRPC address that all nodes of a broker group may advertise (docs/operations/groups.md). */
import { machineOf } from '../../base/machine.ts';
import type { KnownNode } from '../../client/node-directory.ts';

/** @returns undefined unless nodes on several machines all advertise the same address */
export function sharedAddressOf(nodes: readonly KnownNode[]): string | undefined {
  const [address, another] = new Set(nodes.map(({ grpc }) => grpc));
  const isShared = new Set(nodes.map(({ raft }) => machineOf(raft))).size > 1;
  return isShared && another === undefined ? (address ?? undefined) : undefined;
}
