/**
 * Derived state as plainly as it can be said, for comparison in tests: arrays and maps, no rows, no
 * caches, no purging. Written from the contract, not from the implementation.
 */

import { unreachable } from '../../src/base/assert.ts';
import { LogIndex } from '../../src/base/units.ts';
import { quotaId } from '../../src/protocol/quota.ts';
import type { GroupConfig } from '../../src/store/state/derived-state.ts';
import type { Command } from '../../src/store/state/features/commands.ts';
import type {
  DeadLetterCopiedCommand,
  RedeliverCommand,
} from '../../src/store/state/features/dead-letters/commands.ts';
import { CHECKPOINTS_KEPT_MAX } from '../../src/store/state/limits.ts';
import type {
  AcknowledgedDelivery,
  ChangeInvisibleCommand,
  DeliverCommand,
} from '../../src/store/state/tables/consumers/formats.ts';
import { singly } from '../../src/store/state/tables/consumers/formats.ts';
import type { DedupWindowBounds } from '../../src/store/state/tables/messages/dedup-window.ts';
import { AccessModel, isOfAccess } from './access-model.ts';
import { AdminModel } from './admin-model.ts';
import type { TestMessage } from './command-log.ts';
import { HoldsModel, isOfHolds } from './holds-model.ts';
import { isOfLite, type LiteCommand } from './lite-model.ts';
import { ModelTopic, orderKeyAt, progressOf, waitingIn } from './model-topic.ts';
import { isOfPulling, type PullingCommand } from './pulling-model.ts';

export interface CommandPlace {
  readonly index: number;
  readonly offset: number;
  /** Where the next record lies. */
  readonly end: number;
}

type CommandOfKind<K extends Command['kind']> = Extract<Command, { kind: K }>;

/** Begins the id of a delivery that a dead letter holds. The letter's offset follows. */
export const HELD = 'held';

export class Model {
  readonly topics = new Map<string, ModelTopic>();
  readonly groups = new Map<string, GroupConfig>();
  readonly #bounds: DedupWindowBounds;
  readonly #storeTimes: number[] = [];
  readonly quotas = new Map<string, number>();
  windowHead = 0;
  checkpoints: number[] = [];
  logStart = { index: 1, offset: 0 };
  readonly admin = new AdminModel();
  readonly access = new AccessModel();

  constructor(bounds: DedupWindowBounds) {
    this.#bounds = bounds;
  }

