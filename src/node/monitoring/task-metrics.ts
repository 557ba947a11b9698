/** The metrics of long tasks. They are the only ones that a starting node has. */
import type { TaskReport } from '../../base/task-progress.ts';
import type { RepairState } from './health.ts';
import { MetricsText, type Sample } from './metrics-text.ts';

export function startingMetrics(tasks: readonly TaskReport[], repair: RepairState | null): string {
  const text = new MetricsText();
  writeTasks(text, tasks, true);
  if (repair === null) return text.toString();
  const { missingCount, missingBytes } = repair;
  text.gauge('mqraft_repair_active', '1 while the log is under repair.', 1);
  text.gauge('mqraft_repair_missing_entries', 'Log entries that are missing.', missingCount);
  if (missingBytes !== null) {
    text.gauge('mqraft_repair_missing_bytes', 'Size of the missing entries.', missingBytes);
  }
  text.gauge('mqraft_repair_bytes_per_second', 'Recent rate of the repair.', repairRateOf(tasks));
  return text.toString();
}

/** The rate of the running repair in bytes per second; 0 if none runs. */
export function repairRateOf(tasks: readonly TaskReport[]): number {
  return tasks.find(({ kind }) => kind === 'repair')?.perSecond ?? 0;
}

export function writeTasks(
  text: MetricsText,
  tasks: readonly TaskReport[],
  isStarting: boolean,
): void {
  const samples = (figureOf: (task: TaskReport) => number | null): readonly Sample[] =>
    tasks.flatMap((task) => {
      const value = figureOf(task);
      return value === null ? [] : [{ labels: { task: task.kind, unit: task.unit }, value }];
    });
  const done = samples((task) => task.done);
  const totals = samples(({ total }) => total);
  const seconds = samples(({ remainingMs }) => (remainingMs === null ? null : remainingMs / 1_000));
  text.gauge('mqraft_starting', '1 until all ports are open.', isStarting ? 1 : 0);
  text.gauge('mqraft_task_done', 'Work that a running task has done.', done);
  text.gauge('mqraft_task_size', 'Total work of a running task, if known.', totals);
  text.gauge('mqraft_task_remaining_seconds', 'Time left at the recent rate, if known.', seconds);
}
