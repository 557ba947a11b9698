/** The machine-readable form of an account. Its counts are JSON numbers. */

import {
  dateOf,
  groupPeriodOf,
  movementsOf,
  type Period,
  topicPeriodOf,
} from '../../client/account-figures.ts';
import type { ClusterAccount } from '../../client/cluster-account.ts';
import type { GroupAccount, GroupCounts, TopicCounts } from '../../protocol/requests/account.ts';
import { jsonLine } from '../output/json.ts';

/** @param missing the broker groups that did not answer */
export function accountJson(account: ClusterAccount, missing: readonly string[]): string {
  const { balanced, counts, day, groups, notes, opening, positions, retired, topic } = account;
  return jsonLine({
    kind: 'account',
    topic,
    day: dateOf(day),
    timeZone: account.timeZone,
    balanced,
    ...counts,
    ...(opening !== null && dayJson(opening, topicPeriodOf(account))),
    notes,
    groups: groups.map(groupJson),
    brokerGroups: positions.map(({ atMs, brokerGroup, logIndex }) => {
      return { brokerGroup, logIndex: String(logIndex), readAt: new Date(atMs).toISOString() };
    }),
    missingBrokerGroups: missing,
    retiredBrokerGroups: retired,
    lostBrokerGroups: account.lost,
  });
}

function groupJson(account: GroupAccount): object {
  const { balanced, counts, group, notes, opening } = account;
  const ofDay = opening !== null && dayJson(opening, groupPeriodOf(account));
  return { group, ...counts, balanced, ...ofDay, notes };
}

function dayJson(opening: object, period: Period<GroupCounts> | Period<TopicCounts>): object {
  const { closingBalance, openingBalance } = period;
  return { openingBalance, movements: movementsOf(period), closingBalance, opening };
}
