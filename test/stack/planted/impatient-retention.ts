/** Retention that gives up what waits, when that lies where the log is to lose its beginning. */
import type { Replica } from '../../../src/replica/replica.ts';
import { encodeCommandRecord } from '../../../src/store/state/features/commands.ts';
import { recordsOf } from '../../../src/store/state/features/records.ts';
import { withOverrides } from './with-overrides.ts';

const COUNT_MAX = 1_000;

export function givesUpWhatWaits(replica: Replica): Replica {
  const { state } = replica;
  const { holds } = state;
  // Nothing is in the way, and nothing is written again.
  const blind = withOverrides(holds, { before: () => [], firstOffset: () => null });
  return withOverrides(replica, {
    state: withOverrides(state, { holds: blind }),
    propose: async (proposal, onQueued) => {
      const [record] = recordsOf(proposal.records);
      if (record?.kind === 'command' && record.command.kind === 'advanceLogStart') {
        for (const { topic, holdId } of holds.before(record.command.physicalOffset, COUNT_MAX)) {
          const end = { kind: 'holdEnd', topic, holds: [{ holdId }], outcome: '' } as const;
          const records = encodeCommandRecord({ ...end, knownUntilMs: 0 });
          await replica.propose({ records, messageRecordAt: [] });
        }
      }
      return replica.propose(proposal, onQueued);
    },
  });
}
