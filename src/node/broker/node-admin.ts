/** Wires the administration service to the facts that only the process knows. */

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { KIB } from '../../base/sizes.ts';
import type { BrokerGroups } from '../../broker/common/broker-groups.ts';
import type { NodeSecurity } from '../../broker/front/access/node-security.ts';
import { Admin } from '../../broker/group/admin/admin.ts';
import {
  createGrpcAdminTransport,
  type NodeFacts,
  type NodeTasks,
} from '../../broker/group/admin/admin-ports.ts';
import type { Broker } from '../../broker/group/broker.ts';
import type { Clock } from '../../io/clock.ts';
import { AdminError } from '../../protocol/admin/admin.ts';
import type { Departure } from '../../protocol/admin/admin-report.ts';
import type { RoomReport } from '../../protocol/broker-api.ts';
import type { NameConflict } from '../../protocol/requests/status.ts';
import type { RunningReplica } from '../../replica/replica-options.ts';
import type { Logger } from '../process/logger.ts';
import { VERSION } from '../process/version.ts';
import type { BrokerOptions } from './broker-options.ts';
import { exposureOf } from './security/node-access.ts';
import type { Integrity } from './storage/integrity.ts';

const NS_PER_MS = 1e6;
const MS_PER_SECOND = 1_000;
/** Event loop delays are reported for this window only. */
const DELAY_WINDOW_MS = 60_000;

export interface NodeAdminOptions {
  readonly replica: RunningReplica;
  readonly clock: Clock;
  readonly diskRoom: () => RoomReport;
  readonly integrity: Pick<Integrity, 'report' | 'scrubNow'>;
  readonly departure: () => Departure;
  readonly nameConflict: () => NameConflict | undefined;
  /** Whether the name servers send clients to this history of the group. */
  readonly isServed: () => boolean;
  readonly broker: Pick<
    Broker,
    | 'capacity'
    | 'catalogue'
    | 'mixedSubscriptions'
    | 'outlook'
    | 'rejoin'
    | 'standbyReport'
    | 'time'
  >;
  readonly brokerGroups: BrokerGroups;
  readonly logger: Logger;
  readonly security: NodeSecurity;
}

export function startAdmin(
  options: BrokerOptions,
  { replica, clock, diskRoom, integrity, departure, broker, logger, ...told }: NodeAdminOptions,
): Pick<Admin, 'answer' | 'stepAside' | 'close'> {
  const { nameConflict, security } = told;
  const { members, location, featureLevelMax } = options;
  const delays = monitorEventLoopDelay();
  delays.enable();
  const reset = setInterval(() => delays.reset(), DELAY_WINDOW_MS);
  reset.unref();
  const facts = (): NodeFacts => ({
    version: VERSION,
    zone: location.zone ?? '',
    region: location.region,
    uptimeMs: process.uptime() * MS_PER_SECOND,
    loopDelayMsP99: delays.count === 0 ? null : delays.percentile(99) / NS_PER_MS,
    swapUsedBytes: swapUsedBytes(),
    scrubFinishedAtMs: integrity.report().scrub?.lastFinishedAtMs ?? null,
    // Unrepaired damage. While there is any, no other member may leave.
    repair: integrity.report().repair?.damage ?? '',
    departure: departure(),
    nameConflict: nameConflict(),
    exposure: exposureOf(options, security),
  });
  const admin = new Admin({
    replica,
    clock,
    diskRoom,
    facts,
    randomBytes,
    featureLevelMax,
    brokerGroups: told.brokerGroups,
    transport: createGrpcAdminTransport(),
    time: broker.time,
    onClockOff: (aheadMs) => logClock(logger, aheadMs),
    founders: members,
    security: () => security.report(),
    adminFrom: options.access.adminFrom,
    tasks: { ...nodeTasks(replica, integrity), rejoin: () => rejoin(broker, told) },
    outlook: () => broker.outlook.latest(),
    catalogueHealth: () => broker.catalogue.health(),
    standbyReport: () => broker.standbyReport(),
    capacityUsage: () => broker.capacity.usage(),
    mixedSubscriptions: () => broker.mixedSubscriptions(),
  });
  security.onChange(() => {
    if (security.refusal !== null) void admin.stepAside();
  });
  return {
    answer: (call, signal) => admin.answer(call, signal),
    stepAside: () => admin.stepAside(),
    close: () => {
      clearInterval(reset);
      delays.disable();
      admin.close();
    },
  };
}

/** A copy beside the live group must not shut that out, and without name servers no other group is known. */
async function rejoin(
  broker: NodeAdminOptions['broker'],
  { isServed, nameConflict }: Pick<NodeAdminOptions, 'isServed' | 'nameConflict'>,
): Promise<string> {
  if (isServed()) return broker.rejoin();
  const why = nameConflict()?.sentence ?? 'no name server has answered';
  const todo = "Stop its former nodes, then restart these with the cluster's name servers";
  throw new AdminError('busy', `This group cannot rejoin its cluster: ${why}. ${todo}.`);
}

function logClock(logger: Logger, aheadMs: number): void {
  if (aheadMs === 0) logger.info({ event: 'clock.trusted' }, 'Goes by its own clock again');
  else {
    logger.warn(
      { event: 'clock.distrusted', aheadMs },
      'The clock has jumped, or is far from those of the other members: timers ignore it',
    );
  }
}

/** Swap used by this process; null if the system does not report it. */
function swapUsedBytes(): number | null {
  try {
    const kib = /^VmSwap:\s+(\d+) kB$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
    return kib === undefined ? null : Number(kib) * KIB;
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    return null;
  }
}

export function nodeTasks(
  { snapshotKeeper }: Pick<RunningReplica, 'snapshotKeeper'>,
  { scrubNow }: Pick<Integrity, 'scrubNow'>,
): Omit<NodeTasks, 'rejoin'> {
  return {
    takeSnapshot: async () => {
      if (snapshotKeeper === null) {
        throw new AdminError(
          'unsupported',
          'This node keeps its whole log and takes no snapshots.',
        );
      }
      const outcome = await snapshotKeeper.take();
      if (outcome.kind === 'failed') {
        throw new AdminError('internal', `No snapshot was taken: ${outcome.why}.`);
      }
      const { appliedIndex, chunkCount } = outcome.info;
      return `The snapshot after entry ${appliedIndex} is durable, in ${chunkCount} chunks.`;
    },
    scrub: async () => {
      const sentence = scrubNow();
      if (sentence !== null) return sentence;
      throw new AdminError(
        'unsupported',
        'Scrubbing is switched off in the settings of this node.',
      );
    },
  };
}
