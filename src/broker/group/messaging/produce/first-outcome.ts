/**
 * Whether an earlier copy of a message is still what its receipt promised. Only then may a repeated send get that receipt
 * and store nothing. A copy that was rolled back, recalled, purged or deleted with its topic promises nothing any more.
 */

import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { isHeld } from '../../../../protocol/message/message-record.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { isPassedOn } from '../../../../store/state/features/holds/outbound.ts';
import { HOLD_KIND, type Hold } from '../../../../store/state/tables/holds/hold-table.ts';
import { idTermOf } from '../../../../store/state/tables/messages/index-terms.ts';
import type { OutgoingMessage } from '../../../common/broker-api.ts';
import { RECENT_SENDS } from '../../../common/limits/produce.ts';
import { entryGroupOf, entryNodeIn, originOf } from '../../../common/message-identity.ts';
import { heldPlaceOf } from '../../core/messages/hold-records.ts';
import type { TransactionSettings } from '../../core/messages/transaction-limits.ts';
import { OUTCOMES } from '../transactions/end-transaction.ts';
import type { Attempt, MessagePlace } from './pending-send.ts';

export interface OutcomeContext {
  readonly state: DerivedState;
  readonly nowMs: number;
  readonly transactions: TransactionSettings;
}

/**
 * @param copies records with the sender and contents of the message, oldest first
 * @returns the receipts that still hold, oldest first
 */
export function firstOutcomesOf(
  { message, sender }: Attempt,
  copies: readonly StoredMessage[],
  context: OutcomeContext,
): readonly MessagePlace[] {
  const { state } = context;
  const { topic, messageId, isTraced: isClassic = false } = message;
  const queued = copies.filter((copy) => !isHeld(copy) && isInQueue(state, topic, copy));
  const passed = copies.filter((copy) => isHeld(copy) && isOutbound(state, topic, copy));
  const outcomes: MessagePlace[] = [];
  for (const copy of copies) {
    if (passed.includes(copy)) continue;
    const { queueId, queueOffset, physicalOffset, bornHost, bornTimestampMs } = copy;
    const nodes = [entryGroupOf(copy), sender ?? ''].map(entryNodeIn);
    const isSameNode = nodes[0] === nodes[1] || nodes.includes('');
    const isSameRequest = isSameNode && originOf(copy) === originOf(message);
    const first = {
      ...(!isSameRequest && { firstBornTimestampMs: bornTimestampMs }),
      ...(isClassic && { entryGroup: entryGroupOf(copy) }),
      ...(isClassic && !isSameRequest && { firstBornHost: bornHost }),
    };
    if (isHeld(copy)) {
      // A hold that retention copied forward keeps its original offset as its id.
      const holdId = state.holds.nameOf(topic, physicalOffset) ?? physicalOffset;
      const hold = state.holds.get(topic, holdId);
      const stands =
        hold === null
          ? wasDelivered(copy, [...queued, ...passed]) &&
            (isSameRequest || !mayBeCarried(state, message))
          : holdStands(hold, message, isSameRequest, context);
      if (stands)
        outcomes.push({ ...heldPlaceOf(state, { topic, messageId, holdId }, queueId), ...first });
    } else if (queued.includes(copy) && (isSameRequest || !wasHeld(message, copy, copies, state))) {
      const shown = state.shownQueue(topic, queueId).shown(queueOffset);
      outcomes.push({ queueId, queueOffset: shown, physicalOffset, ...first });
    }
  }
  return outcomes;
}

export function isOfOtherSend(first: MessagePlace | null): boolean {
  return first?.firstBornTimestampMs !== undefined;
}

/** A key that is equal for all copies that one classic send has stored. */
export function sendOf({ entryGroup, firstBornHost, firstBornTimestampMs }: MessagePlace): string {
  return `${entryGroup} ${firstBornHost} ${firstBornTimestampMs}`;
}

function isInQueue(state: DerivedState, topic: string, place: MessagePlace): boolean {
  const { queueId, queueOffset, physicalOffset } = place;
  return state.queueUnit(topic, queueId, queueOffset)?.physicalOffset === physicalOffset;
}

/** Whether the place is that of a held message on its way to the owner of its queue, or of one that has arrived there. */
function isOutbound(state: DerivedState, topic: string, place: MessagePlace): boolean {
  const holdId = state.holds.nameOf(topic, place.physicalOffset);
  const hold = holdId === null ? null : state.holds.get(topic, holdId);
  return hold?.holdKind === HOLD_KIND.outbound || isPassedOn(hold?.outcome);
}

function placesOfId(state: DerivedState, { topic, messageId }: OutgoingMessage) {
  return state.placesOfId(topic, idTermOf(messageId), RECENT_SENDS.sameIdMax);
}

/** A hold leaves no trace once it is delivered or purged. Only a copy in the queue proves delivery. */
function wasDelivered(held: StoredMessage, queued: readonly StoredMessage[]): boolean {
  return queued.some((copy) => originOf(copy) === originOf(held));
}

/** Whether retention may have copied the hold forward, which loses the place that its receipt named. */
function mayBeCarried(state: DerivedState, message: OutgoingMessage): boolean {
  const start = state.logStart.offset;
  return placesOfId(state, message).some(({ physicalOffset }) => physicalOffset < start);
}

/** Whether the copy reached its queue from a hold. No receipt names the place of such a copy. */
function wasHeld(
  message: OutgoingMessage,
  copy: StoredMessage,
  copies: readonly StoredMessage[],
  state: DerivedState,
): boolean {
  const { delayLevel = 0, delayMs = 0, deliverAtMs = 0 } = message;
  if (delayLevel > 0 || delayMs > 0) return true;
  if (deliverAtMs <= copy.bornTimestampMs) return false;
  // A send that reached the leader after its delivery time was never held.
  const isItsHold = (other: StoredMessage) => isHeld(other) && originOf(other) === originOf(copy);
  return copies.some(isItsHold) || mayBeCarried(state, message);
}

function holdStands(
  { holdId, holdKind, outcome, rounds, dueMs }: Hold,
  message: OutgoingMessage,
  isSameRequest: boolean,
  { state, nowMs, transactions }: OutcomeContext,
): boolean {
  if (holdKind === HOLD_KIND.ended) {
    const isCommittedCopy = (place: MessagePlace) =>
      place.physicalOffset > holdId &&
      (isInQueue(state, message.topic, place) || isOutbound(state, message.topic, place));
    return outcome === OUTCOMES.commit && placesOfId(state, message).some(isCommittedCopy);
  }
  if (holdKind === HOLD_KIND.delivery || isSameRequest) return true;
  // The producer starts its local transaction after this answer. A check before that ends would roll the message back,
  // so enough time must remain until the first check.
  const leftMsMin = (message.firstCheckAfterMs ?? transactions.firstCheckMs) / 2;
  return holdKind === HOLD_KIND.transaction && rounds === 0 && dueMs - nowMs >= leftMsMin;
}
