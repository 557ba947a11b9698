/** Metrics of the quotas that this node has applied to a request. */
import type { Meter } from '../../broker/common/quota-meters.ts';
import type { MetricsText, Sample } from './metrics-text.ts';

/** @param seriesMax maximum series in a family; the most throttled come first */
export function writeQuotas(text: MetricsText, meters: readonly Meter[], seriesMax: number): void {
  if (meters.length === 0) return;
  const shown = meters.toSorted((a, b) => b.throttledCount - a.throttledCount).slice(0, seriesMax);
  const rates = shown.filter(({ measure }) => measure !== 'connections');
  const slots = shown.filter(({ measure }) => measure === 'connections');
  text.gauge(
    'mqraft_quota_limit',
    'Messages or bytes per second, or connections per node.',
    samplesOf(shown, ({ limit }) => limit),
  );
  text.counter(
    'mqraft_quota_used_total',
    'Messages or bytes counted against the quota.',
    samplesOf(rates, ({ usedTotal }) => usedTotal),
  );
  text.gauge(
    'mqraft_quota_connections',
    'Connections counted against the quota.',
    samplesOf(slots, ({ connections }) => connections.size),
  );
  text.counter(
    'mqraft_quota_throttled_total',
    'Requests that the quota refused or delayed.',
    samplesOf(shown, ({ throttledCount }) => throttledCount),
  );
}

function samplesOf(meters: readonly Meter[], read: (meter: Meter) => number): readonly Sample[] {
  return meters.map((meter) => {
    const { scope, name, measure } = meter;
    return { labels: { scope, name, measure }, value: read(meter) };
  });
}
