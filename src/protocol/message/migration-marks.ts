/**
 * Marks on messages that were copied between RocketMQ and mq-raft, so that no copy is copied back.
 *
 * A mark is sealed with the topic and a time of the marked message. Retries, dead letters and messages that an
 * application sends on inherit the property, but they are new messages, and their seal does not fit.
 */
import { crc32 } from '../../base/crc32.ts';
import type { StoredMessage } from './message-record.ts';

/** Reuses a name that RocketMQ reserves, so both systems hide it from gRPC consumers. */
export const MIGRATION_PROPERTY = 'MQ2_FLAG';

/** Where an imported message lay at RocketMQ. The first two identify a row of the import's progress. */
export interface SourcePlace {
  readonly source: string;
  readonly sourceQueueId: number;
  readonly sourceOffset: number;
}

/** The store time tells a message apart from another that RocketMQ stored at the same offset after a crash. */
export type Source = SourcePlace & { readonly sourceStoredAtMs: number };

type StoredHere = Pick<StoredMessage, 'topic' | 'storeTimestampMs'>;
type SentThere = Pick<StoredMessage, 'topic' | 'bornTimestampMs'>;
type WithProperties = Pick<StoredMessage, 'properties'>;

const IMPORT_MARK = /^import (\w+) (\d+) (\d+) (\d+) (.*)$/s;

function sealOf(topic: string, timeMs: number): string {
  return crc32(Buffer.from(`${topic} ${timeMs}`)).toString(36);
}

export function importMarkOf({ topic, storeTimestampMs }: StoredHere, from: Source): string {
  const { source, sourceQueueId, sourceOffset, sourceStoredAtMs } = from;
  return `import ${sealOf(topic, storeTimestampMs)} ${sourceQueueId} ${sourceOffset} ${sourceStoredAtMs} ${source}`;
}

/** Where a message of mq-raft was imported from; null if it was first stored here, or a version up to 0.3.0 imported it. */
export function sourcePlaceOf(message: StoredHere & WithProperties): Source | null {
  const mark = IMPORT_MARK.exec(message.properties.get(MIGRATION_PROPERTY) ?? '');
  if (mark === null || mark[1] !== sealOf(message.topic, message.storeTimestampMs)) return null;
  return {
    sourceQueueId: Number(mark[2]),
    sourceOffset: Number(mark[3]),
    sourceStoredAtMs: Number(mark[4]),
    source: mark[5] ?? '',
  };
}

/** @param note free text of the sender, such as where the message lies in mq-raft */
export function exportMarkOf({ topic, bornTimestampMs }: SentThere, note: string): string {
  return `export ${sealOf(topic, bornTimestampMs)} ${note}`;
}

/** Reads the mark of a RocketMQ message. @returns the mark's note; null if the message was not exported from mq-raft */
export function exportNoteOf(message: SentThere & WithProperties): string | null {
  const mark = message.properties.get(MIGRATION_PROPERTY);
  if (mark === undefined) return null;
  const start = exportMarkOf(message, '');
  return mark.startsWith(start) ? mark.slice(start.length) : null;
}

/**
 * Whether the cluster with this export id has the original. Another cluster must import the message like any other.
 *
 * @param exportId the first word of the note
 */
export function isExportedBy(exportId: string, message: SentThere & WithProperties): boolean {
  return exportNoteOf(message)?.startsWith(`${exportId} `) === true;
}
