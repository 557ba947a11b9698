/** Plans and progress of moves, rebalances and retirements, as text and as JSON. */
import { createHash } from 'node:crypto';
import type { Move, MovePlan, MoveProgress, Wait, Wish } from '../../protocol/requests/moves.ts';
import { jsonLine } from '../output/json.ts';
import {
  cell,
  leftColumns,
  type Paint,
  plural,
  printable,
  rightColumns,
  tableLines,
} from '../output/text.ts';

const HASH_LENGTH = 8;

/** The command without its flags. */
export function actionOf({ action, topic, brokerGroup }: Wish): string {
  return {
    move: `topic move ${topic}`,
    rebalance: 'cluster rebalance',
    retire: `cluster retire ${brokerGroup}`,
  }[action];
}

/** Covers the action and the moves, but no observation. A retirement chooses its targets as it goes. */
export function hashOf(wish: Wish, { moves }: MovePlan): string {
  const steps = wish.action === 'retire' ? [...new Set(moves.map(({ topic }) => topic))] : moves;
  return createHash('sha256')
    .update(JSON.stringify([actionOf(wish), steps]))
    .digest('hex')
    .slice(0, HASH_LENGTH);
}

/** `0-7,12`, of ascending ids. */
export function rangesText(queueIds: readonly number[]): string {
  const ranges: [first: number, last: number][] = [];
  for (const id of queueIds) {
    const range = ranges.at(-1);
    if (range?.[1] === id - 1) range[1] = id;
    else ranges.push([id, id]);
  }
  return ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join();
}

export function movePlanText(wish: Wish, plan: MovePlan, paint: Paint): string {
  const { moves, unlistedCount, waits, loads } = plan;
  const moveRows = moves.map((move) =>
    [move.topic, move.from.join(), move.to.join(), queuesText(move)].map((text) => cell(text)),
  );
  const loadRows = loads.map((load) =>
    [
      load.brokerGroup,
      load.perMinute,
      load.perMinuteAfter,
      load.queueCount,
      load.queueCountAfter,
    ].map((value) => cell(value)),
  );
  const loadColumns = [
    ...leftColumns('BROKER GROUP'),
    ...rightColumns('MESSAGES/MIN', 'AFTER', 'QUEUES', 'AFTER'),
  ];
  const fixed = new Set(moves.flatMap(({ topic, becomesFixed }) => (becomesFixed ? [topic] : [])));
  return [
    `${paint(`PLAN ${hashOf(wish, plan)}`, 'bold')}  ${actionOf(wish)}`,
    ...(moves.length === 0
      ? ['  no topic has to move']
      : tableLines(leftColumns('TOPIC', 'FROM', 'TO', 'QUEUES'), moveRows, paint)),
    ...(unlistedCount === 0 ? [] : [`  and ${plural(unlistedCount, 'more topic')}`]),
    ...[...fixed].map(
      (topic) => `  ${topic} becomes fixed permanently: no more queues, priorities or lite topics`,
    ),
    ...(plan.warnings ?? []).map((warning) => `  warning: ${printable(warning)}`),
    ...(loads.length === 0 ? [] : ['', ...tableLines(loadColumns, loadRows, paint)]),
    ...waits.map(waitText),
    '',
  ].join('\n');
}

function queuesText({ queueIds, becomesFixed }: Move): string {
  if (queueIds.length > 0) return rangesText(queueIds);
  return becomesFixed ? 'none' : 'new messages';
}

export function waitText({ what, remedy }: Wait): string {
  return `waits for ${printable(what)}${remedy === '' ? '' : `\n  to do: ${printable(remedy)}`}`;
}

export function movePlanJson(wish: Wish, plan: MovePlan): string {
  const { moves, unlistedCount, waits, state } = plan;
  const loads = plan.loads.map((load) => ({
    ...load,
    perMinute: String(load.perMinute),
    perMinuteAfter: String(load.perMinuteAfter),
  }));
  return jsonLine({
    kind: 'movePlan',
    action: actionOf(wish),
    hash: hashOf(wish, plan),
    state,
    moves,
    unlistedCount,
    waits,
    loads,
    warnings: plan.warnings ?? [],
  });
}

export type MoveState = 'done' | 'alreadySo' | 'pending' | 'cancelled';

export function moveJson(
  wish: Wish,
  state: MoveState,
  progress: Partial<MoveProgress> = {},
): string {
  const { topicCount = 0, waits = [], heir = '' } = progress;
  return jsonLine({
    kind: 'move',
    action: actionOf(wish),
    state,
    movingTopicCount: topicCount,
    waits,
    heir: heir || null,
  });
}

export function progressText(wish: Wish, { topicCount, waits }: MoveProgress): string {
  if (topicCount > 0) return `${plural(topicCount, 'topic')} still moving`;
  return waits[0] === undefined
    ? `checking what remains in ${wish.brokerGroup}`
    : `waiting for ${printable(waits[0].what)}`;
}

export function doneText({ action, topic, to, brokerGroup }: Wish, successor: string): string {
  if (action === 'move') return `${topic} is at ${to.join(', ')}`;
  if (action === 'rebalance') return 'no move would improve the balance';
  return `${brokerGroup} has retired${successor === '' ? '' : `; ${successor} answers to its name`}`;
}

export function cancelWarningText(converting: readonly string[]): string {
  const topics = printable(converting.join(', '));
  return `warning: cancelling stops ${topics} from becoming fixed. If producers select queues, messages sent since the move began can then be delivered before earlier ones with the same key. No message is lost.`;
}

export function afterRetirementText(brokerGroup: string): string {
  return `Before you stop the nodes of ${brokerGroup}:
  - wait a minute, so that clients have refreshed their routes;
  - restart Node.js producers, which keep their first route;
  - give another address to clients whose endpoint is a node of ${brokerGroup}.
Then stop the nodes. Their directories are no longer needed.`;
}
