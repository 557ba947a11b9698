/**
 * What a change of the idempotency window needs besides the setting: a single owner for the topic, and the time from
 * which keys are remembered.
 */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { ONCE_SINCE_SETTING } from '../../../../protocol/topic-settings.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { plannedMoveOf } from '../../../../store/state/features/placement/planned-moves.ts';
import type { TopicChangeRequest } from '../../../common/broker-api.ts';
import { isReservedKind, liteHomeOf } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { coveredFromMs, periodMsOf } from '../../messaging/once/period.ts';
import { isChosenForDeadLetters } from '../catalogue/overrides.ts';
import { fixedPlacement } from '../moves/create-fixed.ts';
import { lastSpansOf } from '../moves/plan-move.ts';
import { membersOf } from '../moves/survey.ts';

/** The caller places a new topic. @throws BrokerError */
export function periodCommands(
  context: GroupContext,
  change: TopicChangeRequest,
): readonly Command[] {
  const { state, time } = context;
  const { onceMs = 0, topic } = change;
  const beforeMs = periodMsOf(state, topic);
  if (onceMs <= beforeMs) return [];
  const value = String(Math.floor(coveredFromMs(state, topic, time.nowMs())));
  const since = { kind: 'settingPut', topic, key: ONCE_SINCE_SETTING, value } as const;
  return beforeMs > 0 ? [since] : [since, ...ownerCommands(context, change)];
}

/** With several broker groups, a conversion has to wait for consumers, which is the work of `topic move`. */
function ownerCommands(
  context: GroupContext,
  { queueCount, topic }: TopicChangeRequest,
): readonly Command[] {
  const { brokerGroups, groupId, state } = context;
  const [config, layout] = [state.topic(topic), state.layout(topic)];
  const isSpecial = isReservedKind(topic) || isChosenForDeadLetters(state, topic);
  if (isSpecial || config?.priorityQueues.length || state.topic(liteHomeOf(topic)) !== null)
    throw brokerError('onceNeedsFixed', { topic });
  if (config === null) return [];
  const owners = isFixed(layout)
    ? lastSpansOf(layout.placement).map(({ brokerGroup }) => brokerGroup)
    : [groupId, ...membersOf(context), ...brokerGroups().groups].filter(
        (name) => !state.listedGroup(name)?.heir,
      );
  if (new Set(owners).size > 1 || plannedMoveOf(state.tables, topic) !== null)
    throw brokerError('onceNeedsOwner', { topic, brokerGroup: owners[0] ?? groupId });
  if (isFixed(layout)) return [];
  const fixed = fixedPlacement(context, topic, queueCount ?? config.queueCount, [groupId]);
  return [{ ...fixed, orderedCount: state.orderedQueueCount(topic) ?? 0 }];
}

/**
 * Waits until the topic's owner has the new idempotency window, so that it applies to every later send.
 * @throws BrokerError
 */
export async function untilOwnerKnows(
  { catalogue, state }: GroupContext,
  topic: string,
): Promise<void> {
  const owner = state.layout(topic)?.queues[0]?.spans.at(-1)?.brokerGroup;
  if (owner !== undefined && catalogue.isHere) await catalogue.reached(owner);
}
