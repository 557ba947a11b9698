/**
 * Follows the long tasks of a node and adds their rate and time left. It samples a source, so a task needs no begin or
 * end call: it runs while the source lists it as unfinished. A short task is never logged.
 */
import { type TaskProgress, type TaskReport, taskText } from '../../base/task-progress.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import {
  TASK_LOG_GAP_MS_MAX,
  TASK_LOG_GAP_MS_MIN,
  TASK_RATE_SAMPLE_COUNT,
  TASK_SAMPLE_MS,
} from './limits.ts';

const MS_PER_SECOND = 1_000;

interface TaskLogger {
  info(fields: object, message: string): void;
}

interface Sample {
  readonly atMs: number;
  readonly progress: TaskProgress;
}

interface Task {
  readonly startedAtMs: number;
  /** The most recent samples, oldest first; never empty. */
  readonly samples: Sample[];
  latest: TaskProgress;
  /** null: not logged yet. */
  loggedAtMs: number | null;
}

export class TaskTracker {
  readonly #clock: Clock;
  readonly #logger: TaskLogger;
  readonly #tasks = new Map<string, Task>();
  #source: () => readonly TaskProgress[] = () => [];
  #timer: Timer;

  constructor(clock: Clock, logger: TaskLogger) {
    this.#clock = clock;
    this.#logger = logger;
    this.#timer = clock.setTimer(TASK_SAMPLE_MS, () => this.#sample());
  }

  /** Replaces the source, which lists at most one task of each kind. */
  follow(source: () => readonly TaskProgress[]): void {
    this.#source = source;
    this.#refresh();
  }

  /** Reports the current step of a start. Steps run one after another, so each replaces the last. null: none runs. */
  readonly note = (progress: TaskProgress | null): void => {
    this.follow(() => (progress === null ? [] : [progress]));
  };

  readonly reports = (): readonly TaskReport[] => {
    const nowMs = this.#refresh();
    return [...this.#tasks.values()].map((task) => reportOf(task, nowMs));
  };

  close(): void {
    this.#timer.cancel();
  }

  /** @returns the current time */
  #refresh(): number {
    const atMs = this.#clock.monotonicMs();
    const running = this.#source().filter(({ done, total }) => total === null || done < total);
    for (const [kind, task] of this.#tasks) {
      // A task whose count has fallen has begun again.
      if (running.some((each) => each.kind === kind && each.done >= task.latest.done)) continue;
      this.#tasks.delete(kind);
      if (task.loggedAtMs === null) continue;
      const durationMs = Math.round(atMs - task.startedAtMs);
      this.#logger.info({ event: 'task.ended', task: kind, durationMs }, `${kind}: ended`);
    }
    for (const latest of running) {
      const task = this.#tasks.get(latest.kind);
      if (task !== undefined) task.latest = latest;
      else {
        const samples = [{ atMs, progress: latest }];
        this.#tasks.set(latest.kind, { startedAtMs: atMs, samples, latest, loggedAtMs: null });
      }
    }
    return atMs;
  }

  #sample(): void {
    const atMs = this.#refresh();
    for (const task of this.#tasks.values()) {
      task.samples.push({ atMs, progress: task.latest });
      if (task.samples.length > TASK_RATE_SAMPLE_COUNT) task.samples.shift();
      if (!isLogDue(task, atMs)) continue;
      task.loggedAtMs = atMs;
      const report = reportOf(task, atMs);
      const { kind, ...fields } = report;
      this.#logger.info({ event: 'task.progress', task: kind, ...fields }, taskText(report));
    }
    this.#timer = this.#clock.setTimer(TASK_SAMPLE_MS, () => this.#sample(), 'periodic');
  }
}

/** The gap between two lines doubles up to its bound. */
function isLogDue({ startedAtMs, loggedAtMs }: Task, nowMs: number): boolean {
  if (loggedAtMs === null) return nowMs - startedAtMs >= TASK_LOG_GAP_MS_MIN;
  return nowMs - loggedAtMs >= Math.min(loggedAtMs - startedAtMs, TASK_LOG_GAP_MS_MAX);
}

function reportOf({ samples, latest }: Task, nowMs: number): TaskReport {
  const { atMs, progress: oldest } = samples[0]!; // never empty
  const spanMs = Math.max(TASK_SAMPLE_MS, nowMs - atMs);
  const perSecond = Math.round(((latest.done - oldest.done) * MS_PER_SECOND) / spanMs);
  return { ...latest, perSecond, remainingMs: remainingMsOf(oldest, latest, spanMs) };
}

/** Uses the rate at which the rest shrinks, because the total of a catch-up grows meanwhile. */
function remainingMsOf(oldest: TaskProgress, latest: TaskProgress, spanMs: number): number | null {
  if (oldest.total === null || latest.total === null) return null;
  const rest = latest.total - latest.done;
  const gain = oldest.total - oldest.done - rest;
  return gain > 0 ? Math.ceil((rest * spanMs) / gain) : null;
}
