/** Wires the administration service to the node's ports. */

import { resolve } from 'node:path';
import type { BrokerGroups } from '../../broker/common/broker-groups.ts';
import { Admin } from '../../broker/group/admin/admin.ts';
import type { NodeFacts, NodeTasks } from '../../broker/group/admin/admin-ports.ts';
import type { Broker } from '../../broker/group/broker.ts';
import { type NodeDirectory, NoNodesKnown } from '../../client/node-directory.ts';
import { AdminError } from '../../protocol/admin/admin.ts';
import { adminError } from '../../protocol/failures/errors.ts';
import type { NameConflict } from '../../protocol/requests/status.ts';
import type { RunningReplica } from '../../replica/replica-options.ts';
import type { Logger } from '../process/logger.ts';
import { VERSION } from '../process/version.ts';
import type { NodePorts } from './node-ports.ts';
import { olderMemberText } from './older-member.ts';
import { exposureOf } from './security/node-access.ts';
import type { Integrity } from './storage/integrity.ts';

export interface NodeAdminOptions {
  readonly nameConflict: () => NameConflict | undefined;
  /** Whether the name servers send clients to this history of the group. */
  readonly isServed: () => boolean;
  readonly registeredAt: () => NonNullable<NodeFacts['nameServers']>;
  readonly broker: Broker;
  readonly brokerGroups: BrokerGroups;
  readonly directory: NodeDirectory;
}

export function startAdmin(
  { options, replica, clock, logger, machine, network, onOlderMember, security }: NodePorts,
  { broker, ...told }: NodeAdminOptions,
): Pick<Admin, 'answer' | 'stepAside' | 'close'> {
  const { members, location, featureLevelMax } = options;
  const { diskRoom, integrity, randomBytes } = machine;
  const facts = (): NodeFacts => ({
    ...machine.facts(),
    version: VERSION,
    zone: location.zone ?? '',
    region: location.region,
    directory: resolve(options.directory),
    scrubFinishedAtMs: integrity.report().scrub?.lastFinishedAtMs ?? null,
    // Unrepaired damage. While there is any, no other member may leave.
    repair: integrity.report().repair?.damage ?? '',
    nameConflict: told.nameConflict(),
    nameServers: told.registeredAt(),
    unrecorded: broker.settings.unrecorded(),
    exposure: exposureOf(options, security),
  });
  const admin = new Admin({
    replica,
    clock,
    diskRoom,
    facts,
    randomBytes,
    featureLevelMax,
    onOlderMember: (older) => onOlderMember(olderMemberText(older)),
    brokerGroups: told.brokerGroups,
    settings: broker.settings,
    mayRun: (brokerGroup) => mayRun(told.directory, brokerGroup),
    transport: network.admin,
    time: broker.time,
    onClockOff: (aheadMs) => logClock(logger, aheadMs),
    founders: members,
    security: () => security.report(),
    adminFrom: options.access.adminFrom,
    tasks: { ...nodeTasks(replica, integrity), rejoin: () => rejoin(broker, told) },
    outlook: () => broker.outlook.withDropped(),
    catalogueHealth: () => broker.catalogue.health(),
    standbyReport: () => broker.standbyReport(),
    archiveLag: () => broker.archive.lag(),
    capacityUsage: () => broker.capacity.usage(),
    sharedClientIds: () => broker.sharedClientIds(),
    fullGroups: () => broker.fullGroups(),
    mixedSubscriptions: () => broker.mixedSubscriptions(),
  });
  security.onChange(() => {
    if (security.refusal !== null) void admin.stepAside();
  });
  return admin;
}

/** A copy that runs beside the live group must not shut the live group out. Without name servers, no other group is known. */
async function rejoin(
  broker: NodeAdminOptions['broker'],
  { isServed, nameConflict }: Pick<NodeAdminOptions, 'isServed' | 'nameConflict'>,
): Promise<string> {
  if (isServed()) return broker.rejoin();
  const why = nameConflict()?.sentence ?? 'no name server has answered';
  const todo = "Stop its former nodes, then restart these with the cluster's name servers";
  throw new AdminError('busy', `This broker group cannot rejoin its cluster: ${why}. ${todo}.`);
}

async function mayRun(directory: NodeDirectory, retiredGroup: string): Promise<boolean> {
  try {
    // A name server that has just started does not know of the retirement, or of the nodes.
    return (await directory.retired()).get(retiredGroup)?.length !== 0;
  } catch (error) {
    if (!(error instanceof NoNodesKnown)) throw error;
    return true;
  }
}

function logClock(logger: Logger, aheadMs: number): void {
  if (aheadMs === 0) logger.info({ event: 'clock.trusted' }, 'Using the local clock again');
  else {
    logger.warn(
      { event: 'clock.distrusted', aheadMs },
      'The clock has jumped, or is far from those of the other members: timers ignore it',
    );
  }
}

export function nodeTasks(
  { snapshotService }: Pick<RunningReplica, 'snapshotService'>,
  { scrubNow }: Pick<Integrity, 'scrubNow'>,
): Omit<NodeTasks, 'rejoin'> {
  return {
    takeSnapshot: async () => {
      if (snapshotService === null) {
        throw adminError('snapshotsOff');
      }
      const outcome = await snapshotService.take();
      if (outcome.kind === 'failed') {
        throw adminError('snapshotFailed', { why: outcome.why });
      }
      const { appliedIndex, chunkCount } = outcome.info;
      return `The snapshot after entry ${appliedIndex} is durable, in ${chunkCount} chunks.`;
    },
    scrub: async () => {
      const message = scrubNow();
      if (message !== null) return message;
      throw adminError('scrubbingOff');
    },
  };
}
