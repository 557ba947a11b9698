/** A cluster with a catalogue and its mover, whose broker groups can go back to any earlier entry of their logs. */

import type { TestContext } from 'node:test';
import { Term } from '../../src/base/units.ts';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { firstTermOf } from '../../src/raft/incarnation.ts';
import type { BrokerGroup, Groups } from './groups-fixture.ts';
import { aCluster } from './move-scene.ts';
import { finished } from './moved-scene.ts';

export type Backup = BrokerGroup['replica']['applied'];

export function backUp({ replica }: BrokerGroup): Backup {
  return [...replica.applied];
}

/**
 * The former node stops, and one with the next history takes its place.
 * @param incarnation it is a standby that takes over, with the same cluster id
 */
export async function restore(
  t: TestContext,
  groups: Groups,
  groupId: string,
  backup: Backup,
  incarnation?: number,
) {
  const former = groups.named(groupId);
  former.replica.loseLeadership(null);
  former.broker.close();
  former.isSilent = true;
  const suffix = Number(former.replica.clusterId.split('.')[1] ?? 1) + 1;
  const history =
    incarnation === undefined
      ? { clusterId: `c.${suffix}`, log: backup }
      : { survives: { entries: backup, term: Term(firstTermOf(incarnation) + 1) } };
  const restored = await groups.add(t, groupId, { ...history, joinsCatalogue: true });
  groups.all.splice(groups.all.indexOf(former), 1);
  return restored;
}

/** @returns the report, or the refusal */
export async function rejoin(
  groups: Groups,
  { broker }: BrokerGroup,
): Promise<string | BrokerError> {
  try {
    return await finished(groups, broker.rejoin());
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return error;
  }
}

export async function aRestorableCluster(t: TestContext) {
  const scene = await aCluster(t);
  const { groups } = scene;
  return {
    ...scene,
    restore: ({ groupId }: BrokerGroup, backup: Backup) => restore(t, groups, groupId, backup),
    rejoin: (group: BrokerGroup) => finished(groups, group.broker.rejoin()),
  };
}

/** As the command does it: every leader is asked until it has finished. */
export async function finishAll(
  { groups, run }: Awaited<ReturnType<typeof aCluster>>,
  forked: readonly BrokerGroup[],
): Promise<void> {
  const request = {
    kind: 'failOverFinish',
    to: 'west',
    actor: 'ann',
    loss: { sentence: 'Some' },
  } as const;
  for (let round = 0; round < 3; round++) {
    const asked = forked.map((group) => group.serve(request, 'failOverFinished'));
    const outcomes = await finished(groups, Promise.allSettled(asked));
    if (outcomes.every(({ status }) => status === 'fulfilled')) return run(2_000);
  }
  throw new Error('The groups do not finish');
}
