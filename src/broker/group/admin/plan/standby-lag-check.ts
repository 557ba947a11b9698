/** For `check`: what the loss of the voters' region would cost now. */
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import {
  isRefusingSends,
  type StandbyReport,
  standbyLagText,
} from '../../../../protocol/requests/standby.ts';
import { STANDBY_LAG_MS_MAX } from '../limits.ts';
import { checkOf } from './check-builder.ts';

/** Fails if no standby keeps up, or sends are refused; warns if one does not keep up. */
export function standbyLagCheck(report: StandbyReport): Check {
  const { members, lagMaxMessages } = report;
  const behind = members.filter((each) => !each.isConnected || each.lagMs > STANDBY_LAG_MS_MAX);
  const isRefusing = isRefusingSends(report);
  const isFailed = isRefusing || behind.length === members.length;
  const bound =
    lagMaxMessages === undefined ? '' : `, the best by fewer than ${lagMaxMessages} messages`;
  return checkOf('standbyLag', isFailed ? 'failed' : behind.length > 0 ? 'warning' : 'ok', {
    subject: behind[0]?.nodeId ?? null,
    observed: members.map(standbyLagText).join('; ') + (isRefusing ? ': sends are refused' : ''),
    limit: `every standby answers, and is at most ${STANDBY_LAG_MS_MAX / 1000} s behind${bound}`,
    remedy:
      'look at the standby and the link to it; the log that it lacks is kept, and may fill the disk (docs/operations/standby.md)',
  });
}
