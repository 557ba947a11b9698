/** Outcomes of held messages are known for a while to whoever repeats a request; then they are forgotten. */

import { HOLD_KIND } from '../../../store/state/tables/holds/hold-table.ts';
import { HOLDS } from '../../common/limits.ts';
import type { GroupContext } from '../context.ts';
import { isExpected } from '../leader/background.ts';

export async function forgetEnded(context: GroupContext): Promise<'done' | 'failed'> {
  const { state, time, proposer } = context;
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
