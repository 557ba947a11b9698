/** Outcomes of held messages are known for a while to whoever repeats a request; then they are forgotten. */
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { HOLD_KIND } from '../../../store/state/tables/holds/hold-table.ts';
import { HOLDS } from '../../common/limits.ts';
import { isExpected } from '../leader/background.ts';
import type { LeaderTime } from '../leader/leader-time.ts';
import type { Proposer } from '../leader/proposer.ts';

export interface HoldForgetterOptions {
  readonly state: DerivedState;
  readonly time: LeaderTime;
  readonly proposer: Proposer;
}

export async function forgetEnded(options: HoldForgetterOptions): Promise<'done' | 'failed'> {
  const { state, time, proposer } = options;
  const atMs = time.nowMs();
  try {
    for (const topic of state.holds.topicsDue(HOLD_KIND.ended, atMs)) {
      const ended = state.holds.due(topic, HOLD_KIND.ended, atMs, HOLDS.batchCountMax);
      const holds = ended.map(({ holdId }) => ({ holdId }));
      const command = { kind: 'holdEnd', topic, holds, outcome: '', knownUntilMs: 0 } as const;
      await proposer.proposeCommand(proposer.requireTerm(), command);
    }
    return 'done';
  } catch (error) {
    if (!isExpected(error)) throw error;
    return 'failed';
  }
}
