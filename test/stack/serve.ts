/** Puts a node, as production assembles it, on a replica that has started. */
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { createBroker } from '../../src/broker/group/broker.ts';
import type { GroupMember } from '../../src/replica/replica.ts';
import type { RunningReplica } from '../../src/replica/replica-options.ts';
import { DamagedEntries } from '../../src/store/log/log-repairs.ts';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { Link } from '../law/world/link.ts';
import { Machine } from '../law/world/machine.ts';
import { startNode } from '../law/world/simulated-node.ts';
import { AdminLink, textOf } from './admin-link.ts';
import type { Incarnation } from './incarnation.ts';
import { MemoryForwarder } from './memory-forwarder.ts';
import type { StackNode } from './stack-node.ts';

const HOUR_MS = 3_600_000;
const RETENTION_PERIOD_MS = 200;
const SETTINGS = { 'auto-create-topics': true, 'leader-spreading': 'off' } as const;

export function serve(
  node: StackNode,
  running: Incarnation,
  inner: RunningReplica,
  members: readonly GroupMember[],
): void {
  const { nodeId, world } = node;
  const { bugs, observer } = world;
  const { clock } = running;
  const { clusterId, groupId } = inner.status();
  const [machine, random] = [new Machine(nodeId), node.random()];
  // A planted bug overrides some members, and passes all others on.
  const replica = bugs.wrapReplica(inner) as RunningReplica;
  const { ageMsMax, sizeBytesMax } = bugs.wrapLimits({
    ageMsMax: null,
    sizeBytesMax: world.retentionSizeBytes,
  });
  const retention = {
    'retention-hours': (ageMsMax ?? 0) / HOUR_MS,
    'retention-bytes': sizeBytesMax ?? 0,
    // Only a planted bug has a limit of age, and `apply` would refuse what it removes.
    'keep-unconsumed': ageMsMax === null,
  };
  const forwards = new MemoryForwarder(world, nodeId);
  const started = startNode({
    clock,
    machine,
    random,
    replica,
    options: {
      ...machine.options(SETTINGS),
      clusterId,
      groupId,
      members,
      // The checks cannot read the commands of a later program.
      featureLevelMax: FEATURE_LEVEL_MAX,
    },
    network: {
      forwards,
      admin: new AdminLink(world, nodeId, clock),
      connectBroker: isAlone,
      connectNameServer: isAlone,
    },
    createBroker: (wired) =>
      createBroker({
        ...wired,
        isFounder: false,
        ownSettings: { ...wired.ownSettings, ...retention },
        retentionPeriodMs: RETENTION_PERIOD_MS,
        retentionQueuesPerEntryMax: 3,
      }),
    wrapGateway: (gateway) => bugs.wrapGateway(gateway, replica),
    onBug: (error) => {
      const cause = error instanceof BrokerError ? error.cause : error;
      if (cause instanceof DamagedEntries && world.nodes.some(({ hasRot }) => hasRot)) return;
      if (running.isAlive) observer.violation('C1', `${nodeId} failed a call: ${textOf(error)}`);
    },
  });
  const accept = (): Link => {
    const link = new Link(world.clock, random);
    void running.died.then(() => link.cut()); // Settles at the latest with the world.
    return link;
  };
  running.server = { ...started, accept, clock, nodeId };
  running.forwarder = forwards;
  running.admin = bugs.wrapAdmin(started.parts.admin);
}

function isAlone(): never {
  throw new Error('The broker group has no name server, and knows no other group');
}
