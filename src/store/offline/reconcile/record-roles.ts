/**
 * Tells the messages of producers from the copies that a broker makes. It looks at one entry only, so every directory
 * that has the entry gives the same answer. The order of records is that of broker/group/core/leader/queue-appender.ts: the
 * messages of a job, then its commands, then the outbound holds that stand for its messages if their queue has moved.
 */
import type { Listed } from '../../../base/assert.ts';
import { viewOf } from '../../../base/bytes.ts';
import { PhysicalOffset } from '../../../base/units.ts';
import { bundleOfStored } from '../../../protocol/bundles/bundle-records.ts';
import { parseDeath } from '../../../protocol/dead-letter-origin.ts';
import { MESSAGE_PROPERTY } from '../../../protocol/message/message-properties.ts';
import {
  holdIdIn,
  messageIdOf,
  messageLayoutAt,
  type StoredMessage,
} from '../../../protocol/message/message-record.ts';
import { isBundleTopic } from '../../../protocol/reserved-topics.ts';
import type { Command } from '../../state/features/commands.ts';
import type { DeadLetterCopiedCommand } from '../../state/features/dead-letters/commands.ts';
import { carriedIn, type LogRecord, recordsOf } from '../../state/features/records.ts';
import { HOLD_KIND } from '../../state/tables/holds/hold-table.ts';

/** The outcomes of `holdEnd` that come with the message for the queue. */
export const RELEASING: readonly string[] = ['delivered', 'committed'];
const RETRY_PREFIX = '%RETRY%';

/**
 * `sentBack`: the retry or dead letter that a pulling consumer asked for. `deadLetter`: a dead letter that the broker made.
 * `copy`: a held message that was carried on or released, or a dead letter that was replayed.
 */
export type MessageRole = 'sent' | 'imported' | 'sentBack' | 'deadLetter' | 'copy';

export interface FoundMessage extends Extract<LogRecord, { readonly kind: 'message' }> {
  role: MessageRole;
  /** `site reconcile` has stored it, so its origin is in another log. */
  isResent?: true;
  readonly form: 'plain' | 'delayed' | 'half';
  /** null if the message is in a queue. */
  readonly holdId: PhysicalOffset | null;
  readonly dueMs: number;
  /** For a bundle that a commit has stored, and for its parts: the hold of the half message. */
  halfId?: PhysicalOffset | undefined;
}

export type FoundRecord = FoundMessage | Extract<LogRecord, { readonly kind: 'command' }>;

/**
 * Leaves out the commands that announce a held message, and the acknowledgement that goes with a dead letter.
 * @throws CorruptionError, NewerRecord
 */
export function foundRecordsOf(payload: Uint8Array): readonly FoundRecord[] {
  const records = [...recordsOf(payload)];
  const found: FoundRecord[] = [];
  /** The messages since `lastCommand`. */
  let open: FoundMessage[] = [];
  let lastCommand: Command | null = null;
  /** The last bundle that the entry decides. Its parts follow it. */
  let bundle: FoundMessage | undefined;
  for (const [at, record] of records.entries()) {
    if (record.kind === 'message') {
      const message = messageOf(record, commandOf(records[at - 1]), lastCommand);
      const isPart = bundle !== undefined && isPartOf(message, bundle);
      if (isPart) Object.assign(message, { role: 'sent', halfId: bundle?.halfId });
      else if (isBundleTopic(message.message.topic))
        [bundle, message.halfId] = [message, halfIdIn(payload, record)];
      found.push(message);
      open.push(message);
      continue;
    }
    const { command } = record;
    if (['hold', 'holdMove', 'holdOutbound'].includes(command.kind)) continue;
    // This note follows the acknowledgement that goes with a dead letter, and so precedes an outbound letter.
    if (command.kind === 'originalNote') {
      found.push(record);
      continue;
    }
    const nextAt = at + (commandOf(records[at + 1])?.kind === 'originalNote' ? 2 : 1);
    // An outbound part does not stand for the messages of the command.
    const isPassedOn =
      commandOf(records[nextAt])?.kind === 'holdOutbound' &&
      !(bundle && isPartOf(records[nextAt + 1], bundle));
    if (!isPassedOn) claim(command, open);
    if (!isLetterOf(records[isPassedOn ? nextAt + 1 : at - 1], command)) found.push(record);
    [open, lastCommand] = [[], command];
  }
  return found;
}

/** The record if it is a message, or else the messages that it carries forward. */
export function messagesIn(record: FoundRecord): readonly FoundMessage[] {
  return record.kind === 'message'
    ? [record]
    : carriedIn(record).map((each) => messageOf(each, null, null));
}

function isPartOf(record: LogRecord | undefined, { message }: FoundMessage): boolean {
  const named = record?.kind === 'message' ? bundleOfStored(record.message) : null;
  return named?.topic === message.topic && named.messageId === messageIdOf(message);
}

function halfIdIn(payload: Uint8Array, { at }: LogRecord): PhysicalOffset | undefined {
  const holdId = holdIdIn(viewOf(payload), messageLayoutAt(viewOf(payload), at));
  return holdId === 0 ? undefined : PhysicalOffset(holdId);
}

function commandOf(record: LogRecord | undefined): Command | null {
  return record?.kind === 'command' ? record.command : null;
}

