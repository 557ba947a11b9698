/**
 * The progress of an export, which the broker groups store. Each start of the command is a run with a higher number, and a
 * broker group refuses the saves of earlier runs: two exports at once would send every message twice.
 */
import { randomBytes, randomInt } from 'node:crypto';
import type { SourceQueue } from '../../client/rocketmq/source-cluster.ts';
import type { GroupSurvey, QueuePart, StoredQueues } from '../../client/stored-queues.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { EXPORT_LIMITS, type ExportRow, type ExportRun } from '../../protocol/requests/exports.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';

/** Two runs that start at the same moment take different numbers. */
const RUN_STEP_MAX = 2 ** 20;
const EXPORT_ID_SIZE_BYTES = 6;

/** A send that RocketMQ has stored and not confirmed. It may not show the messages until then. */
export interface Unconfirmed {
  /** RocketMQ's answer, the offset of the first message there, and the number of messages. */
  readonly code: number;
  readonly offset: number;
  readonly count: number;
  /** The master that has answered, and when. */
  readonly master: string;
  readonly atMs: number;
}

export interface QueueProgress {
  /** Offsets here: where the export began, and the first message that it has not copied. */
  readonly first: number;
  readonly next: number;
  /** The destination queue. It never changes, or the messages of a key would be reordered. */
  readonly to: Omit<SourceQueue, 'topic'>;
  /** Offsets at RocketMQ: the end of the queue when the export began, and one past the last exported message. */
  readonly thereFirst: number;
  readonly thereNext: number;
  /** Offsets that RocketMQ has lost and may have used again. An import may have passed them before that. */
  readonly reused?: { readonly from: number; readonly to: number };
  /** Offsets here between which copies for one consumer group were left out (addressed-copies.ts). */
  readonly addressed?: { readonly from: number; readonly to: number };
  /** These messages are beyond `next`, so they still count as not exported. */
  readonly unconfirmed?: Unconfirmed;
  /** Messages that left the queue here before they were copied. Imported ones may be among them. */
  readonly lostCount: number;
  /** Messages that were sent again, and may be at RocketMQ twice. */
  readonly repeatedCount: number;
}

/** @returns null if the export has not begun the queue */
export function progressOf({ queue: { exported } }: QueuePart): QueueProgress | null {
  // Only `queueRow` writes the note.
  return exported && ({ ...JSON.parse(exported.note), next: exported.next } as QueueProgress);
}

export function destinationOf({ topic }: QueuePart, { to }: QueueProgress): SourceQueue {
  return { ...to, topic: topic.topic };
}

export function queueRow(part: QueuePart, { next, ...rest }: QueueProgress): ExportRow {
  return { ...groupRow(part, '', next), note: JSON.stringify(rest) };
}

export function groupRow({ topic, queue }: QueuePart, group: string, next: number): ExportRow {
  return { topicNumber: topic.topicNumber, queueId: queue.queueId, group, next, note: '' };
}

export class Run {
  readonly #here: StoredQueues;
  readonly #run: ExportRun;

  /** @param surveys the surveys of all broker groups */
  constructor(here: StoredQueues, surveys: readonly GroupSurvey[]) {
    const runs = surveys.flatMap(({ run }) => run ?? []).sort((a, b) => b.number - a.number);
    this.#here = here;
    this.#run = {
      number: (runs[0]?.number ?? 0) + randomInt(1, RUN_STEP_MAX),
      exportId: runs[0]?.exportId ?? randomBytes(EXPORT_ID_SIZE_BYTES).toString('hex'),
    };
  }

  get exportId(): string {
    return this.#run.exportId;
  }

  /** Must run before this export sends a message of the broker group. @throws CliError if a later run has begun */
  async claim(at: GroupSurvey): Promise<void> {
    const number = at.run?.number ?? 0;
    if (number < this.#run.number) await this.#save(at, [], false);
    if (number <= this.#run.number) return;
    const what = 'export: another export has taken over, or has ended this one';
    throw new CliError({ exit: CLI_EXIT.conflict, what, why: null, todo: 'run one at a time' });
  }

  async save(at: GroupSurvey, rows: readonly ExportRow[]): Promise<void> {
    for (let from = 0; from < rows.length; from += EXPORT_LIMITS.savedRowsMax)
      await this.#save(at, rows.slice(from, from + EXPORT_LIMITS.savedRowsMax), false);
  }

  end(at: GroupSurvey): Promise<void> {
    return this.#save(at, [], true);
  }

  /** @throws BrokerError busy if the save is refused; the next survey tells why */
  async #save(at: GroupSurvey, rows: readonly ExportRow[], isEnd: boolean): Promise<void> {
    const { askedAs, brokerGroup, incarnation } = at;
    const request = { kind: 'exportSave', run: this.#run, incarnation, rows, isEnd } as const;
    if ((await this.#here.ask(askedAs, request)).isSaved) return;
    throw new BrokerError('busy', `${brokerGroup} has failed over, or another export has begun`);
  }
}