  store(message: TestMessage, physicalOffset: number): void {
    const topic = this.topics.get(message.topic)!;
    const storeTimestampMs = message.storeTimestampMs ?? 1_000;
    const newestMs = Math.max(...this.#storeTimes, storeTimestampMs);
    const place = this.#storeTimes.push(newestMs) - 1;
    const oldEnough = this.#storeTimes.filter((time) => time < newestMs - this.#bounds.ageMsMax);
    const tooOld = Math.min(oldEnough.length, place + 1 - this.#bounds.countMin);
    this.windowHead = Math.max(this.windowHead, tooOld, place + 1 - this.#bounds.countMax);
    const stored = { message, physicalOffset, storeTimestampMs, place };
    topic.messages.push(stored);
  }

  #pulling(command: PullingCommand): unknown {
    const { pulling, queueCount } = this.topics.get(command.topic) ?? new ModelTopic(0);
    return pulling.apply(command, queueCount);
  }

  #lite(command: LiteCommand): unknown {
    const known = this.topics.get(command.topic);
    if (known === undefined && command.kind === 'liteSubscribe') {
      return { kind: 'liteSubscribed', changeCount: 0, taken: [] };
    }
    const topic = known ?? new ModelTopic(0);
    const min = this.minOf(topic, 0);
    if (command.kind !== 'liteMove') {
      return topic.lite.apply(command, (orderKey) => {
        return topic
          .queue(0)
          .some(({ isGone }, at) => !isGone && orderKeyAt(topic, 0, at) === orderKey);
      });
    }
    const orderKey = topic.lite.orderKeys.get(command.liteTopic);
    if (orderKey === undefined) return { kind: 'liteMoved', waitingCount: 0 };
    const progress = topic.progress.get(`${command.group}/0`) ?? {
      nextOffset: 0,
      inFlight: [],
      waiting: [],
    };
    const isOther = (at: number) => orderKeyAt(topic, 0, at) !== orderKey;
    progress.inFlight = progress.inFlight.filter(({ queueOffset }) => isOther(queueOffset));
    const others = progress.waiting.filter((each) => each.orderKey !== orderKey);
    const firstOffset = command.queueOffset;
    const own = waitingIn(topic, 0, { orderKey, firstOffset }, min, progress.nextOffset);
    progress.waiting = [...others, ...own];
    return { kind: 'liteMoved', waitingCount: own[0]?.messageCount ?? 0 };
  }

  /** @param place of the command; where a log start may not go beyond */
  command(command: Command, place: CommandPlace): unknown {
    if (isOfHolds(command)) {
      const holds = this.topics.get(command.topic)?.holds ?? new HoldsModel();
      return holds.apply(command, place.end);
    }
    if (isOfPulling(command)) return this.#pulling(command);
    if (isOfLite(command)) return this.#lite(command);
    if (isOfAccess(command)) return this.access.apply(command);
    switch (command.kind) {
      case 'topicPut': {
        const before = this.topics.get(command.topic);
        const topic = before ?? new ModelTopic(command.atMs);
        topic.queueCount = Math.max(topic.queueCount, command.queueCount);
        topic.permission = command.permission;
        this.topics.set(command.topic, topic);
        return { kind: 'topicPut', created: before === undefined };
      }
      case 'topicDelete':
        return { kind: 'topicDeleted', existed: this.topics.delete(command.topic) };
      case 'groupPut':
        return { kind: 'groupPut', created: this.#putGroup(command) };
      case 'groupPolicyPut':
        return { kind: 'groupPolicyPut', existed: this.#putGroupPolicy(command) };
      case 'groupDelete':
        return { kind: 'groupDeleted', existed: this.#deleteGroup(command) };
      case 'redeliver':
        return { kind: 'redelivered', outcome: this.#redeliver(command) };
      case 'deadLetterCopied':
        this.#noteReplay(command);
        return { kind: 'deadLetterCopied' };
      case 'letterEnd':
        this.#endLetter(command);
        return { kind: command.kind };
      case 'quotaPut':
        this.quotas.set(quotaId(command), command.limit);
        return { kind: 'quotaPut' };
      case 'topicPurge':
        return this.#purge(command, place);
      case 'topicMaxRetentionPut':
      case 'groupExclusivePut':
      case 'topicExpiryPut':
        // test/broker/lite-choices.test.ts and topic-purge.test.ts look at what follows from them.
        return { kind: command.kind };
      case 'groupPausePut':
        // test/broker/group-pause.test.ts looks at what follows from it.
        return { kind: command.kind };
      case 'topicKeepPut':
      case 'keepDefaultPut':
      case 'originalNote':
        // test/broker/keep-unconsumed.test.ts looks at what follows from them.
        return { kind: command.kind };
      case 'messagesCarry':
        for (const { physicalOffset, queueOffset } of command.messages) {
          const found = this.topics.get(command.topic)?.queue(command.queueId)[queueOffset];
          if (found?.physicalOffset === physicalOffset) found.copyOffset = place.offset;
        }
        return { kind: command.kind };
      case 'queueThin': {
        const { beforeOffset, queueId } = command;
        const topic = this.topics.get(command.topic);
        const isReader = (group: string) => this.groups.has(group);
        const removed = topic?.removeBefore(beforeOffset, [queueId, queueId + 1], true, isReader);
        const messageCount = removed?.messageCount ?? 0;
        return { kind: 'queueThinned', isThinned: topic !== undefined, messageCount };
      }
      case 'userSecretRotate':
        // test/broker/secret-rotation.test.ts looks at what follows from it.
        return this.access.apply({ ...command, kind: 'userSecretPut' });
      case 'subscriptionPut':
      case 'readerPut':
      case 'broadcastRewind':
      case 'staleFilePut':
      case 'filtersPut':
      case 'broadcastOffsetsPut':
      case 'broadcastersForget':
      case 'epochEnter':
      case 'groupUse':
        // test/broker/true-lag.test.ts looks at what follows from it.
        return { kind: command.kind };
      case 'floorRaise':
      case 'topicLeave':
      case 'groupLeave':
        // Only large removals have them: test/broker/stepwise.test.ts compares those with a single entry.
        return { kind: command.kind };
      case 'accountInherit':
      case 'idCheck':
      case 'settingPut':
      case 'sentBack':
      case 'repeatsAdd':
      case 'historyPut':
      case 'spanRelease':
      case 'spanReset':
      case 'termRunsPut':
      case 'strandedPut':
      case 'resendAdvance':
      case 'nameInherit':
      case 'placementPut':
      case 'brokerGroupPut':
        return { kind: command.kind };
      case 'inboundAdvance':
        // test/broker/moved-holds.test.ts looks at its rows.
        return { kind: 'inboundAdvanced' };
      case 'queueSeal':
        return { kind: 'queuesSealed' };
      case 'queueAdopt':
        return { kind: 'queuesAdopted' };
      case 'catalogueBegin':
      case 'catalogueEnter':
      case 'catalogueClose':
      case 'catalogueAdvance':
        // test/broker/catalogue looks at what follows from them.
        return { kind: 'catalogueChanged' };
      case 'topicMovePut':
      case 'topicMoveEnd':
      case 'retirementPut':
        // test/broker/moves.test.ts looks at what follows from them.
        return { kind: 'movesChanged' };
      case 'standbyMarksPut':
        // test/admin/standby-lag.test.ts looks at what follows from it.
        return { kind: 'standbyMarksPut' };
      case 'archiveAdvance':
        // test/broker/retention.test.ts and business-day.test.ts look at what follows from these two.
        return { kind: 'archiveAdvanced' };
      case 'lossPut':
      case 'countsPut':
      case 'overridesPut':
      case 'reservationPut':
        // lost-group.test.ts, fixed-creation.test.ts and classic-scope.test.ts in test/broker/ look at what follows from them.
        return { kind: command.kind };
      case 'lossesMend':
        // test/broker/purge-undo.test.ts looks at what follows from it.
        return { kind: 'lossesMend' };
      case 'dayRulesPut':
        return { kind: 'dayRulesPut' };
      case 'exportAdvance':
        // src/cli/export/export.test.ts looks at what follows from it.
        return { kind: 'exportAdvanced' };
      case 'importAdvance':
        // test/broker/import.test.ts has the model of its rows.
        return { kind: 'importAdvanced' };
      case 'deliver':
        return { kind: 'delivered', accepted: this.#deliver(command) };
      case 'acknowledge':
        return {
          kind: 'acknowledged',
          outcomes: singly(command.deliveries).map((d) => this.#acknowledge(command, d)),
        };
      case 'changeInvisible':
        return { kind: 'invisibleChanged', outcome: this.#changeInvisible(command) };
      case 'offsetSave':
        return this.#saveOffset(command);
      case 'advanceLogStart':
        return this.#advanceLogStart(command, place);
      case 'orderBegin':
        return { kind: 'orderBegun', queueCount: this.#beginOrder(command.topic) };
      case 'priorityBegin':
        return { kind: 'priorityBegun', queueId: this.#beginPriority(command) };
      case 'topicTypesPut':
        return { kind: 'topicTypesPut', existed: this.#putTypes(command) };
      case 'topicRetentionPut': {
        const topic = this.topics.get(command.topic);
        if (topic !== undefined) topic.minRetentionMs = command.minRetentionMs;
        return { kind: 'topicRetentionPut', existed: topic !== undefined };
      }
      case 'admin':
        return { kind: 'adminApplied', ...this.admin.apply(command, place.index) };
      case 'checkpoint': {
        const index = LogIndex(place.index - 1);
        if (!this.checkpoints.includes(index)) this.checkpoints.push(index);
        this.checkpoints = this.checkpoints.slice(-CHECKPOINTS_KEPT_MAX);
        return { kind: 'checkpointMarked', index };
      }
      case 'checkpointClaim': {
        const { index } = command;
        return { kind: 'checkpointClaimed', index, isKnown: this.checkpoints.includes(index) };
      }
      default:
        return unreachable(command);
    }
  }

  #purge(command: CommandOfKind<'topicPurge'>, { offset }: CommandPlace) {
    const { topic: name, beforeOffset, fromQueueId, toQueueId } = command;
    const topic = this.topics.get(name) ?? new ModelTopic(0);
    const isByCopy = command.cause === 'age' || command.cause === 'size';
    return {
      kind: 'topicPurged',
      ...topic.removeBefore(Math.min(beforeOffset, offset), [fromQueueId, toQueueId], isByCopy),
    };
  }

  #putGroup({ group, maxAttempts, fifo, atMs }: CommandOfKind<'groupPut'>): boolean {
    const before = this.groups.get(group);
    const { createdAtMs = atMs, retry = null, deadLetterTopic = null } = before ?? {};
    const config = { group, maxAttempts, fifo, createdAtMs, retry, deadLetterTopic };
    this.groups.set(group, config);
    return before === undefined;
  }

  #putGroupPolicy(command: CommandOfKind<'groupPolicyPut'>): boolean {
    const before = this.groups.get(command.group);
    if (before === undefined) return false;
    const { firstDelayMs: firstMs, lastDelayMs: lastMs, deadLetterTopic, delaysMs } = command;
    const retry = firstMs === 0 ? null : { firstMs, lastMs, ...(delaysMs && { delaysMs }) };
    const policy = { retry, deadLetterTopic: deadLetterTopic === '' ? null : deadLetterTopic };
    this.groups.set(command.group, { ...before, ...policy });
    return true;
  }

  #deleteGroup({ group, withOffsets }: CommandOfKind<'groupDelete'>): boolean {
    for (const { progress, pulling } of withOffsets ? this.topics.values() : []) {
      const own = [...progress.keys()].filter((key) => key.startsWith(`${group}/`));
      for (const key of own) progress.delete(key);
      if (own.length > 0) pulling.forget(group);
    }
    return this.groups.delete(group);
  }

  #putTypes({ topic: name, messageTypes }: CommandOfKind<'topicTypesPut'>): boolean {
    const topic = this.topics.get(name);
    if (topic !== undefined) topic.messageTypes = [...new Set(messageTypes)].sort((a, b) => a - b);
    return topic !== undefined;
  }

  #beginOrder(name: string): number {
    const topic = this.topics.get(name);
    if (topic === undefined) return 0;
    topic.orderedCount ??= Math.min(topic.queueCount, ...topic.priorities.keys());
    return topic.orderedCount;
  }

  #beginPriority({ topic: name, priority }: CommandOfKind<'priorityBegin'>): number | null {
    const topic = this.topics.get(name);
    if (topic === undefined) return null;
    for (const [queueId, known] of topic.priorities) if (known === priority) return queueId;
    topic.priorities.set(topic.queueCount, priority);
    return topic.queueCount++;
  }

  #saveOffset({
    group,
    topic: name,
    queueId,
    queueOffset,
    isSkipping = false,
    keepsLater = false,
    cause,
  }: Extract<Command, { kind: 'offsetSave' }>) {
    const topic = this.#topicWithQueue(name, queueId);
    if (topic !== null) {
      const progress = progressOf(topic, group, queueId);
      const end = topic.queue(queueId).length;
      const min = this.minOf(topic, queueId);
      const before = Math.max(progress.nextOffset, min);
      const holds = ({ deliveryId }: { deliveryId: string }) =>
        cause === 'reset' && deliveryId.startsWith(HELD);
      if (keepsLater && before > queueOffset) {
        progress.inFlight = progress.inFlight.filter(
          (d) => d.queueOffset >= queueOffset || holds(d),
        );
        progress.waiting = progress.waiting.flatMap((waiting) =>
          waiting.firstOffset >= queueOffset
            ? waiting
            : waitingIn(topic, queueId, waiting, queueOffset, before),
        );
        return { kind: 'offsetSaved' };
      }
      progress.inFlight = progress.inFlight.filter(
        (d) => d.queueOffset < queueOffset && (!isSkipping || holds(d)),
      );
      progress.nextOffset = Math.max(min, Math.min(queueOffset, end));
      const isBack = progress.nextOffset < before && !isSkipping;
      progress.waiting = progress.waiting.flatMap((waiting) =>
        isBack ? waitingIn(topic, queueId, waiting, min, progress.nextOffset) : [],
      );
    }
    return { kind: 'offsetSaved' };
  }

  /** Offset of the first message that is still there, or of the next. */
  minOf(topic: ModelTopic, queueId: number): number {
    return topic.minOf(queueId);
  }

  #advanceLogStart(command: Extract<Command, { kind: 'advanceLogStart' }>, place: CommandPlace) {
    const { physicalOffset: offset, firstIndex: index } = command;
    const result = { kind: 'logStartAdvanced', advanced: false, messageCount: 0, deliveryCount: 0 };
    const { logStart } = this;
    if (offset <= logStart.offset || index <= logStart.index) return result;
    if (offset > place.offset || index > place.index) return result;
    if ([...this.topics.values()].some(({ holds }) => holds.needBefore(offset))) return result;
    result.advanced = true;
    this.logStart = { index, offset };
    for (const topic of this.topics.values()) {
      const { messageCount, deliveryCount } = topic.removeBefore(
        offset,
        [],
        command.reason !== 'loss',
      );
      result.messageCount += messageCount;
      result.deliveryCount += deliveryCount;
    }
    return result;
  }

  #topicWithQueue(name: string, queueId: number): ModelTopic | null {
    const topic = this.topics.get(name);
    return topic !== undefined && queueId < topic.queueCount ? topic : null;
  }

