/** Tells a waiting command whether the nodes' long tasks advance, so that the command does not give up on them. */
import type { TaskReport } from '../base/task-progress.ts';

interface NodeTasks {
  readonly nodeId: string;
  readonly tasks?: readonly TaskReport[] | undefined;
}

export class TaskWatch {
  /** The highest progress seen, by node and kind of task. */
  readonly #best = new Map<string, number>();

  /** Repeated work does not count, so the command gives up on a node that crashes in a loop. */
  hasAdvanced(nodes: readonly NodeTasks[]): boolean {
    let hasAdvanced = false;
    for (const { nodeId, tasks = [] } of nodes) {
      for (const { kind, done } of tasks) {
        const key = `${nodeId} ${kind}`;
        if (done <= (this.#best.get(key) ?? 0)) continue;
        this.#best.set(key, done);
        hasAdvanced = true;
      }
    }
    return hasAdvanced;
  }
}
