/**
 * Recall: withdraws a delayed message. The log orders the recall against the delivery, so an OK holds even if the
 * leader dies at that moment. The outcome is kept for a while, and a repeated recall gets the same answer.
 */

import { assert } from '../../../../base/assert.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { RECALLED } from '../../../../store/state/features/holds/commands.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { HOLDS } from '../../../common/limits/produce.ts';
import type { GroupContext } from '../../core/context.ts';
import { freshAnswer } from '../../core/leader/fresh-answer.ts';
import { decided, type Handlers, read } from '../../core/leader/handlers.ts';
import { holdKey } from '../../core/leader/message-locks.ts';
import { decodeHoldHandle, type HoldName, mayBeNamedBy } from '../../core/messages/hold-handle.ts';
import { listDelayed } from './list-delayed.ts';

/** @returns the id of the recalled message */
export async function recallMessage(
  context: GroupContext,
  request: {
    readonly topic: string;
    readonly handle: string;
    readonly isDryRun?: boolean | undefined;
  },
): Promise<string> {
  const name = decodeHoldHandle(context.state, request.topic, request.handle);
  if (name === null) throw foreignHandle(request.topic);
  await recallHold(context, name, request.isDryRun === true);
  return name.messageId;
}

/** @throws BrokerError when it is too late */
export async function recallHold(
  context: GroupContext,
  name: HoldName,
  isDryRun: boolean,
): Promise<void> {
  const recalled = () =>
    context.locks.withLock(holdKey(name), () => recall(context, name, isDryRun));
  await freshAnswer(context.replica, recalled, ({ isNew }) => !isNew);
}

async function recall(
  { replica, proposer, time, counters }: GroupContext,
  name: HoldName,
  isDryRun: boolean,
): Promise<{ readonly isNew: boolean }> {
  const { topic, holdId, messageId } = name;
  const held = replica.state.holds.get(topic, holdId);
  if (held?.holdKind === HOLD_KIND.delivery || held?.outcome === RECALLED) {
    const term = proposer.requireTerm();
    if (!(await mayBeNamedBy(name, replica.log, held.physicalOffset))) throw foreignHandle(topic);
    if (isDryRun || held.outcome === RECALLED) return { isNew: false };
    const result = await proposer.proposeCommand(term, {
      kind: 'holdEnd',
      topic,
      holds: [{ holdId }],
      outcome: RECALLED,
      knownUntilMs: time.nowMs() + HOLDS.outcomeKnownMs,
      atMs: time.nowMs(),
    });
    assert(result.kind === 'holdsEnded', 'the end of a hold has its own result');
    if (result.before[0] === null) {
      counters.recalled++;
      return { isNew: true };
    }
  }
  throw brokerError('recallTooLate', { messageId });
}

function foreignHandle(topic: string): Error {
  return brokerError('recallHandleForeign', { topic });
}

export function holdHandlers(context: GroupContext): Handlers<'recall' | 'delayedList'> {
  return {
    delayedList: read((request, call) => listDelayed(context, request, call)),
    recall: decided(async (request) => ({
      kind: 'recalled',
      messageId: await recallMessage(context, request),
    })),
  };
}
