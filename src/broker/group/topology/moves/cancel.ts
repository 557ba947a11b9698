/** Takes back a move, a rebalance or a retirement, as far as that is possible: a sealed queue still goes to its target. */
import type { MoveCancelRequest, Wish } from '../../../../protocol/requests/moves.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import {
  formerlyOpen,
  movingTopics,
  plannedMoveOf,
} from '../../../../store/state/features/placement/planned-moves.ts';
import { checkTopicName } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { type MoveLog, settling } from './move-log.ts';
import { pagesOf } from './survey.ts';

/** The topics that are moving because of this request. The moves of a retirement have no actor. */
export function topicsOf({ state }: GroupContext, { action, topic }: Wish): readonly string[] {
  if (action === 'move') {
    checkTopicName(topic);
    return plannedMoveOf(state.tables, topic) === null ? [] : [topic];
  }
  const moving = movingTopics(state.tables);
  if (action === 'rebalance') return moving;
  return moving.filter((each) => plannedMoveOf(state.tables, each)?.actor === '');
}

/**
 * A conversion cannot be cancelled once a broker group is closed: its keys continue in the home, and only the
 * conversion keeps their readers in order.
 */
export function isConverting({ state }: GroupContext, topic: string): boolean {
  const placement = state.layout(topic)?.placement;
  if (placement === undefined || placement.fixedCount > 0) return false;
  return placement.closed.length > 0 && plannedMoveOf(state.tables, topic)?.makesFixed === true;
}

/** Call within `exclusively`. @returns whether a topic was moving */
export async function cancelMoves(
  context: GroupContext,
  log: MoveLog,
  request: MoveCancelRequest,
): Promise<boolean> {
  const { locks, state } = context;
  const moving = new Set(topicsOf(context, request));
  const staying = request.action === 'retire' ? request.brokerGroup : null;
  const emptied = [...state.rows(formerlyOpen).rows()].flatMap(({ topicNumber, brokerGroup }) => {
    return brokerGroup === staying
      ? (state.tables.topics.byNumber(topicNumber)?.config.topic ?? [])
      : [];
  });
  const commandsOf = (topic: string): readonly Command[] => {
    if (plannedMoveOf(state.tables, topic) === null) return reopening(context, topic, staying);
    return moving.has(topic) ? [settling(topic), ...reopening(context, topic, staying)] : [];
  };
  // A move that has ended meanwhile is not undone, unless it was part of the retirement.
  for (const page of pagesOf([...new Set([...moving, ...emptied])])) {
    await Promise.all(
      page.map((topic) => locks.withLock(topic, () => log.write(commandsOf(topic)))),
    );
  }
  return moving.size > 0;
}

/** @param staying a broker group that counts as not leaving */
function reopening(
  { groupId: here, state }: GroupContext,
  topic: string,
  staying: string | null,
): readonly Command[] {
  const placement = state.layout(topic)?.placement;
  if (placement === undefined || placement.fixedCount > 0) return [];
  const topicNumber = state.topicNumber(topic);
  const staysClosed = (brokerGroup: string): boolean =>
    state.rows(formerlyOpen).get({ topicNumber, brokerGroup }) === null ||
    (brokerGroup !== staying && state.rows(brokerGroups).get({ brokerGroup })?.isLeaving === true);
  const closed = placement.closed.filter(staysClosed);
  if (closed.length === placement.closed.length && placement.home === '') return [];
  const stopped = placement.stopped.filter(({ brokerGroup }) => closed.includes(brokerGroup));
  return [{ kind: 'placementPut', ...placement, closed, stopped, home: '', here }];
}
