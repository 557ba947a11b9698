/** What the parts of one export share. */
import type { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import type { StoredQueues } from '../../client/stored-queues.ts';
import type { Clock } from '../../io/clock.ts';
import { isExportable } from '../../protocol/requests/exports.ts';
import type { Run } from './progress.ts';

/** Queues that are worked on at once. Each holds a page of up to 1 MiB. */
export const QUEUES_AT_ONCE_MAX = 16;

export interface ExportOptions {
  readonly here: StoredQueues;
  readonly there: SourceCluster;
  /** Topics that the operator leaves out. */
  readonly without: readonly string[];
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Resolves when the rate limit allows `count` more messages. */
  readonly pace: (count: number) => Promise<void>;
  readonly note: (text: string) => void;
}

export interface World extends ExportOptions {
  readonly run: Run;
}

export function isChosen({ without }: ExportOptions, topic: string): boolean {
  return isExportable(topic) && !without.includes(topic);
}
