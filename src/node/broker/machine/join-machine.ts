/** Connects a broker to the others of its cluster on the same machine. */
import { availableParallelism } from 'node:os';
import { clusterNameOf } from '../../../base/cluster-name.ts';
import { machineOf } from '../../../base/machine.ts';
import type { Clock } from '../../../io/clock.ts';
import { Neighbours } from '../../../io/node/process/neighbours.ts';
import type { Logger } from '../../process/logger.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { machineSize } from '../process-facts.ts';
import { MachineShare } from './machine-share.ts';

/** The connections end with the process, and do not keep it alive. */
export async function joinMachine(
  options: BrokerOptions,
  clock: Clock,
  logger: Logger,
): Promise<MachineShare> {
  const { advertised, clusterId, groupId: group, segmentSizeBytes } = options;
  const neighbours = new Neighbours(clock);
  const why = await neighbours.join(`${clusterNameOf(clusterId)} ${machineOf(advertised.raft)}`);
  if (why !== null)
    logger.info(
      { event: 'machine.alone', why },
      'Not coordinating with other brokers on this machine',
    );
  return new MachineShare({
    neighbours,
    clock,
    group,
    segmentSizeBytes,
    coreCount: machineSize()?.coreCount ?? availableParallelism(),
    onWait: (work, groups) =>
      groups.length === 0
        ? logger.info({ event: 'machine.turn_begun', work }, 'Going on at full speed')
        : logger.info(
            { event: 'machine.turn_awaited', work, groups },
            'Slowing down until other brokers on this machine are done',
          ),
  });
}
