/** How the leader and the classic ports name the first send of a duplicate when they ask about its answer. */
import { crc32 } from '../../base/crc32.ts';
import { PhysicalOffset } from '../../base/units.ts';
import type { OutgoingMessage, SendReceipt } from './broker-api.ts';
import { MESSAGE_LIMITS } from './limits/messages.ts';
import { entryNodeIn, originOf } from './message-identity.ts';

type Duplicate = Omit<SendReceipt, 'duplicate'>;

/** The first message stands for a batch. @param entry ends with the mark of the node that took the send, if there is one */
export function nameOfSend(
  sent: Pick<OutgoingMessage, 'messageId' | 'bornHost' | 'bornTimestampMs'>,
  entry: string,
): string {
  // An id may be too long to be valid.
  const messageId = sent.messageId.slice(0, MESSAGE_LIMITS.messageIdLengthMax);
  return `${originOf(sent)}${entryNodeIn(entry)} ${messageId}`;
}

export function nameOfFirstSend(duplicate: Duplicate): string {
  const { messageId, firstBornHost = '', firstBornTimestampMs = 0, entryGroup = '' } = duplicate;
  const first = { messageId, bornHost: firstBornHost, bornTimestampMs: firstBornTimestampMs };
  return nameOfSend(first, entryGroup);
}

/**
 * The key under which the nodes of `teller` remember a receipt that a node of `ownGroup` has received. The logs of all
 * broker groups use the same offsets, so those of other groups are shifted. A collision only stores a retry twice,
 * whereas two keys for one copy could lose a message.
 */
export function toldKeyOf(receipt: Duplicate, ownGroup: string, teller = ownGroup): PhysicalOffset {
  const { physicalOffset, brokerGroup = ownGroup } = receipt;
  if (brokerGroup === teller) return physicalOffset;
  const shift = crc32(Buffer.from(brokerGroup)) * 2 ** 20;
  return PhysicalOffset((physicalOffset % 2 ** 52) + shift);
}

/** The broker group at which the first send entered the cluster; null if its stored record does not say. */
export function tellerOf({ brokerGroup, entryGroup }: Duplicate, ownGroup: string): string | null {
  if (entryGroup === undefined) return brokerGroup === undefined ? ownGroup : null;
  return entryGroup.split('/')[0] || (brokerGroup ?? ownGroup);
}
