/**
 * Whether the cluster has a lost message after all: its producer got no answer and sent it again, another old log had
 * it too, or it was passed on with its queue. As for any repeated send, the id alone proves nothing, and in doubt the
 * message is stored twice.
 */

import { CorruptionError } from '../../../base/errors.ts';
import { mapBounded } from '../../../base/map-bounded.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../client/limits.ts';
import {
  CHECK_TIMES_PROPERTY,
  TRANSACTION_ID_PROPERTY,
} from '../../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../../protocol/message/message-record.ts';
import { isHeld } from '../../../protocol/message/message-record.ts';
import { REGION_PROPERTY } from '../../../protocol/message-contents.ts';
import { RECONCILE_LIMITS } from '../../../protocol/requests/reconcile.ts';
import { isFixed } from '../../../protocol/topic-layout.ts';
import { brokerGroups } from '../../../store/state/features/placement/broker-groups.ts';
import { HOLD_KIND } from '../../../store/state/tables/holds/hold-table.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { CLASSIC_REPEATS } from '../../common/limits.ts';
import { identityOfStored, isSameMessage, originOf } from '../../common/message-identity.ts';
import type { GroupContext } from '../context.ts';
import { queueOfHeld } from '../messages/hold-records.ts';
import { readMessageAt } from '../messages/message-reader.ts';
import type { LostRecord } from './lost-records.ts';

/** Searches the broker group that lost the message. Equal messages before the fork do not count: the lost leader knew them. */
export async function hasPresentCopy(
  context: GroupContext,
  lost: LostRecord,
  forkOffset: PhysicalOffset,
): Promise<boolean> {
  for await (const copy of equalsOf(context, lost, forkOffset)) {
    if (mayRepeat(copy, lost) && standsFor(context, copy, lost)) return true;
  }
  return false;
}

/** Searches another broker group. An application may send one message to each group on purpose, so more proof is needed. */
export async function hasForeignCopy(context: GroupContext, lost: LostRecord): Promise<boolean> {
  const { isUncommitted, message } = lost;
  for await (const copy of equalsOf(context, lost, 0)) {
    const isRetry = isUncommitted && copy.bornTimestampMs >= message.bornTimestampMs;
    if ((isRetry || isSameTry(copy, message)) && standsFor(context, copy, lost)) return true;
  }
  return false;
}

/** The records that an earlier run has made of the lost message, newest first. */
export async function resentCopiesOf(
  context: GroupContext,
  lost: LostRecord,
  forkOffset: PhysicalOffset,
): Promise<readonly StoredMessage[]> {
  const copies: StoredMessage[] = [];
  for await (const copy of equalsOf(context, lost, forkOffset)) {
    if (isSameTry(copy, lost.message)) copies.push(copy);
  }
  return copies;
}

/** @returns `found` for messages that another broker group has, else the error of a group that did not answer */
export async function copiesElsewhere<Lost extends LostRecord>(
  context: GroupContext,
  all: readonly Lost[],
): Promise<ReadonlyMap<Lost, 'found' | BrokerError>> {
  const byGroup = new Map<string, Lost[]>();
  for (const lost of all) {
    for (const name of holdersOf(context, lost)) {
      byGroup.set(name, [...(byGroup.get(name) ?? []), lost]);
    }
  }
  const verdicts = new Map<Lost, 'found' | BrokerError>();
  await mapBounded([...byGroup], GROUPS_AT_ONCE_MAX, async ([name, messages]) => {
    try {
      const request = { kind: 'lostCopies', messages } as const;
      const { places } = await context.brokerGroups().ask(name, request, RECONCILE_LIMITS.callMs);
      for (const lost of places.flatMap((at) => messages[at] ?? [])) verdicts.set(lost, 'found');
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const why = `Broker group ${name} may have a copy, and does not answer: ${error.message}`;
      for (const lost of messages) {
        if (!verdicts.has(lost)) verdicts.set(lost, new BrokerError('timeout', why));
      }
    }
  });
  return verdicts;
}

/** The other broker groups that may have a copy. For most messages there is none. */
function holdersOf(context: GroupContext, lost: LostRecord): readonly string[] {
  const { groupId, state } = context;
  const { form, hasEquals, isUncommitted, message } = lost;
  const [config, layout] = [state.topic(message.topic), state.layout(message.topic)];
  if (hasEquals || form === 'withdrawn' || config === null) return [];
  const queueId = form === 'plain' ? message.queueId : queueOfHeld(config, message);
  const spans = isFixed(layout) ? layout.placement.spans : [];
  const owners = spans.filter((span) => span.queueId === (queueId ?? span.queueId));
  const names = isUncommitted
    ? context.brokerGroups().groups
    : owners.map(({ brokerGroup }) => brokerGroup);
  const isLive = (brokerGroup: string) => !state.rows(brokerGroups).get({ brokerGroup })?.heir;
  return [...new Set(names)].filter((name) => name !== groupId && isLive(name));
}

/** Equal messages, newest first. Yields none if the lost log has the message more than once: no copy can then stand for it. */
async function* equalsOf(
  { replica, state }: GroupContext,
  { hasEquals, message }: LostRecord,
  fromOffset: number,
): AsyncGenerator<StoredMessage> {
  const lost = identityAsSent(message);
  if (lost === null || hasEquals) return;
  for (const offset of state.findByKey(lost.topic, lost.messageId, RECONCILE_LIMITS.sameIdMax)) {
    if (offset < fromOffset) return;
    const copy = await readMessageAt(replica.log, offset).catch(unlessDamaged);
    const found = copy === null ? null : identityAsSent(copy);
    if (copy !== null && found !== null && isSameMessage(lost, found)) yield copy;
  }
}

/** A classic application may send one message object again on purpose, after an OK. Other clients give it a new id. */
function mayRepeat(copy: StoredMessage, { isRecent, isUncommitted, message }: LostRecord): boolean {
  const isClassic = message.properties.has(REGION_PROPERTY);
  if (isUncommitted || isSameTry(copy, message) || !isClassic) return true;
  return isRecent && copy.bornTimestampMs - message.bornTimestampMs <= CLASSIC_REPEATS.retryMs;
}

function standsFor({ state }: GroupContext, copy: StoredMessage, lost: LostRecord): boolean {
  const { form, message } = lost;
  // The copy may be an equal message from before the fork that was carried forward or released since.
  if (form !== 'plain' && copy.bornTimestampMs < message.bornTimestampMs) return false;
  // A producer that committed had its answer, so a later send began another transaction.
  if (form === 'committed' && !isSameTry(copy, message)) return false;
  if (!isHeld(copy) || form === 'delayed') return true;
  // An ended transaction counts only by its message in a queue.
  const holdId = state.holds.nameOf(copy.topic, copy.physicalOffset);
  const hold = holdId === null ? null : state.holds.get(copy.topic, holdId);
  return hold !== null && hold.holdKind !== HOLD_KIND.ended;
}

function isSameTry(a: StoredMessage, b: StoredMessage): boolean {
  return originOf(a) === originOf(b);
}

/** The identity of the message without the properties that a commit adds. */
function identityAsSent(message: StoredMessage) {
  const properties = new Map(message.properties);
  properties.delete(TRANSACTION_ID_PROPERTY);
  properties.delete(CHECK_TIMES_PROPERTY);
  return identityOfStored({ ...message, properties });
}

/** The scrubber reports damage; here the record counts as another message. */
function unlessDamaged(error: unknown): null {
  if (!(error instanceof CorruptionError)) throw error;
  return null;
}
