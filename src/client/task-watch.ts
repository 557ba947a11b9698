/** Tells a command that waits for nodes whether their long tasks advance, so that it does not give up on them. */
import type { TaskReport } from '../base/task-progress.ts';

interface NodeTasks {
  readonly nodeId: string;
  readonly tasks?: readonly TaskReport[] | undefined;
}

export class TaskWatch {
  /** The most that was done, by node and kind. */
  readonly #best = new Map<string, number>();

  /** Work that is done again does not count, so a node that crashes in a loop is given up. */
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
