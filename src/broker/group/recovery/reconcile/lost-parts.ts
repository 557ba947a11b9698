/** What differs when a lost message is the part of a bundle. */
import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { bundleOfStored } from '../../../../protocol/bundles/bundle-records.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { RECONCILE_LIMITS } from '../../../../protocol/requests/reconcile.ts';
import { quoted } from '../../../common/names.ts';
import { type GroupContext, otherBrokerGroups } from '../../core/context.ts';
import { periodMsOf } from '../../messaging/once/period.ts';
import type { LostRecord } from './lost-records.ts';

/**
 * Treats a part that was stored before its due time as delayed. Parts travel to the broker group of a spread topic
 * before they are due.
 */
export function withDelayOfPart(lost: LostRecord): LostRecord {
  const { form, message } = lost;
  const dueMs = Number(message.properties.get(MESSAGE_PROPERTY.deliverAtMs));
  const isEarly = form === 'plain' && dueMs > message.storeTimestampMs;
  return isEarly && bundleOfStored(message) !== null ? { ...lost, form: 'delayed', dueMs } : lost;
}

/** @returns null unless the message is the part of a bundle with a key */
export function bundleKeyOf(message: StoredMessage): string | null {
  const key = message.properties.get(MESSAGE_PROPERTY.bundleKey);
  return key === undefined || bundleOfStored(message) === null ? null : key;
}

/**
 * Whether another bundle has taken the key that was lost with this part's bundle. That one has parts of its own.
 * @throws BrokerError
 */
export async function isSuperseded(context: GroupContext, part: StoredMessage): Promise<boolean> {
  const { brokerGroups, groupId, state } = context;
  const [key, bundle] = [bundleKeyOf(part), bundleOfStored(part)];
  if (key === null || bundle === null) return false;
  const { messageId, topic } = bundle;
  const topicId = state.layout(topic)?.placement.topicId ?? '';
  const request = { kind: 'keyHolders', topic, topicId, keys: [{ key, afterMs: 0 }] } as const;
  const answers = await mapBounded(
    [groupId, ...otherBrokerGroups(context)],
    GROUPS_AT_ONCE_MAX,
    (name) => brokerGroups().ask(name, request, RECONCILE_LIMITS.callMs),
  );
  const holders = answers.flatMap((answer) => answer.holders);
  if (holders.some((holder) => holder.messageId === messageId)) return false;
  // After the idempotency window, the key may rightly belong to another bundle.
  const untilMs = Math.min(part.bornTimestampMs, part.storeTimestampMs) + periodMsOf(state, topic);
  const rival = holders.find(
    ({ storedMs }) => storedMs > part.storeTimestampMs && storedMs < untilMs,
  );
  if (rival?.stage !== 'undecided') return rival !== undefined;
  throw brokerError('onceUndecided', { key: quoted(key), messageId: rival.messageId });
}
