/** What retention would delete at once under another limit: its own decision, counted by topic and consumer group. */

import type { SettingKey } from '../../../../protocol/cluster-settings.ts';
import { PLAN_LISTED_MAX, type SettingPlan } from '../../../../protocol/requests/settings.ts';
import type { DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import { QueueCut } from '../../../../store/state/features/account/queue-cut.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import type { GroupContext } from '../../core/context.ts';
import { backlogOf } from '../../messaging/retention/outlook-scan.ts';
import { Pace } from '../../messaging/retention/pace.ts';
import { findRemainder } from '../../messaging/retention/remainder.ts';
import type { RetentionBounds } from '../../messaging/retention/retention.ts';
import {
  decideLogStart,
  type LogStartDecision,
  retentionLimitsOf,
} from '../../messaging/retention/retention-decision.ts';

type Deletions = Omit<SettingPlan, 'brokerGroup' | 'before' | 'wasRecorded'>;
type Deletion = Deletions['deletions'][number];

export const NO_DELETION: Deletions = {
  deletedBytes: 0,
  deletedCount: 0,
  deletions: [],
  deletionCount: 0,
};

export async function deletionPlan(
  { clock, replica, settings, state, subscribers, time }: GroupContext,
  bounds: RetentionBounds,
  key: SettingKey,
  value: string,
): Promise<Deletions> {
  if (key !== 'retention-hours' && key !== 'retention-bytes') return NO_DELETION;
  const pace = new Pace(clock, RETENTION.queuesPerEntryMax);
  const decision = await decideLogStart({
    state,
    // A member that is behind only delays the deletion.
    extent: { ...bounds(), removableBefore: state.appliedIndex },
    limits: retentionLimitsOf((each) => (each === key ? Number(value) : settings.get(each))),
    nowMs: time.nowMs(),
    unpulledOffsets: () => subscribers.unpulledOffsets(Number.NEGATIVE_INFINITY),
    step: pace.step,
    findRemainder: (starts) => findRemainder({ replica, step: pace.step }, starts),
  });
  if (decision === null) return NO_DELETION;
  const { physicalOffset } = decision.start;
  const deletedBytes = Math.max(0, physicalOffset - state.logStart.offset);
  const all: Deletion[] = [];
  for (const _ of findDeletions(state, decision, all)) await pace.step();
  const rankOf = ({ group }: Deletion): number => (group === '' ? 0 : 1);
  all.sort((a, b) => rankOf(b) - rankOf(a) || b.messageCount - a.messageCount);
  return {
    deletedBytes,
    deletedCount: all.reduce((sum, each) => sum + (each.group === '' ? each.messageCount : 0), 0),
    deletions: all.slice(0, PLAN_LISTED_MAX),
    deletionCount: all.length,
  };
}

/** Adds the counts to `found`, and yields where the caller may pause. */
function* findDeletions(
  state: DerivedState,
  { owing, start }: LogStartDecision,
  found: Deletion[],
): Generator<void> {
  const offset = start.physicalOffset;
  const needs = new Needs(state.tables);
  const isGone = (unit: QueueUnit) => unit.physicalOffset < offset;
  for (const row of state.tables.topics.all()) {
    const { topic, queueCount } = row.config;
    const isKept = needs.keeps(topic);
    let messageCount = 0;
    for (let queueId = 0; queueId < queueCount; queueId++) {
      messageCount += new QueueCut(
        state.tables.queues,
        row.number,
        queueId,
        offset,
        'copyOffset',
      ).countFrom(0);
      yield;
    }
    for (const { messages } of owing.filter((each) => each.topic.number === row.number))
      messageCount -= messages.filter(({ placedAt }) => placedAt < offset).length;
    if (messageCount <= 0) continue;
    found.push({ topic, group: '', messageCount });
    for (const group of isKept ? [] : needs.readersOf(row)) {
      if (group === null) continue;
      const backlog = yield* backlogOf(state, needs, row, group, isGone);
      if (backlog.messageCount > 0)
        found.push({ topic, group, messageCount: backlog.messageCount });
    }
  }
}