  #deliver(command: DeliverCommand): boolean[] {
    const accepted: boolean[] = [];
    for (const queue of command.queues) {
      const topic = this.#topicWithQueue(command.topic, queue.queueId);
      if (topic === null || topic.pulling.pulled.has(`${command.group}/${queue.queueId}`)) {
        for (const _ of singly(queue.deliveries)) accepted.push(false);
        continue;
      }
      const known = topic.progress.get(`${command.group}/${queue.queueId}`);
      const before = Math.max(known?.nextOffset ?? 0, this.minOf(topic, queue.queueId));
      const saysOrder = queue.passedCount > 0 || queue.waiting.length > 0;
      if (saysOrder && queue.nextOffset - queue.passedCount !== before) {
        for (const _ of singly(queue.deliveries)) accepted.push(false);
        continue;
      }
      const progress = progressOf(topic, command.group, queue.queueId);
      const end = topic.queue(queue.queueId).length;
      progress.nextOffset = before;
      for (const { queueOffset, attempt, deliveryId, ...marks } of singly(queue.deliveries)) {
        const earlier = progress.inFlight.find((d) => d.queueOffset === queueOffset);
        const isWaiting = progress.waiting.some(({ orderKey, firstOffset }) => {
          return (
            queueOffset >= firstOffset && orderKeyAt(topic, queue.queueId, queueOffset) === orderKey
          );
        });
        const ok =
          earlier === undefined
            ? (queueOffset >= before || isWaiting) && queueOffset < end
            : attempt === earlier.attempt + (earlier.isSuspended || marks.isSameAttempt ? 0 : 1);
        accepted.push(ok);
        if (!ok) continue;
        progress.inFlight = progress.inFlight.filter((d) => d !== earlier);
        progress.inFlight.push({
          queueOffset,
          deliveryId,
          attempt,
          invisibleUntilMs: command.invisibleUntilMs,
          clientId: command.clientId,
          autoRenew: command.autoRenew,
          attemptId: command.attemptId,
          firstDeliveredAtMs: earlier?.firstDeliveredAtMs ?? command.atMs,
          relay: command.relay,
          ...(marks.isSuspect && { isSuspect: true }),
          isSuspended: false,
        });
        progress.inFlight.sort((a, b) => a.queueOffset - b.queueOffset);
        progress.nextOffset = Math.max(progress.nextOffset, queueOffset + 1);
      }
      progress.nextOffset = Math.max(progress.nextOffset, Math.min(queue.nextOffset, end));
      leaveIn(progress, queue, before, command.atMs);
      for (const next of queue.waiting) {
        progress.waiting = progress.waiting.filter(({ orderKey }) => orderKey !== next.orderKey);
        const min = topic.minOf(queue.queueId);
        // A removal can overtake the command.
        if (next.firstOffset < min)
          progress.waiting.push(...waitingIn(topic, queue.queueId, next, min, progress.nextOffset));
        else if (next.messageCount > 0) progress.waiting.push(next);
      }
    }
    return accepted;
  }

  #redeliver(command: RedeliverCommand): string {
    const { attempts, group, queueId, queueOffset, atMs, physicalOffset } = command;
    const topic = this.topics.get(command.topic);
    const original = topic?.queue(queueId)[queueOffset];
    if (topic === undefined || original?.physicalOffset !== physicalOffset) return 'gone';
    if (original.isGone) return 'gone';
    if (attempts > 0) this.#noteReplay(command);
    const progress = topic.progress.get(`${group}/${queueId}`);
    const held = this.#find(group, command.topic, queueId, queueOffset)?.delivery;
    if (attempts === 0 && held?.deliveryId.startsWith(HELD)) {
      Object.assign(held, { deliveryId: 'replay', invisibleUntilMs: atMs });
      this.#noteReplay(command);
      return 'ok';
    }
    if (held !== undefined) held.attempt = Math.max(held.attempt, attempts);
    if (progress === undefined || held !== undefined) return 'held';
    if (queueOffset >= progress.nextOffset) return 'held';
    const isWaiting = progress.waiting.some(({ orderKey, firstOffset }) => {
      return queueOffset >= firstOffset && orderKeyAt(topic, queueId, queueOffset) === orderKey;
    });
    if (isWaiting) return 'held';
    progress.inFlight.push({
      queueOffset,
      attempt: attempts,
      deliveryId: 'replay',
      clientId: '',
      attemptId: '',
      invisibleUntilMs: atMs,
      autoRenew: false,
      firstDeliveredAtMs: atMs,
      relay: '',
      isSuspended: false,
    });
    progress.inFlight.sort((a, b) => a.queueOffset - b.queueOffset);
    this.#noteReplay(command);
    return 'ok';
  }

  #noteReplay(command: RedeliverCommand | DeadLetterCopiedCommand): void {
    const { deadLetterTopic, letterQueueId, letterOffset, atMs, runId } = command;
    const topic = this.topics.get(deadLetterTopic);
    if (topic?.queue(letterQueueId)[letterOffset] === undefined) return;
    topic.replays.set(`${letterQueueId}/${letterOffset}`, { atMs, runId });
  }

  #find(group: string, topicName: string, queueId: number, offset: number) {
    const progress = this.topics.get(topicName)?.progress.get(`${group}/${queueId}`);
    const delivery = progress?.inFlight.find((d) => d.queueOffset === offset);
    return progress === undefined || delivery === undefined ? null : { progress, delivery };
  }

  #endLetter(command: Extract<Command, { kind: 'letterEnd' }>): void {
    const { atMs, group, isDiscarded, letterOffset, queueId, queueOffset, topic } = command;
    const found = this.#find(group, topic, queueId, queueOffset);
    if (found?.delivery.deliveryId !== `${HELD} ${letterOffset}`) return;
    Object.assign(found.delivery, { deliveryId: 'replay', invisibleUntilMs: atMs });
    if (isDiscarded)
      found.progress.inFlight = found.progress.inFlight.filter((d) => d !== found.delivery);
  }

  #acknowledge(
    command: Extract<Command, { kind: 'acknowledge' }>,
    handle: AcknowledgedDelivery,
  ): string {
    const { group, holdingLetterIn = '', topic } = command;
    const found = this.#find(group, topic, handle.queueId, handle.queueOffset);
    if (found === null) return 'gone';
    if (found.delivery.deliveryId !== handle.deliveryId) return 'stale';
    const letterCount = this.topics.get(holdingLetterIn)?.queue(0).length ?? 0;
    const held = { deliveryId: `${HELD} ${letterCount - 1}`, attempt: 0, isSuspended: false };
    if (letterCount > 0) Object.assign(found.delivery, held);
    else found.progress.inFlight = found.progress.inFlight.filter((d) => d !== found.delivery);
    return 'ok';
  }

  #changeInvisible(command: ChangeInvisibleCommand): string {
    const { group, topic, queueId, queueOffset } = command;
    const found = this.#find(group, topic, queueId, queueOffset);
    if (found === null) return 'gone';
    if (found.delivery.deliveryId !== command.deliveryId) return 'stale';
    found.delivery.invisibleUntilMs = command.invisibleUntilMs;
    found.delivery.relay = '';
    if (command.newDeliveryId !== null) {
      found.delivery.deliveryId = command.newDeliveryId;
      found.delivery.autoRenew = false;
      found.delivery.isSuspended = command.isSuspended;
    }
    return 'ok';
  }
}

/** Messages for a member with another filter are in flight without a consumer, until one takes them or nobody wants them. */
function leaveIn(
  progress: ReturnType<typeof progressOf>,
  { left = [], unwanted = [] }: DeliverCommand['queues'][number],
  firstNew: number,
  atMs: number,
): void {
  const nobody = { deliveryId: 'left', attempt: 0, clientId: '', attemptId: '', relay: '' };
  const due = { invisibleUntilMs: atMs, firstDeliveredAtMs: atMs };
  for (const { queueOffset } of left) {
    const isHeld = progress.inFlight.some((each) => each.queueOffset === queueOffset);
    if (isHeld || queueOffset < firstNew || queueOffset >= progress.nextOffset) continue;
    progress.inFlight.push({
      queueOffset,
      ...nobody,
      ...due,
      autoRenew: false,
      isSuspended: false,
    });
  }
  progress.inFlight = progress.inFlight
    .filter(
      ({ deliveryId, queueOffset }) =>
        deliveryId !== 'left' || !unwanted.some((each) => each.queueOffset === queueOffset),
    )
    .sort((a, b) => a.queueOffset - b.queueOffset);
}
