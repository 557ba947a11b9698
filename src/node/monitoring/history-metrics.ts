/** Metrics for the steps that remain after a restore. */
import type { Pause } from '../../protocol/admin/pause.ts';
import type { NameConflict } from '../../protocol/requests/status.ts';
import type { MetricsText } from './metrics-text.ts';

export function writeHistory(
  text: MetricsText,
  paused: readonly Pause[],
  conflict: NameConflict | undefined,
  strandedCount: number,
): void {
  text.gauge(
    'mqraft_stranded_members',
    'Members with committed entries that their broker group lacks, until mq-raft site reconcile has stored them again.',
    strandedCount,
  );
  text.gauge(
    'mqraft_namesrv_refusing',
    'Name servers that refuse this broker group, because another history has its name.',
    conflict?.refusedByCount ?? 0,
  );
  text.gauge(
    'mqraft_namesrv_contested',
    'Name servers that serve this broker group, and refuse another history under its name.',
    conflict?.rivalledAtCount ?? 0,
  );
  text.gauge(
    'mqraft_deletion_paused',
    'Whether retention waits for mq-raft resume.',
    paused.includes('deletion') ? 1 : 0,
  );
  text.gauge(
    'mqraft_timers_paused',
    'Whether delayed messages and transaction checks wait for mq-raft resume.',
    paused.includes('timers') ? 1 : 0,
  );
}
