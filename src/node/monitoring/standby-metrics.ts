/** Metrics of the standbys. Only the leader knows their lag. */
import type { StandbyMember, StandbyReport } from '../../protocol/requests/standby.ts';
import type { MetricsText } from './metrics-text.ts';

export function writeStandbys(
  text: MetricsText,
  isStandby: boolean,
  report: StandbyReport | null,
): void {
  text.gauge('mqraft_standby', 'Whether this node is a standby.', isStandby ? 1 : 0);
  if (report === null) return;
  const each = (valueOfOne: (member: StandbyMember) => number) =>
    report.members.map((member) => ({
      labels: { peer: member.nodeId, region: member.region },
      value: valueOfOne(member),
    }));
  text.gauge(
    'mqraft_standby_connected',
    'At the leader: whether a standby answers.',
    each(({ isConnected }) => (isConnected ? 1 : 0)),
  );
  text.gauge(
    'mqraft_standby_lag_messages',
    'At the leader: committed messages that a standby is not known to have.',
    each(({ lagMessages }) => lagMessages),
  );
  text.gauge(
    'mqraft_standby_lag_seconds',
    'At the leader: age of the oldest message that a standby lacks.',
    each(({ lagMs }) => lagMs / 1_000),
  );
  if (report.lagMaxMessages === undefined) return;
  text.gauge(
    'mqraft_standby_lag_max_messages',
    'At the leader: sends are refused while the best standby lacks this many.',
    report.lagMaxMessages,
  );
}
