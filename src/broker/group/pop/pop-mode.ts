/** How members of a group consume a topic that leave it to the broker (tables/consumers/pop-modes.ts). */
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { popModes } from '../../../store/state/tables/consumers/pop-modes.ts';
import type { PopModeRequest } from '../../common/broker-api.ts';
import { checkGroupName } from '../../common/names.ts';
import type { LeaderTime } from '../leader/leader-time.ts';
import type { Proposer } from '../leader/proposer.ts';
import { topicNotFound } from '../metadata/metadata.ts';

export interface PopModeOptions {
  readonly state: DerivedState;
  readonly proposer: Proposer;
  readonly time: LeaderTime;
}

/** @returns whether they receive message by message from now on */
export async function popMode(
  { group, topic, wanted }: PopModeRequest,
  { proposer, state, time }: PopModeOptions,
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
