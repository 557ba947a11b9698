/** The requests of `mq-raft site reconcile`. */

import { incarnationOf } from '../../../../raft/incarnation.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { recordReconciled } from '../../topology/moves/unreconciled.ts';
import { historyOfLost, inOwnLog } from './lost-group-log.ts';
import { lostRecordsOf } from './lost-records.ts';
import { hasCopy } from './present-copy.ts';
import { type ResendServices, resendLost } from './resend.ts';
import { settleStranded, strandedHistory } from './stranded-logs.ts';
import { termRunsOf } from './term-history.ts';

export function reconcileHandlers(
  context: GroupContext,
  services: ResendServices,
): Handlers<'termHistory' | 'lostResend' | 'lostCopies' | 'lostReconciled'> {
  return {
    termHistory: read(async ({ lostGroup }) => {
      if (lostGroup !== undefined) return historyOfLost(context, lostGroup);
      const { clusterId, groupId } = context.replica.status();
      const runs = incarnationOf(context.state.appliedTerm) === 0 ? [] : await termRunsOf(context);
      return { kind: 'termHistory', clusterId, groupId, runs, ...(await strandedHistory(context)) };
    }),
    lostResend: read(async (request) => ({
      kind: 'lostResent',
      outcomes: await resendLost(context, services, inOwnLog(context, request)),
    })),
    lostReconciled: read(async ({ incarnations, isAll, nodeIds = [], forkOffset }) => {
      await settleStranded(context, nodeIds, forkOffset);
      await recordReconciled(context, isAll ? undefined : incarnations);
      return { kind: 'lostReconciled' };
    }),
    lostCopies: read(async ({ messages }) => {
      const places: number[] = [];
      for (const [at, lost] of lostRecordsOf(messages).entries()) {
        if (await hasCopy(context, lost, 0)) places.push(at);
      }
      return { kind: 'lostCopies', places };
    }),
  };
}
