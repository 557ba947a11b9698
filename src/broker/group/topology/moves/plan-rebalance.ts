/** Measures the load of every queue, and plans the moves that even it out. */
import type { Move, MovePlan, TopicLoad } from '../../../../protocol/requests/moves.ts';
import { catalogueItems, itemKey } from '../../../../store/state/features/catalogue/tables.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import type { GroupContext } from '../../core/context.ts';
import { periodMsOf } from '../../messaging/once/period.ts';
import { balance, type Unit } from './balance.ts';
import { sum } from './holdings.ts';
import { MOVES } from './limits.ts';
import { lastSpansOf } from './plan-move.ts';
import { type Answers, askMembers, membersOf, stayingOf } from './survey.ts';

const MINUTES = MOVES.loadWindowMs / 60_000;

export function requireAll({ silences }: Answers<unknown>): void {
  const [silence] = silences;
  if (silence === undefined) return;
  throw new BrokerError('busy', `The plan needs ${silence.what}. See: ${silence.remedy}`);
}

export async function planRebalance(
  context: GroupContext,
): Promise<Pick<MovePlan, 'moves' | 'loads'>> {
  const { clock, state } = context;
  const answers = await askMembers(context, { kind: 'topicLoads' }, MOVES.scanMs);
  requireAll(answers);
  const base = new Map(stayingOf(context).map((g) => [g, answers.heard.get(g)?.restCount ?? 0]));
  const byTopic = new Map<string, Map<string, TopicLoad>>();
  for (const [group, { topics }] of answers.heard) {
    for (const load of topics)
      byTopic.set(load.topic, (byTopic.get(load.topic) ?? new Map()).set(group, load));
  }
  const units: Unit[] = [];
  const isFixed = (topic: string): boolean => (state.layout(topic)?.queues.length ?? 0) > 0;
  await forEachInSlices(clock, state.topics(), ({ topic }) => {
    const placement = state.layout(topic)?.placement;
    const loads = [...(byTopic.get(topic)?.values() ?? [])];
    // A queue's load counts for its owner, wherever it was stored. So a move shows in the next plan at once.
    for (const { queueId, brokerGroup: owner } of placement ? lastSpansOf(placement) : []) {
      const count = sum(loads.map(({ counts }) => counts[queueId] ?? 0));
      // A topic with an idempotency window is not moved, because each send would then also query the earlier owner.
      if (periodMsOf(state, topic) === 0) units.push({ topic, queueId, owner, count });
      else if (base.has(owner)) base.set(owner, (base.get(owner) ?? 0) + count);
    }
  });
  for (const [topic, loads] of byTopic) {
    if (isFixed(topic)) continue;
    for (const [owner, load] of loads) {
      if (loads.size === 1 && mayBecomeFixed(context, load)) {
        units.push(...load.counts.map((count, queueId) => ({ topic, queueId, owner, count })));
      } else if (base.has(owner)) base.set(owner, (base.get(owner) ?? 0) + sum(load.counts));
    }
  }
  const owners = balance(
    base,
    units.filter(({ owner }) => base.has(owner)),
  );
  return { moves: movesOf(owners, isFixed), loads: loadsOf(base, units, owners) };
}

/** A topic that is open in several broker groups spreads its load by itself, except for its ordered messages. */
function mayBecomeFixed(
  context: GroupContext,
  { topic, canBeFixed, hasOrder }: TopicLoad,
): boolean {
  const { state } = context;
  const closed = state.layout(topic)?.placement.closed ?? [];
  const isListed = state.rows(catalogueItems).get({ key: itemKey('topic', topic) }) !== null;
  const openCount = membersOf(context).filter((group) => !closed.includes(group)).length;
  return canBeFixed && (hasOrder || !isListed || openCount === 1);
}

function movesOf(
  owners: ReadonlyMap<Unit, string>,
  isFixed: (topic: string) => boolean,
): readonly Move[] {
  const moves = new Map<string, Move & { queueIds: number[] }>();
  for (const [{ topic, queueId, owner }, to] of owners) {
    const key = `${topic} ${owner} ${to}`;
    const move = moves.get(key) ?? {
      topic,
      from: [owner],
      to: [to],
      queueIds: [],
      becomesFixed: !isFixed(topic),
    };
    move.queueIds.push(queueId);
    moves.set(key, move);
  }
  for (const { queueIds } of moves.values()) queueIds.sort((a, b) => a - b);
  return [...moves].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, move]) => move);
}

function loadsOf(
  base: ReadonlyMap<string, number>,
  units: readonly Unit[],
  owners: ReadonlyMap<Unit, string>,
): MovePlan['loads'] {
  const tally = (ownerOf: (unit: Unit) => string) => {
    const groups = new Map([...base].map(([group, count]) => [group, { count, queueCount: 0 }]));
    for (const unit of units) {
      const group = groups.get(ownerOf(unit));
      if (group === undefined) continue;
      group.count += unit.count;
      group.queueCount++;
    }
    return groups;
  };
  const after = tally((unit) => owners.get(unit) ?? unit.owner);
  return [...tally(({ owner }) => owner)].map(([brokerGroup, now]) => ({
    brokerGroup,
    perMinute: Math.round(now.count / MINUTES),
    perMinuteAfter: Math.round((after.get(brokerGroup)?.count ?? 0) / MINUTES),
    queueCount: now.queueCount,
    queueCountAfter: after.get(brokerGroup)?.queueCount ?? 0,
  }));
}
