/**
 * Moves the queues of a fixed topic: seal, adopt, publish (ADR-23).
 *
 * Invariant: no step rests on memory. A span that its owner has sealed is handed over, whether or not a move is planned.
 * So a new leader catches up with the groups' own spans, one epoch in each round.
 */

import type { Wait } from '../../../../protocol/requests/moves.ts';
import type { Span } from '../../../../protocol/requests/placement.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { placementOf } from '../../../../store/state/features/placement/placements.ts';
import { plannedMoveOf } from '../../../../store/state/features/placement/planned-moves.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { MOVES } from './limits.ts';
import type { MoveLog } from './move-log.ts';
import { lastSpansOf } from './plan-move.ts';
import { askEach, type TopicFacts } from './survey.ts';

/** `advanced`: something changed, and the next round can follow at once. An empty list: the topic is where it should be. */
export type Outcome = 'advanced' | readonly Wait[];

interface Batch {
  readonly from: string;
  readonly to: string;
  readonly isSealed: boolean;
  readonly queues: { readonly queueId: number; readonly epoch: number }[];
}

export async function stepFixed(
  context: GroupContext,
  log: MoveLog,
  facts: TopicFacts,
): Promise<Outcome> {
  const batches = batchesOf(context, facts);
  const outcomes = await Promise.all(
    batches.map(async (batch): Promise<Outcome> => {
      const waits = batch.isSealed ? [] : waitsBeforeSeal(facts, batch);
      return waits.length > 0 ? waits : handOver(context, log, facts, batch);
    }),
  );
  if (outcomes.includes('advanced')) return 'advanced';
  const waits = outcomes.flatMap((outcome) => (outcome === 'advanced' ? [] : outcome));
  // A silent owner may have sealed a queue, and a move must not end before it is adopted.
  const isUnsure = lastSpansOf(facts.placement).some(
    (span) => !facts.survey.heard.has(span.brokerGroup),
  );
  return waits.length === 0 && isUnsure ? facts.survey.silences : waits;
}

function batchesOf(
  { state }: GroupContext,
  { topic, placement, held }: TopicFacts,
): readonly Batch[] {
  const planned = new Map<string, string>();
  for (const { queueId, epoch, to } of plannedMoveOf(state.tables, topic)?.queues ?? []) {
    planned.set(`${queueId} ${epoch}`, to);
  }
  const sealed = new Map<string, string>();
  for (const [group, { topicId, spans }] of held) {
    for (const { queueId, epoch, to } of topicId === placement.topicId ? spans : []) {
      if (to !== '') sealed.set(`${group} ${queueId} ${epoch}`, to);
    }
  }
  const batches = new Map<string, Batch>();
  for (const { queueId, epoch, brokerGroup: from } of lastSpansOf(placement)) {
    const sealedTo = sealed.get(`${from} ${queueId} ${epoch}`);
    const to = sealedTo ?? planned.get(`${queueId} ${epoch}`) ?? from;
    if (to === from) continue;
    const isSealed = sealedTo !== undefined;
    const key = `${from} ${to} ${isSealed}`;
    const batch = batches.get(key) ?? { from, to, isSealed, queues: [] };
    batch.queues.push({ queueId, epoch });
    batches.set(key, batch);
  }
  return [...batches.values()];
}

/** Sends wait from the seal to the adoption, so whatever could hold up the adoption is ruled out first. */
function waitsBeforeSeal(
  { topic, placement, held, survey, onceMs = 0 }: TopicFacts,
  { from, to }: Batch,
): readonly Wait[] {
  // Until the first move, a group that still treats the topic as spread could store its messages.
  const isFirst = placement.spans.every(({ epoch }) => epoch === 0);
  const needed = isFirst ? [...survey.heard.keys()] : [from, to];
  const isSilent = [from, to].some((group) => !survey.heard.has(group));
  if (survey.silences.length > 0 && (isFirst || isSilent)) return survey.silences;
  const error = survey.heard.get(to)?.trouble ?? 'has retired';
  if (error !== '') {
    return [
      { what: `broker group ${to}, which ${error}`, remedy: `mq-raft check --broker-group ${to}` },
    ];
  }
  const behind = needed.filter((group) => held.get(group)?.topicId !== placement.topicId);
  if (behind.length > 0) return behind.map((group) => placementWait(topic, group));
  // An owner that does not know the idempotency window would store a duplicate key.
  return [from, to]
    .filter((group) => (held.get(group)?.onceMs ?? 0) !== onceMs)
    .map((group) => ({
      what: `broker group ${group} to apply the idempotency window of ${topic}`,
      remedy: 'mq-raft catalogue show',
    }));
}

