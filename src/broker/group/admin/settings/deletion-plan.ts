/** What retention would delete at once under another limit: its own decision, counted by topic and consumer group. */

import type { SettingKey } from '../../../../protocol/cluster-settings.ts';
import { type Discard, discardedCount } from '../../../../protocol/requests/discards.ts';
import { PLAN_LISTED_MAX, type SettingPlan } from '../../../../protocol/requests/settings.ts';
import { QueueCut } from '../../../../store/state/features/account/queue-cut.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import { discardOf, endsOf } from '../../core/consume/discards.ts';
import type { GroupContext } from '../../core/context.ts';
import { groupsConsuming } from '../../core/metadata/group-topics.ts';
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
  context: GroupContext,
  bounds: RetentionBounds,
  key: SettingKey,
  value: string,
  atMs = Math.floor(context.time.nowMs()),
): Promise<Deletions> {
  const { clock, replica, settings, state, subscribers } = context;
  if (key !== 'retention-hours' && key !== 'retention-bytes') return NO_DELETION;
  const pace = new Pace(clock, RETENTION.queuesPerEntryMax);
  const decision = await decideLogStart({
    state,
    // A member that is behind only delays the deletion.
    extent: { ...bounds(), removableBefore: state.appliedIndex },
    limits: retentionLimitsOf((each) => (each === key ? Number(value) : settings.get(each))),
    nowMs: atMs,
    unpulledOffsets: () => subscribers.unpulledOffsets(Number.NEGATIVE_INFINITY),
    step: pace.step,
    findRemainder: (starts) => findRemainder({ replica, step: pace.step }, starts),
  });
  if (decision === null) return { ...NO_DELETION, planned: { atMs, discards: [] } };
  const { physicalOffset } = decision.start;
  const deletedBytes = Math.max(0, physicalOffset - state.logStart.offset);
  const all: Deletion[] = [];
  const discards: Discard[] = [];
  for (const _ of findDeletions(context, decision, all, discards)) await pace.step();
  const rankOf = ({ group }: Deletion): number => (group === '' ? 0 : 1);
  all.sort((a, b) => rankOf(b) - rankOf(a) || b.messageCount - a.messageCount);
  return {
    deletedBytes,
    deletedCount: all.reduce((sum, each) => sum + (each.group === '' ? each.messageCount : 0), 0),
    deletions: all.slice(0, PLAN_LISTED_MAX),
    deletionCount: all.length,
    planned: { atMs, discards },
  };
}

/** Adds the counts to `found` and `discards`, and yields where the caller may pause. */
function* findDeletions(
  context: GroupContext,
  { owing, start }: LogStartDecision,
  found: Deletion[],
  discards: Discard[],
): Generator<void> {
  const { state } = context;
  const offset = start.physicalOffset;
  const needs = new Needs(state.tables);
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
    if (isKept) continue;
    const ends = endsOf(state, topic, (unit) => unit.physicalOffset >= offset);
    for (const group of groupsConsuming(state, topic)) {
      const discard = discardOf(context, { group, topic }, ends);
      yield;
      if (discardedCount(discard) === 0) continue;
      discards.push(discard);
      found.push({ topic, group, messageCount: discardedCount(discard) });
    }
  }
}
