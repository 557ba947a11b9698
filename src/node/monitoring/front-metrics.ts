/** Metrics of a node's front processes. */
import type { MetricsText } from './metrics-text.ts';

interface ServingFront {
  readonly number: number;
  readonly connectionCount: number;
  readonly cpuSeconds: number;
  readonly residentBytes: number;
}

export interface FrontMetrics {
  readonly wantedCount: number;
  readonly endedCount: number;
  readonly serving: readonly ServingFront[];
}

export function writeFronts(text: MetricsText, fronts: FrontMetrics): void {
  const { wantedCount, endedCount, serving } = fronts;
  const each = (name: keyof ServingFront) =>
    serving.map((front) => ({ labels: { front: String(front.number) }, value: front[name] }));
  text.gauge('mqraft_fronts', 'Front processes that serve, and those that are starting.', [
    { labels: { state: 'serving' }, value: serving.length },
    { labels: { state: 'starting' }, value: wantedCount - serving.length },
  ]);
  text.counter('mqraft_front_restarts_total', 'Front processes that ended unasked.', endedCount);
  text.gauge('mqraft_front_connections', 'Open connections of a front.', each('connectionCount'));
  text.counter('mqraft_front_cpu_seconds_total', 'CPU time of a front.', each('cpuSeconds'));
  text.gauge('mqraft_front_resident_bytes', 'Resident memory of a front.', each('residentBytes'));
}
