/** Turns the commands of the log, in their order, into the events of one message. */

import type { Listed } from '../../base/assert.ts';
import type { PhysicalOffset } from '../../base/units.ts';
import type { TraceCursor, TraceEvent } from '../../protocol/broker-api.ts';
import { OUTCOME_KNOWN_MS } from '../../protocol/message/hold-handle.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';
import { isHeld } from '../../protocol/message/message-record.ts';
import type { Command } from '../state/features/commands.ts';
import { PURGED, SKIPPED_BY_RESET } from '../state/features/holds/commands.ts';
import type { DeliverCommand } from '../state/tables/consumers/formats.ts';
import { covers } from '../state/tables/consumers/formats.ts';

type Track = TraceCursor['tracks'][number];
type Finding = Omit<TraceEvent, 'physicalOffset' | 'atMs' | 'topic'>;
type QueuePosition = Pick<StoredMessage, 'queueId' | 'queueOffset'>;

/** The event for each outcome of `holdEnd`. A hold that is delivered shows as its queued record. */
const HOLD_ENDS: Readonly<Record<string, TraceEvent['event']>> = {
  committed: 'committed',
  'rolled back': 'rolledBack',
  recalled: 'recalled',
  purged: 'purged',
  [SKIPPED_BY_RESET]: 'purged',
};
/** Tracks the queue's first offset like a group. No group has an empty name. */
const QUEUE_START = '';

/** What the commands alone do not tell. */
export interface CopyFacts {
  /** The first record of a hold that was written again. */
  holdIdOf(copy: StoredMessage): PhysicalOffset;
  /** null if the order key is unknown. */
  orderKeyOf(copy: StoredMessage): number | null;
}

export class CommandEvents {
  readonly events: TraceEvent[] = [];
  readonly #facts: CopyFacts;
  readonly #copies: readonly StoredMessage[];
  readonly #hasGap: boolean;
  readonly #tracks: Map<string, Track>;
  #latestMs: number;

  constructor(
    facts: CopyFacts,
    copies: readonly StoredMessage[],
    cursor: Omit<TraceCursor, 'index'>,
  ) {
    this.#facts = facts;
    this.#copies = copies;
    this.#hasGap = cursor.hasGap;
    this.#latestMs = cursor.atMs;
    this.#tracks = new Map(cursor.tracks.map((track) => [`${track.copy} ${track.group}`, track]));
  }