function messageOf(
  record: Extract<LogRecord, { readonly kind: 'message' }>,
  before: Command | null,
  lastCommand: Command | null,
): FoundMessage {
  const { message } = record;
  const plain = { ...record, role: roleOf(message), form: 'plain', dueMs: 0 } as const;
  const holdId = message.physicalOffset;
  switch (before?.kind) {
    case 'hold': {
      const form = before.holdKind === HOLD_KIND.transaction ? 'half' : 'delayed';
      return { ...plain, form, holdId, dueMs: before.dueMs };
    }
    case 'holdMove':
      return { ...plain, role: 'copy', holdId: before.holdId };
    case 'holdOutbound': {
      const isOnlyCopy =
        lastCommand?.kind === 'inboundAdvance' || lastCommand?.kind === 'resendAdvance';
      const role = isLetterOf(record, lastCommand) ? 'deadLetter' : 'copy';
      return { ...plain, role: isOnlyCopy ? 'sent' : role, holdId };
    }
    default:
      before?.kind satisfies WithoutHold | undefined;
      return { ...plain, holdId: null };
  }
}

/** Producers cannot set these properties. */
export function roleOf({ properties, topic }: StoredMessage): MessageRole {
  const isRetry = topic.startsWith(RETRY_PREFIX) && properties.has(MESSAGE_PROPERTY.retryTopic);
  return isRetry || properties.has(MESSAGE_PROPERTY.deadLetterOriginTopic) ? 'sentBack' : 'sent';
}

/** The consumer group that asked for a `sentBack` message. The cause of a dead letter begins with the group's name. */
export function groupOfSentBack({ properties, topic }: StoredMessage): string {
  if (topic.startsWith(RETRY_PREFIX)) return topic.slice(RETRY_PREFIX.length);
  return properties.get(MESSAGE_PROPERTY.death)?.split(' ')[0] ?? '';
}

/** The cause of a dead letter begins with the delivery that it ended (protocol/dead-letter-origin.ts). */
function isLetterOf(record: LogRecord | undefined, command: Command | null): boolean {
  if (record?.kind !== 'message' || command?.kind !== 'acknowledge') return false;
  const death = record.message.properties.get(MESSAGE_PROPERTY.death) ?? '';
  const [{ queueId = -1, queueOffset = -1 } = {}, ...others] = command.deliveries;
  const delivery = `${command.group} ${command.topic} ${queueId} ${queueOffset} `;
  return others.length === 0 && death.startsWith(delivery);
}

/** Gives the messages before the command the role that the command implies. */
function claim(command: Command, open: readonly FoundMessage[]): void {
  const last = open.at(-1);
  const give = (role: MessageRole, count: number): void => {
    for (const message of open.slice(Math.max(0, open.length - count))) message.role = role;
  };
  if (command.kind === 'holdEnd' && RELEASING.includes(command.outcome)) {
    give('copy', command.holds.length);
  } else if (command.kind === 'deadLetterCopied') give('copy', hasCopy(command, last) ? 1 : 0);
  else if (command.kind === 'resendAdvance' && last !== undefined) last.isResent = true;
  else if (isLetterOf(last, command)) give('deadLetter', 1);
  else if (command.kind === 'importAdvance') give('imported', command.count);
  else if (command.kind === 'inboundAdvance') {
    // The broker group that passed the messages on has forgotten them, even if they are dead letters.
    const isOther = ({ holdId, message }: FoundMessage) =>
      holdId !== null || message.topic !== command.topic;
    give('sent', open.length - 1 - open.findLastIndex(isOther));
  }
}

/** The mark of a retry stands alone, unless the retry has become a dead letter. */
function hasCopy(mark: DeadLetterCopiedCommand, before: FoundMessage | undefined): boolean {
  const { deadLetterTopic: topic, isElsewhere, letterOffset, letterQueueId } = mark;
  if (!topic.startsWith(RETRY_PREFIX)) return isElsewhere !== true;
  const death = parseDeath(before?.message.properties.get(MESSAGE_PROPERTY.death));
  return (
    death?.topic === topic && death.queueId === letterQueueId && death.queueOffset === letterOffset
  );
}

/** Commands that do not hold the message that follows them. */
type WithoutHold = Listed<`
  accessRulePut accessRuleTake accountInherit acknowledge admin advanceLogStart archiveAdvance broadcastRewind
  brokerGroupPut catalogueAdvance catalogueBegin catalogueClose catalogueEnter changeInvisible checkpoint
  checkpointClaim dayRulesPut deadLetterCopied deliver epochEnter exportAdvance floorRaise groupDelete
  groupExclusivePut groupLeave groupPausePut groupPolicyPut groupPut groupUse historyPut holdEnd holdPark
  holdPostpone idCheck importAdvance inboundAdvance keepDefaultPut liteBegin liteForget liteMove liteSubscribe
  nameInherit offsetSave orderBegin originalNote placementPut popModePut priorityBegin pullSwitch queueAdopt
  queueLock queueReset queueSeal quotaPut readerPut redeliver resendAdvance retirementPut sentBack settingPut
  spanRelease spanReset standbyMarksPut subscriptionPut strandedPut termRunsPut topicDelete topicExpiryPut topicKeepPut
  topicLeave topicMaxRetentionPut topicMoveEnd topicMovePut topicPurge topicPut topicRetentionPut
  topicTypesPut userDelete userPut userSecretPut userSecretReseal userSecretRotate
  letterEnd countsPut liteReaderPut lossesMend repeatsAdd lossPut reservationPut overridesPut staleFilePut
  messagesCarry queueThin filtersPut broadcastOffsetsPut broadcastersForget
`>;
