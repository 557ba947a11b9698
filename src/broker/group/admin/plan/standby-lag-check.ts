/** Tells `check` what the loss of the voters' region would cost now. */

import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { joined, worded } from '../../../../protocol/failures/reasons.ts';
import {
  isRefusingSends,
  type StandbyReport,
  standbyLagPhrase,
} from '../../../../protocol/requests/standby.ts';
import { STANDBY_LAG_MS_MAX } from '../limits.ts';
import { checkOf } from './check-builder.ts';

/** Fails if no standby keeps up, or sends are refused; warns if one does not keep up. */
export function standbyLagCheck(report: StandbyReport): Check {
  const { members, lagMaxMessages } = report;
  const behind = members.filter((each) => !each.isConnected || each.lagMs > STANDBY_LAG_MS_MAX);
  const isRefusing = isRefusingSends(report);
  const isFailed = isRefusing || behind.length === members.length;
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