  get cursor(): Omit<TraceCursor, 'index'> {
    return { atMs: this.#latestMs, hasGap: this.#hasGap, tracks: [...this.#tracks.values()] };
  }

  noteTime(atMs: number): void {
    this.#latestMs = Math.max(this.#latestMs, atMs);
  }

  add(command: Command, physicalOffset: PhysicalOffset): void {
    const atMs = timeOf(command);
    if (atMs !== null) this.noteTime(atMs);
    const topic = topicOf(command);
    for (const copy of this.#copies) {
      if (copy.topic !== topic || copy.physicalOffset > physicalOffset) continue;
      const finding = isHeld(copy)
        ? this.#aboutHeld(copy, command)
        : this.#aboutQueued(copy, command);
      if (finding === null) continue;
      const time = atMs === null ? { atMs: this.#latestMs, isApproximate: true } : { atMs };
      this.events.push({ ...finding, ...time, physicalOffset, topic });
      // A hold that was written again has several records.
      if (isHeld(copy)) return;
    }
  }

  #aboutHeld(copy: StoredMessage, command: Command): Finding | null {
    const holdId = () => this.#facts.holdIdOf(copy);
    if (command.kind === 'holdPostpone' || command.kind === 'holdPark') {
      // A delayed message is postponed only after a purge or a recall, to keep its once key.
      if (command.holdId !== holdId() || !copy.properties.has(MESSAGE_PROPERTY.transactional))
        return null;
      return { event: command.kind === 'holdPark' ? 'parked' : 'checked' };
    }
    if (command.kind !== 'holdEnd') return null;
    const event = HOLD_ENDS[command.outcome];
    if (event === undefined) return null;
    return command.holds.map((hold) => hold.holdId).includes(holdId()) ? { event } : null;
  }

  #aboutQueued(copy: StoredMessage, command: Command): Finding | null {
    switch (command.kind) {
      case 'deliver':
        return this.#aboutDelivery(copy, command);
      case 'acknowledge': {
        const ofQueue = command.deliveries.filter(({ queueId }) => queueId === copy.queueId);
        if (!ofQueue.some((each) => covers(each, copy.queueOffset))) return null;
        const holder = this.#holder(copy, command.group);
        this.#move(copy, command.group, true, '');
        return { event: 'acknowledged', ...holder };
      }
      case 'changeInvisible':
        // Without a new delivery id, the command is the broker's own renewal.
        if (!isAt(copy, command) || command.newDeliveryId === null) return null;
        return {
          event: 'deferred',
          ...this.#holder(copy, command.group),
          untilMs: command.invisibleUntilMs,
        };
      case 'offsetSave':
        return command.queueId === copy.queueId ? this.#aboutSave(copy, command) : null;
      case 'redeliver':
        // With attempts, the command hands a retry over from one protocol to the other.
        if (!isAt(copy, command) || command.attempts > 0) return null;
        return { event: 'replayed', group: command.group };
      case 'deadLetterCopied': {
        const letter = { queueId: command.letterQueueId, queueOffset: command.letterOffset };
        if (!isAt(copy, letter)) return null;
        const isSkipped = command.runId === SKIPPED_BY_RESET;
        return isSkipped ? { event: 'purged' } : { event: 'replayed', detail: 'copy' };
      }
      case 'topicPurge': {
        const { beforeOffset, fromQueueId = 0, toQueueId = Number.POSITIVE_INFINITY } = command;
        if (copy.queueId < fromQueueId || copy.queueId >= toQueueId) return null;
        if (beforeOffset <= copy.physicalOffset) return null;
        return this.#move(copy, QUEUE_START, true) ? { event: 'purged' } : null;
      }
      default:
        command.kind satisfies NotAboutQueued;
        return null;
    }
  }

  #aboutSave(copy: StoredMessage, command: Command & { kind: 'offsetSave' }): Finding | null {
    const { cause, group, isSkipping, keepsLater, queueOffset } = command;
    const isPast = queueOffset > copy.queueOffset;
    if (!isPast && keepsLater === true) return null;
    // The group is past a message that is in flight or blocked, so a reset can skip it without a change of sides.
    const isDropped = isSkipping === true && isPast && 'client' in this.#holder(copy, group);
    const isFinished = isDropped || (isPast && cause === undefined);
    if (!this.#move(copy, group, isPast, isFinished ? '' : undefined) && !isDropped) return null;
    if (!isPast) return { event: 'rewound', group };
    return { event: 'passed', group, ...(cause === 'reset' && { detail: 'reset' }) };
  }

  #aboutDelivery(copy: StoredMessage, command: DeliverCommand): Finding | null {
    const { group, clientId: client, invisibleUntilMs: untilMs } = command;
    const queue = command.queues.find(({ queueId }) => queueId === copy.queueId);
    if (queue === undefined) return null;
    const attempt = queue.deliveries.find((each) => covers(each, copy.queueOffset))?.attempt;
    if (attempt !== undefined) {
      this.#move(copy, group, true, client);
      return { event: attempt === 1 ? 'delivered' : 'retried', group, client, attempt, untilMs };
    }
    const isCopy = ({ queueOffset }: { queueOffset: number }) => queueOffset === copy.queueOffset;
    if (queue.unwanted?.some(isCopy)) {
      this.#move(copy, group, true, '');
      return { event: 'filtered', group, client };
    }
    if (queue.nextOffset <= copy.queueOffset) return null;
    const isPassedNow = queue.nextOffset - queue.passedCount <= copy.queueOffset;
    if (!this.#move(copy, group, true) && !isPassedNow) return null;
    if (queue.left?.some(isCopy)) return null;
    const waiting = queue.waiting.filter(
      (each) => each.messageCount > 0 && each.firstOffset <= copy.queueOffset,
    );
    const ownKey = this.#facts.orderKeyOf(copy);
    // The order key of a purged message is unknown, and a group passes it without any filter.
    if (ownKey === null && (!isPassedNow || waiting.length > 0)) return null;
    const isBlocked = waiting.some(({ orderKey }) => orderKey === ownKey);
    if (isBlocked) this.#move(copy, group, true, client);
    return isBlocked ? { event: 'blocked', group } : { event: 'filtered', group, client };
  }

