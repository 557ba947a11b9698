/** Kills a leader as each step of a move or a retirement commits, before anybody hears of that. */
import { brokerGroups } from '../../../src/store/state/features/placement/broker-groups.ts';
import { plannedMoveOf } from '../../../src/store/state/features/placement/planned-moves.ts';
import type { BrokerGroup } from '../world/broker-group.ts';
import { TOPICS } from '../world/world.ts';
import { asFault, failOver } from './faults.ts';
import type { Stage } from './feature.ts';

/** By the result of its entry. */
const STEPS = new Map([
  ['movesChanged', 'a plan'],
  ['queuesSealed', 'a seal'],
  ['queuesAdopted', 'an adoption'],
  ['placementPut', 'a placement'],
  ['brokerGroupPut', 'a step of a retirement'],
]);

/** The broker group that has written the step, or the first or second one after it. */
export const VICTIMS = ['the writer', 'the next group', 'the third group'] as const;
export type Victim = (typeof VICTIMS)[number];

export function crashMarksOf(victims: readonly Victim[], steps = [...STEPS.values()]): string[] {
  return victims.flatMap((victim) => steps.map((step) => `${victim} lost its leader at ${step}`));
}

export async function withCrashes<Result>(
  stage: Stage,
  victim: Victim,
  work: () => Promise<Result>,
): Promise<Result> {
  const { everStarted: groups, onCommit } = stage.cluster;
  const crashes: Promise<unknown>[] = [];
  // A step that is repeated after a crash changes nothing, and has to get through.
  const seen = new Set<string>();
  const listener = (writer: BrokerGroup, results: readonly string[]): void => {
    const steps = results.flatMap((result) => STEPS.get(result) ?? []);
    const key = steps.length === 0 ? null : `${steps} ${standingOf(writer)}`;
    if (key === null || seen.has(key)) return;
    seen.add(key);
    const group = groups[(groups.indexOf(writer) + VICTIMS.indexOf(victim)) % groups.length]!;
    const crash = async () => {
      if (await failOver(stage, group, true, 1)) crashMarksOf([victim], steps).map(stage.saw);
    };
    crashes.push(asFault(stage, crash));
  };
  onCommit.add(listener);
  const result = await work();
  onCommit.delete(listener);
  await Promise.all(crashes);
  return result;
}

function standingOf({ options: { log, name } }: BrokerGroup): string {
  const { state } = log;
  const topics = TOPICS.map((topic) => [state.layout(topic), plannedMoveOf(state.tables, topic)]);
  return JSON.stringify([name, topics, [...state.rows(brokerGroups).rows()]]);
}
