/** Metrics for what a broker group has declared about its sites. */
import { covers, survivalOf } from '../../protocol/admin/survival.ts';
import type { ReplicaStatus } from '../../replica/replica.ts';
import { stallOf } from '../../replica/two-site-stall.ts';
import type { MetricsText } from './metrics-text.ts';

export function writeSites(text: MetricsText, status: ReplicaStatus): void {
  const { membership } = status.membership;
  const { lifted, survives = null } = membership.policy ?? {};
  text.gauge(
    'mqraft_site_second_missing',
    'Whether this leader refuses writes because only one of two required sites answers.',
    stallOf(status) === null ? 0 : 1,
  );
  text.gauge(
    'mqraft_site_rule_lifted',
    'Whether the rule of two sites is lifted.',
    lifted === undefined ? 0 : 1,
  );
  text.gauge(
    'mqraft_site_survival_unmet',
    'Whether the placement of the voters cannot survive the failures that the broker group is declared to survive.',
    covers(survivalOf(membership).survives, survives) ? 0 : 1,
  );
}