  /**
   * Notes on which side of the copy the group is.
   *
   * @param holder the client whose poll has left the copy unfinished; empty once it is finished
   * @returns whether the group is known to have changed sides
   */
  #move(
    { physicalOffset: copy }: StoredMessage,
    group: string,
    isPast: boolean,
    holder?: string,
  ): boolean {
    const key = `${copy} ${group}`;
    const before = this.#tracks.get(key);
    this.#tracks.set(key, { copy, group, isPast, client: holder ?? before?.client ?? '' });
    return before === undefined ? isPast && !this.#hasGap : before.isPast !== isPast;
  }

  /** Commands about a delivery do not name the client that got it. */
  #holder({ physicalOffset }: StoredMessage, group: string): Pick<Finding, 'group' | 'client'> {
    const client = this.#tracks.get(`${physicalOffset} ${group}`)?.client ?? '';
    return client === '' ? { group } : { group, client };
  }
}

function isAt(copy: QueuePosition, { queueId, queueOffset }: QueuePosition): boolean {
  return copy.queueId === queueId && copy.queueOffset === queueOffset;
}

function topicOf(command: Command): string | null {
  if (command.kind === 'deadLetterCopied') return command.deadLetterTopic;
  return 'topic' in command ? command.topic : null;
}

function timeOf(command: Command): number | null {
  if (command.kind === 'holdEnd' && command.knownUntilMs > 0 && command.outcome !== PURGED)
    return command.knownUntilMs - OUTCOME_KNOWN_MS;
  return 'atMs' in command ? (command.atMs ?? null) : null;
}

/** Commands that add no event to the trace of a queued message. */
type NotAboutQueued = Listed<`
  accessRulePut accessRuleTake accountInherit admin advanceLogStart archiveAdvance broadcastRewind
  brokerGroupPut catalogueAdvance catalogueBegin catalogueClose catalogueEnter checkpoint checkpointClaim
  dayRulesPut epochEnter exportAdvance floorRaise groupDelete groupExclusivePut groupLeave groupPausePut
  groupPolicyPut groupPut groupUse historyPut hold holdEnd holdMove holdOutbound holdPark holdPostpone idCheck
  importAdvance inboundAdvance keepDefaultPut liteBegin liteForget liteMove liteSubscribe nameInherit
  orderBegin originalNote placementPut popModePut priorityBegin pullSwitch queueAdopt queueLock queueReset
  queueSeal quotaPut readerPut resendAdvance retirementPut sentBack settingPut spanRelease spanReset
  standbyMarksPut subscriptionPut strandedPut termRunsPut topicDelete topicExpiryPut topicKeepPut topicLeave
  topicMaxRetentionPut topicMoveEnd topicMovePut topicPut topicRetentionPut topicTypesPut userDelete userPut
  userSecretPut userSecretReseal userSecretRotate
  letterEnd countsPut liteReaderPut lossesMend repeatsAdd lossPut reservationPut overridesPut staleFilePut
  messagesCarry queueThin filtersPut broadcastOffsetsPut broadcastersForget
`>;
