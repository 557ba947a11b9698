/** The long tasks of a running replica: catching up with the leader, applying a backlog, and installing a snapshot. */
import type { TaskProgress } from '../base/task-progress.ts';
import type { LogIndex } from '../base/units.ts';
import type { Clock } from '../io/clock.ts';
import { BACKLOG_AGE_MS_MIN } from './limits.ts';
import type { ReplicaStatus } from './replica.ts';

type Positions = Pick<
  ReplicaStatus,
  'firstIndex' | 'durableIndex' | 'commitIndex' | 'appliedIndex' | 'install'
>;

export class ReplicaTasks {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #catchUp = new Backlog('catch-up');
  readonly #replay = new Backlog('replay');

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /**
   * A backlog is noticed by comparing calls, so call it regularly.
   * @param leaderCommitIndex the highest commit index that a leader has announced
   */
  look(status: Positions, leaderCommitIndex: LogIndex): readonly TaskProgress[] {
    const { firstIndex, durableIndex, commitIndex, appliedIndex, install } = status;
    const nowMs = this.#clock.monotonicMs();
    // Only durable entries are applied, and none until the snapshot is installed.
    const applicableIndex = install === null ? Math.min(commitIndex, durableIndex) : appliedIndex;
    return [
      ...this.#catchUp.look(durableIndex, leaderCommitIndex, firstIndex - 1, nowMs),
      ...this.#replay.look(appliedIndex, applicableIndex, firstIndex - 1, nowMs),
    ];
  }
}

/** A position that follows a moving target. Under load it always trails by many entries, so the lag is judged by time. */
class Backlog {
  readonly #kind: TaskProgress['kind'];
  /** An earlier target, with the position and the time at which it was seen. */
  #mark = { target: 0, position: 0, atMs: 0, isLate: false };
  /** The position at which the backlog began; null: there is none. */
  #from: number | null = null;

  constructor(kind: TaskProgress['kind']) {
    this.#kind = kind;
  }

  /** @param baseIndex entries up to here were replaced by a snapshot, and count as no work */
  look(position: number, target: number, baseIndex: number, nowMs: number): TaskProgress[] {
    const mark = this.#mark;
    if (position >= Math.min(mark.target, target)) {
      if (!mark.isLate || position >= target) this.#from = null;
      this.#mark = { target, position, atMs: nowMs, isLate: false };
    } else if (nowMs - mark.atMs >= BACKLOG_AGE_MS_MIN) {
      mark.isLate = true;
      this.#from ??= mark.position;
    }
    if (this.#from === null) return [];
    // The position falls when a conflicting tail is cut.
    this.#from = Math.min(this.#from, position);
    const from = Math.min(Math.max(this.#from, baseIndex), position);
    return [{ kind: this.#kind, unit: 'entries', done: position - from, total: target - from }];
  }
}
