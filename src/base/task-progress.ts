/** The progress of a long task of a node, and its wording for people. */
import { sizeText } from './size-text.ts';

/** Each kind is described in docs/operations/monitoring.md. The names appear in logs, metrics and JSON. */
export type TaskKind =
  | 'log-scan'
  | 'repair'
  | 'database-check'
  | 'snapshot-download'
  | 'snapshot-install'
  | 'rebuild'
  | 'replay'
  | 'catch-up';

export interface TaskProgress {
  readonly kind: TaskKind;
  readonly unit: 'bytes' | 'entries' | 'chunks' | 'rows' | 'blocks';
  readonly done: number;
  /** The total may grow while the task runs; null: unknown. */
  readonly total: number | null;
}

/** A task with its pace. A newer node may report kinds and units that this version does not know. */
export interface TaskReport {
  readonly kind: string;
  readonly unit: string;
  readonly done: number;
  readonly total: number | null;
  /** The recent rate, in `unit`. */
  readonly perSecond: number;
  /** null: the total is unknown, or the end has not come closer lately. */
  readonly remainingMs: number | null;
}

/** `log-scan: 1.20 GiB of 2.40 GiB (50 %), 40 s left` */
export function taskText({ kind, unit, done, total, remainingMs }: TaskReport): string {
  const amountText = (count: number) => (unit === 'bytes' ? sizeText(count) : `${count} ${unit}`);
  if (total === null) return `${kind}: ${amountText(done)} so far`;
  const doneText = unit === 'bytes' ? sizeText(done) : String(done);
  const left = remainingMs === null ? '' : `, ${remainingText(remainingMs)} left`;
  return `${kind}: ${doneText} of ${amountText(total)} (${percentOf(done, total)} %)${left}`;
}

export function percentOf(done: number, total: number): number {
  return Math.floor((100 * done) / Math.max(1, total));
}

/** `8 s`, `12 min`, `2 h 18 min`. */
export function remainingText(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.ceil(seconds / 60);
  if (minutes < 120) return `${minutes} min`;
  const hours = `${Math.floor(minutes / 60)} h`;
  return minutes % 60 === 0 ? hours : `${hours} ${minutes % 60} min`;
}
