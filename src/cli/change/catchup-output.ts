/** Catch-up progress of a new member. */
import { remainingText } from '../../base/task-progress.ts';
import type { CatchupReport } from '../../protocol/admin/admin-report.ts';
import { jsonLine } from '../output/json.ts';
import { sizeText } from '../output/log-words.ts';

const STATE_WORDS: Readonly<Record<CatchupReport['state'], string>> = {
  joining: 'it has not connected yet',
  copying: 'copying',
  caughtUp: 'caught up',
  silent: 'it connected earlier, but does not answer now',
  voting: 'it is already a voter',
};

/** `n4: copying, 812 MiB of 1.20 GiB left, 98.2 MiB/s, 8 s left`. */
export function catchupText(report: CatchupReport): string {
  const { nodeId, state, lagBytes, logBytes, bytesPerSecond, remainingMs } = report;
  const parts = [STATE_WORDS[state]];
  if (state === 'copying' || lagBytes > 0) {
    parts.push(`${sizeText(lagBytes)} of ${sizeText(logBytes)} to go`);
  }
  if (state === 'copying' && bytesPerSecond !== null) {
    parts.push(`${sizeText(Math.round(bytesPerSecond))}/s`);
  }
  if (remainingMs !== null && state === 'copying') parts.push(`${remainingText(remainingMs)} left`);
  return `${nodeId}: ${parts.join(', ')}`;
}

export function catchupJsonLine(report: CatchupReport): string {
  return jsonLine({ kind: 'catchup', ...catchupJson(report) });
}

export function catchupJson(report: CatchupReport): object {
  const { nodeId, state, lagBytes, logBytes, bytesPerSecond, remainingMs } = report;
  return {
    nodeId,
    state,
    lagBytes: String(lagBytes),
    logBytes: String(logBytes),
    bytesPerSecond,
    remainingMs,
  };
}
