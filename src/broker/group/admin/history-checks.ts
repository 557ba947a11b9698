/** Checks for the steps that remain after a restore. Reported only while one remains. */
import type { Check } from '../../../protocol/admin/admin-plan.ts';
import type { NodeHealth } from '../../../protocol/admin/admin-report.ts';
import { type Pause, pausedText } from '../../../protocol/admin/pause.ts';
import { checkOf } from './check-builder.ts';

export function historyChecks(paused: readonly Pause[], healths: readonly NodeHealth[]): Check[] {
  const checks: Check[] = [];
  const conflicts = healths.flatMap(({ nameConflict }) => nameConflict ?? []);
  const conflict = conflicts.find(({ refusedByCount }) => refusedByCount > 0) ?? conflicts[0];
  if (conflict !== undefined) {
    checks.push(
      checkOf('oneHistory', conflict.refusedByCount > 0 ? 'failed' : 'warning', {
        observed: conflict.sentence,
        limit: 'one cluster id for each broker name',
        remedy:
          'stop the group that does not count, or give it name servers of its own; choose with serve-only on the name servers (docs/operations/backup.md)',
      }),
    );
  }
  if (paused.length > 0) {
    checks.push(
      checkOf('resumed', 'warning', {
        observed: `paused since the restore: ${pausedText(paused)}`,
        limit: 'a group in service is not paused',
        remedy: 'check the retention settings, then `mq-raft resume`',
      }),
    );
  }
  return checks;
}
