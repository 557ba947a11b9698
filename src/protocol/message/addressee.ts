/** A copy that only one consumer group gets. All others pass over it, as if their filter had rejected it. */
import { MESSAGE_PROPERTY } from './message-properties.ts';
import { type StoredMessage, SYS_FLAG } from './message-record.ts';

/** Replaces the hash of the tag in the consume queue, so that the message is read before it is delivered. */
export const ADDRESSED_TAGS_CODE = 0x7fff_ffff;

export function addressedTo(group: string, message: StoredMessage): StoredMessage {
  const properties = new Map(message.properties);
  properties.set(MESSAGE_PROPERTY.addressee, `${message.topic} ${group}`);
  return { ...message, properties, sysFlag: message.sysFlag | SYS_FLAG.addressed };
}

/** @returns null if the message is for all groups. A retry or dead letter of it is, because it is in another topic. */
export function addresseeOf({ properties, sysFlag, topic }: StoredMessage): string | null {
  if ((sysFlag & SYS_FLAG.addressed) === 0) return null;
  const [named, group = null] = (properties.get(MESSAGE_PROPERTY.addressee) ?? '').split(' ');
  return named === topic ? group : null;
}

/** The failures of a message that POP consumers have had this often. Their attempts at an addressed retry go on from its count. */
export function failureCountOf(message: StoredMessage, attempts: number): number {
  const { reconsumeTimes } = message;
  return addresseeOf(message) === null
    ? reconsumeTimes + attempts
    : Math.max(reconsumeTimes, attempts);
}
