/**
 * Divides the work of a purge or deletion among entries, so that none holds a replica's thread for long (ADR-30). Each
 * function only prepares: the caller then proposes the command itself, which is correct with or without them. They do
 * nothing if that command is small.
 */

import { assert } from '../../../../base/assert.ts';
import { PhysicalOffset, type Term } from '../../../../base/units.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { WORK } from '../../../../store/state/features/stepwise/floor-raise.ts';
import { subscribedTopics } from '../../../../store/state/tables/consumers/subscriber-table.ts';
import { type Reason, reasonFields, timeAndActor } from './account-fields.ts';
import type { LeaderTime } from './leader-time.ts';
import type { Proposer } from './proposer.ts';

interface Context {
  readonly entryWorkMax: number;
  readonly proposer: Proposer;
  readonly state: DerivedState;
  readonly time: LeaderTime;
}

/** The fields of a `topicPurge` command. */
export interface Cut {
  readonly topic: string;
  readonly beforeOffset: PhysicalOffset;
  readonly fromQueueId?: number;
  readonly toQueueId?: number;
}

export interface Raised {
  /** If false, the purge must not follow. */
  readonly isDone: boolean;
  readonly deliveryCount: number;
}

/** Rows that one step reads and writes, at about 5 µs each. A commit of the database may follow in the same turn. */
export const ENTRY_WORK_MAX = 2_048;

/** The work of removing a consumer group from a topic: for the pair, and for each queue. */
const LEAVE_WORK = { pair: 32, queue: 12 } as const;

/** @param mayGoOn asked before each entry */
export async function raiseFloors(
  context: Context,
  term: Term,
  cut: Cut,
  reason: Reason,
  mayGoOn: () => Promise<boolean> = async () => true,
): Promise<Raised> {
  const { entryWorkMax: workMax, proposer, state } = context;
  const { topic, beforeOffset, toQueueId = state.topic(topic)?.queueCount ?? 0 } = cut;
  let { fromQueueId = 0 } = cut;
  let deliveryCount = 0;
  if (!needsSteps(context, cut)) return { isDone: true, deliveryCount };
  while (fromQueueId < toQueueId) {
    if (!(await mayGoOn())) return { isDone: false, deliveryCount };
    const range = { topic, beforeOffset, fromQueueId, toQueueId };
    const why = reasonFields(context, reason);
    const command = { kind: 'floorRaise', ...range, ...why, workMax } as const;
    const result = await proposer.proposeCommand(term, command);
    assert(result.kind === 'floorRaised', 'a step has its own result');
    deliveryCount += result.deliveryCount;
    if (result.isKept) return { isDone: false, deliveryCount };
    fromQueueId = result.nextQueueId;
  }
  return { isDone: true, deliveryCount };
}

/** Requires that no message is appended to the topic meanwhile. */
export async function prepareTopicDeletion(
  context: Context,
  term: Term,
  topic: string,
  actor: string | undefined,
): Promise<void> {
  const { proposer, state } = context;
  const everything = { topic, beforeOffset: PhysicalOffset(Number.MAX_SAFE_INTEGER) };
  await raiseFloors(context, term, everything, { cause: 'topicDeleted', actor });
  for (const groups of partsOf(context, state.groupsOf(topic), () => topic)) {
    await proposer.proposeCommand(term, { kind: 'topicLeave', topic, groups });
  }
}

/** @param spared topics that are left to the deletion itself */
export async function prepareGroupDeletion(
  context: Context,
  term: Term,
  deletion: {
    readonly group: string;
    readonly withOffsets: boolean;
    readonly actor?: string | undefined;
  },
  spared: readonly string[] = [],
): Promise<void> {
  const { proposer, state } = context;
  const { group, withOffsets, actor } = deletion;
  const names = new Set(state.topicsOf(group));
  for (const { topic } of state.rows(subscribedTopics).rows({ group })) names.add(topic);
  for (const topic of spared) names.delete(topic);
  for (const topics of partsOf(context, [...names], (topic) => topic)) {
    await proposer.proposeCommand(term, {
      kind: 'groupLeave',
      group,
      topics,
      withOffsets,
      ...timeAndActor(context, actor),
    });
  }
}

export function needsSteps({ entryWorkMax, state }: Context, cut: Cut): boolean {
  const { topic, fromQueueId = 0, toQueueId = state.topic(topic)?.queueCount ?? 0 } = cut;
  const { consumerOffsets, topicAccounts } = state.tables;
  const topicNumber = state.topicNumber(topic);
  const groupCount = topicAccounts.get(topicNumber)?.groupCount ?? 0;
  const work =
    groupCount * (toQueueId - fromQueueId) * (WORK.group + WORK.loss) +
    consumerOffsets.inFlightCountOf(topicNumber) * WORK.delivery;
  return work > entryWorkMax;
}

/** Parts of about one entry's work each. The last part is left to the deletion itself. */
function* partsOf(
  { entryWorkMax, state }: Context,
  names: readonly string[],
  topicOf: (name: string) => string,
): Generator<readonly string[]> {
  let [from, work] = [0, 0];
  for (const [at, name] of names.entries()) {
    const topic = topicOf(name);
    const own =
      LEAVE_WORK.pair +
      LEAVE_WORK.queue * (state.topic(topic)?.queueCount ?? 0) +
      WORK.delivery * state.tables.consumerOffsets.inFlightCountOf(state.topicNumber(topic));
    if (at > from && work + own > entryWorkMax) {
      yield names.slice(from, at);
      [from, work] = [at, 0];
    }
    work += own;
  }
}
