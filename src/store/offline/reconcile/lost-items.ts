/** What a failover has cost, record by record. */
import type { LogIndex, PhysicalOffset, Term } from '../../../base/units.ts';
import type { Command } from '../../state/features/commands.ts';
import type { EntryRange } from '../disaster-recovery/entry-marks.ts';
import type { MessageFacts } from './branch-notes.ts';
import type { FoundMessage } from './record-roles.ts';

export interface LostEntry {
  readonly index: LogIndex;
  readonly term: Term;
  /** true: the client may rely on the entry. false: the client may or may not have received an answer. */
  readonly isCommitted: boolean;
}

export interface LostMessage extends LostEntry {
  readonly kind: 'message';
  readonly found: FoundMessage;
  readonly record: Uint8Array;
  /** How the message's hold ended in the lost entries; null if it did not end, or the message was never held. */
  readonly outcome: string | null;
  /** These four fields are those of the request `lostResend`. */
  readonly forkOffset: PhysicalOffset;
  readonly coveredFrom: PhysicalOffset;
  readonly hasEquals: boolean;
  readonly isOnlyOfTry: boolean;
  /** Only in a broker group that was declared lost: every consumer group had finished the message. */
  readonly isConsumed?: boolean;
}

export interface LostAcknowledgement extends LostEntry {
  readonly kind: 'acknowledgement';
  readonly group: string;
  readonly topic: string;
  readonly queueId: number;
  readonly queueOffset: number;
  readonly atMs: number | null;
  /** null: no directory has the message any more. */
  readonly about: MessageFacts | null;
}

/** The commit or rollback of a transaction, or the recall of a delayed message. */
export interface LostDecision extends LostEntry {
  readonly kind: 'decision';
  readonly topic: string;
  readonly outcome: string;
  readonly about: MessageFacts | null;
  /** false: the survivors still hold the message, undecided as far as this log knows. */
  readonly isOfLostMessage: boolean;
}

export interface LostChange extends LostEntry {
  readonly kind: 'change';
  /** The kind of the command, or `membership`, `deadLetter` or `sentBack`. */
  readonly change: string;
  readonly subject: Readonly<Record<string, string>>;
  readonly atMs: number | null;
  readonly about: MessageFacts | null;
}

export interface UnreadableEntries extends EntryRange {
  readonly kind: 'unreadable';
}

export type LostItem =
  LostMessage | LostAcknowledgement | LostDecision | LostChange | UnreadableEntries;

/** Commands that brokers and consumers write again by themselves. All others are listed, including any added later. */
const ROUTINE: ReadonlySet<Command['kind']> = new Set([
  'deliver',
  'changeInvisible',
  'advanceLogStart',
  'checkpoint',
  'checkpointClaim',
  'holdPostpone',
  'holdPark',
  'orderBegin',
  'priorityBegin',
  'pullSwitch',
  'queueLock',
  'groupUse',
  'subscriptionPut',
  'readerPut',
  'liteReaderPut',
  'broadcastRewind',
  'staleFilePut',
  'filtersPut',
  'broadcastOffsetsPut',
  'epochEnter',
  'topicLeave',
  'liteBegin',
  'liteForget',
  'importAdvance',
  'exportAdvance',
  'archiveAdvance',
  'dayRulesPut',
  'countsPut',
  'repeatsAdd',
  'lossesMend',
  'inboundAdvance',
  'termRunsPut',
  'strandedPut',
  'resendAdvance',
] as const);

/** Only these fields are shown, because others hold secrets. */
const SUBJECT_FIELDS: readonly string[] = [
  ...['topic', 'group', 'user', 'brokerGroup', 'deadLetterTopic', 'liteTopic'],
  ...['scope', 'name', 'pattern', 'queueId', 'queueOffset', 'action'],
];

/** @returns null if the loss of the command does not matter */
export function changeOf(command: Command): Pick<LostChange, 'change' | 'subject' | 'atMs'> | null {
  if (ROUTINE.has(command.kind)) return null;
  const fields: object = command.kind === 'admin' ? command.line : command;
  const named = Object.entries(fields).filter(([name]) => SUBJECT_FIELDS.includes(name));
  return {
    change: command.kind,
    subject: Object.fromEntries(named.map(([name, value]) => [name, String(value)])),
    atMs:
      'atMs' in fields && typeof fields.atMs === 'number' && fields.atMs > 0 ? fields.atMs : null,
  };
}
