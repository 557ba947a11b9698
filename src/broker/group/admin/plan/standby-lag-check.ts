/** Tells `check` what the loss of the voters' region would cost now. */

import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import { joined, worded } from '../../../../protocol/failures/reasons.ts';
import {
  isRefusingSends,
  type StandbyReport,
  standbyLagPhrase,
} from '../../../../protocol/requests/standby.ts';
import { STANDBY_LAG_MS_MAX } from '../limits.ts';
import { checkOf } from './check-builder.ts';

/**
 * Fails if no standby keeps up, or sends are refused. Warns if one does not keep up, or all are new.
 * @param awaited members whose process has not joined yet
 */
export function standbyLagCheck(
  report: StandbyReport,
  awaited: readonly string[],
  healths: readonly NodeHealth[],
): Check {
  const { members, lagMaxMessages } = report;
  const behind = members.filter((each) => !each.isConnected || each.lagMs > STANDBY_LAG_MS_MAX);
  const isRefusing = isRefusingSends(report);
  // A standby makes its first copy while it lacks entries from before its first start.
  const areNew = members.every(
    ({ nodeId, isConnected, lagMs }) =>
      awaited.includes(nodeId) ||
      (isConnected &&
        healths.some(
          (each) => each.nodeId === nodeId && each.bootCount <= 1 && each.uptimeMs < lagMs,
        )),
  );
  const isFailed = isRefusing || (behind.length === members.length && !areNew);
  const lags = joined('clauses', members.map(standbyLagPhrase));
  const limit = worded('standbysKeepUp', { seconds: STANDBY_LAG_MS_MAX / 1000 });
  return checkOf('standbyLag', isFailed ? 'failed' : behind.length > 0 ? 'warning' : 'ok', {
    subject: behind[0]?.nodeId ?? null,
    observed: isRefusing ? worded('sendsRefused', { lags }) : lags,
    limit:
      lagMaxMessages === undefined
        ? limit
        : worded('andBestWithin', { limit, count: lagMaxMessages }),
    remedy: worded('lookAtStandby'),
  });
}