export function placementWait(topic: string, brokerGroup: string): Wait {
  return {
    what: `broker group ${brokerGroup} to get the placement of ${topic}`,
    remedy: 'mq-raft catalogue show',
  };
}

async function handOver(
  context: GroupContext,
  log: MoveLog,
  facts: TopicFacts,
  batch: Batch,
): Promise<Outcome> {
  const { brokerGroups: groups, catalogue, groupId: here, state } = context;
  const { from, to, queues } = batch;
  const named = { topic: facts.topic, topicId: facts.placement.topicId };
  try {
    const seal = { kind: 'queueSeal', ...named, queues, to } as const;
    const { handOvers, history } = await groups().ask(from, seal, MOVES.callMs);
    const isAfterRestore = [...facts.survey.heard].some(
      ([name, { awaitsConsumers }]) => awaitsConsumers && facts.held.get(name)?.spans.length,
    );
    const adopt = {
      kind: 'queueAdopt',
      ...named,
      handOvers,
      from,
      history,
      isAfterRestore,
    } as const;
    await groups().ask(to, adopt, MOVES.callMs);
    await log.change(facts, () => {
      const now = placementOf(state.tables, facts.topic);
      if (now?.topicId !== named.topicId) return [];
      const last = lastSpansOf(now);
      // Another group's answer is external input, so it counts only once for each queue.
      const answered = new Map(handOvers.map((each) => [each.queueId, each]));
      const begun = [...answered.values()].filter(
        ({ queueId, epoch }) => last[queueId]?.epoch === epoch - 1,
      );
      const spans = [...now.spans, ...begun.map((each) => ({ ...each, brokerGroup: to }))];
      spans.sort((a, b) => a.queueId - b.queueId || a.epoch - b.epoch);
      return begun.length === 0 ? [] : [{ kind: 'placementPut', ...now, spans, here }];
    });
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    const what = `queues of ${facts.topic} to go from ${from} to ${to} (${error.message})`;
    return [{ what, remedy: 'mq-raft check' }];
  }
  // Wait, so that views show the move as soon as it is reported. A broker group that misses this copies the placement
  // later.
  await askEach([from, to], (group) => catalogue.reached(group));
  return 'advanced';
}

/** Drops expired spans from the front of each queue, except within the de-duplication window after a move. */
export async function dropExpired(
  context: GroupContext,
  log: MoveLog,
  facts: TopicFacts,
): Promise<void> {
  const { groupId: here, state } = context;
  const { topic, placement, held, survey } = facts;
  if (survey.silences.length > 0 || [...held.values()].some(({ hasNewSpan }) => hasNewSpan)) return;
  // A broker group that knows a shorter idempotency window would drop its keys too early.
  if ([...held.values()].some(({ onceMs = 0 }) => onceMs < (facts.onceMs ?? 0))) return;
  const hasExpired = ({ queueId, epoch, brokerGroup }: Span): boolean => {
    if (state.rows(brokerGroups).get({ brokerGroup })?.heir) return true;
    if (survey.heard.get(brokerGroup)?.awaitsConsumers) return false;
    const holding = held.get(brokerGroup);
    return holding?.topicId === placement.topicId && epoch < (holding.keptEpochs[queueId] ?? 0);
  };
  const keptEpochs = lastSpansOf(placement).map(({ epoch }) => epoch);
  for (const span of placement.spans) {
    if (!hasExpired(span))
      keptEpochs[span.queueId] = Math.min(span.epoch, keptEpochs[span.queueId] ?? 0);
  }
  await log.change(facts, () => {
    const now = placementOf(state.tables, topic);
    if (now?.topicId !== placement.topicId) return [];
    const spans = now.spans.filter(({ queueId, epoch }) => epoch >= (keptEpochs[queueId] ?? 0));
    return spans.length === now.spans.length ? [] : [{ kind: 'placementPut', ...now, spans, here }];
  });
}
