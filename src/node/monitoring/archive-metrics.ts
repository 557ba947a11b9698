/** Metrics of the archive. Only the leader of a cluster that has one writes them. */
import type { ArchiveLag } from '../../protocol/requests/archive.ts';
import type { MetricsText } from './metrics-text.ts';

export function writeArchive(text: MetricsText, lag: ArchiveLag | null): void {
  if (lag === null) return;
  text.gauge(
    'mqraft_archive_lag_seconds',
    'At the leader: the age of the oldest message that the archive lacks.',
    lag.lagMs / 1000,
  );
  text.gauge(
    'mqraft_archive_silence_seconds',
    'At the leader: the time since an archiver reported.',
    lag.silentMs / 1000,
  );
}
