/** Decides how one topic gets to its targets. Pure. */
import type { Move } from '../../../../protocol/requests/moves.ts';
import type { Span, TopicPlacement } from '../../../../protocol/requests/placement.ts';
import type { PlannedMove } from '../../../../store/state/features/placement/planned-moves.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { MOVES } from './limits.ts';
import { orderHomeOf, type TopicFacts } from './survey.ts';

export const TAKES_DEAD_LETTERS = 'it receives the dead letters of a consumer group';

export interface Aim {
  /** Where a topic that stays spread is open. */
  readonly to: readonly string[];
  /** Where each fixed queue goes; undefined: it stays. */
  readonly targetOf: (queueId: number, owner: string) => string | undefined;
  /** `ifNeeded`: if a producer may rely on the order of its queues. `ifOrdered`: only if it has ordered messages. */
  readonly fixing: 'always' | 'ifNeeded' | 'ifOrdered';
}

/** The last span of each queue, by queue id. */
export function lastSpansOf({ spans }: TopicPlacement): readonly Span[] {
  return spans.filter(({ queueId }, at) => spans[at + 1]?.queueId !== queueId);
}

/** The broker group in which a spread topic becomes fixed. */
export function homeOf(facts: TopicFacts): string {
  const storedIn = (group: string): number => facts.held.get(group)?.storedCount ?? 0;
  const named = facts.open.find((group) => group === facts.placement.home);
  return (
    orderHomeOf(facts) ?? named ?? facts.open.toSorted((a, b) => storedIn(b) - storedIn(a))[0] ?? ''
  );
}

export function queueCountOf(facts: TopicFacts): number {
  return facts.placement.fixedCount || (facts.held.get(homeOf(facts))?.queueCount ?? 0);
}

/** Why a spread topic cannot become fixed; null if it can. */
export function obstacleOf(facts: TopicFacts): string | null {
  const queueCount = queueCountOf(facts);
  for (const [group, holding] of facts.held) {
    if (holding.hasLiteTopics)
      return `it has lite topics in ${group}, whose subscriptions cannot move`;
    if (holding.takesDeadLetters) return TAKES_DEAD_LETTERS;
    if (holding.hasPriorities) return `it has queues for priorities in ${group}`;
    if (holding.topicId !== '') return `it is fixed in ${group}, but not in the catalogue`;
    if (holding.queueCount !== queueCount) {
      return `it has ${holding.queueCount} queues in ${group} and ${queueCount} in ${homeOf(facts)}`;
    }
  }
  return null;
}

/** @returns nothing if the topic is there already @throws BrokerError forbidden */
export function planMove(facts: TopicFacts, aim: Aim): readonly Move[] {
  const { topic, placement, open } = facts;
  if (placement.fixedCount > 0) {
    const moves = queueMovesOf(
      topic,
      lastSpansOf(placement).map((s) => s.brokerGroup),
      aim,
      false,
    );
    const movedIds = new Set(moves.flatMap(({ queueIds }) => queueIds));
    const staying = lastSpansOf(placement).filter(({ queueId }) => !movedIds.has(queueId));
    const owners = new Set([
      ...moves.flatMap(({ to }) => to),
      ...staying.map(({ brokerGroup }) => brokerGroup),
    ]);
    if (facts.onceMs && moves.length > 0 && owners.size > 1)
      throw refusal(
        topic,
        'it has an idempotency window, so all its queues go to one broker group',
      );
    const addedCount = movedIds.size;
    if (addedCount === 0 || placement.spans.length + addedCount <= MOVES.spansPerTopicMax)
      return moves;
    throw refusal(topic, 'it has moved too often. Wait until its oldest messages have expired');
  }
  const to = aim.to.toSorted();
  if (!becomesFixed(facts, aim)) {
    return to.join() === open.join()
      ? []
      : [{ topic, from: open, to, queueIds: [], becomesFixed: false }];
  }
  const obstacle = obstacleOf(facts);
  if (obstacle !== null) throw refusal(topic, `it would have to become fixed, and ${obstacle}`);
  const home = homeOf(facts);
  const moves = queueMovesOf(topic, Array(queueCountOf(facts)).fill(home), aim, true);
  return moves.length > 0
    ? moves
    : [{ topic, from: open, to: [home], queueIds: [], becomesFixed: true }];
}

function becomesFixed(facts: TopicFacts, { to, fixing }: Aim): boolean {
  const orderHome = orderHomeOf(facts);
  if (fixing === 'always') return true;
  if (orderHome !== undefined) return to.join() !== orderHome;
  // A classic producer with a queue selector keeps its order only while one broker group has all queues.
  const used = [...facts.held].filter(([, { isUsed }]) => isUsed).map(([group]) => group);
  const isSole = used.length === 1 && used.join() === facts.open.join();
  // With several broker groups, a move changes the group of a key. That matters to a consumer that reads in order.
  const isOrderly = [...facts.held.values()].some(({ hasOrderlyReader }) => hasOrderlyReader);
  const isChanged = to.toSorted().join() !== facts.open.join();
  return fixing === 'ifNeeded' && (isSole || isOrderly) && isChanged && obstacleOf(facts) === null;
}

/** One move for each pair of broker groups. @param owners by queue id */
function queueMovesOf(
  topic: string,
  owners: readonly string[],
  aim: Aim,
  isNew: boolean,
): readonly Move[] {
  const moves = new Map<string, Move & { queueIds: number[] }>();
  for (const [queueId, from] of owners.entries()) {
    const to = aim.targetOf(queueId, from) ?? from;
    if (to === from) continue;
    const key = `${from} ${to}`;
    const move = moves.get(key) ?? {
      topic,
      from: [from],
      to: [to],
      queueIds: [],
      becomesFixed: isNew,
    };
    move.queueIds.push(queueId);
    moves.set(key, move);
  }
  return [...moves.values()];
}

/** The moves of one topic as the log records them. */
export function plannedOf(facts: TopicFacts, moves: readonly Move[], actor: string): PlannedMove {
  const last = lastSpansOf(facts.placement);
  const spread = moves.find(({ queueIds, becomesFixed }) => queueIds.length === 0 && !becomesFixed);
  const queues = moves.flatMap(({ queueIds, to: [to = ''] }) => {
    return queueIds.map((queueId) => ({ queueId, epoch: last[queueId]?.epoch ?? 0, to }));
  });
  const makesFixed = moves.some(({ becomesFixed }) => becomesFixed);
  return { topic: facts.topic, openIn: spread?.to ?? [], makesFixed, queues, actor };
}

/** Whether the recorded move does all that the wanted one asks for. */
export function covers(recorded: PlannedMove, wanted: PlannedMove): boolean {
  const targets = new Map(recorded.queues.map(({ queueId, to }) => [queueId, to]));
  return (
    (recorded.makesFixed || !wanted.makesFixed) &&
    recorded.openIn.join() === wanted.openIn.join() &&
    wanted.queues.every(({ queueId, to }) => targets.get(queueId) === to)
  );
}

export function refusal(topic: string, why: string): BrokerError {
  return new BrokerError('forbidden', `Topic "${topic}" cannot move: ${why}.`);
}
