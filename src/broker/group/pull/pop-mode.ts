/** Whether members that let the broker choose consume a topic by pop or by pull (tables/consumers/pop-modes.ts). */
import { popModes } from '../../../store/state/features/consumers/pop-modes.ts';
import type { PopModeRequest } from '../../common/broker-api.ts';
import { checkGroupName } from '../../common/names.ts';
import type { GroupContext } from '../context.ts';
import { topicNotFound } from '../metadata/metadata.ts';

/** @returns whether they use pop from now on */
export async function popMode(
  { group, topic, wanted }: PopModeRequest,
  { proposer, state, time }: GroupContext,
): Promise<boolean> {
  checkGroupName(group);
  if (state.topic(topic) === null) throw topicNotFound(topic);
  const topicNumber = state.topicNumber(topic);
  const isPop = state.rows(popModes).get({ topicNumber, group }) !== null;
  if (wanted === null || wanted === isPop) return isPop;
  const command = { kind: 'popModePut', group, topic, isPop: wanted, atMs: time.nowMs() } as const;
  await proposer.proposeCommand(proposer.requireTerm(), command);
  return wanted;
}
