/** The key by which a topic with a period stores a message once (ADR-33). */
import { type StoredMessage, SYS_FLAG } from './message-record.ts';

export const ONCE_PROPERTY = {
  key: 'ONCE_KEY',
  /** The earliest time at which the key can have been sent. It is not stored. */
  since: 'ONCE_SINCE',
  /** The key's name in a record. An application that copies the properties of its input must not send that key again. */
  stored: 'ONCE_REF',
} as const;

export const ONCE_KEY_SIZE_BYTES_MAX = 128;

/** No word of KEYS begins like this, because the first byte ends the name of a property. */
export const ONCE_TERM_MARK = '\x01=';

/** The key under which the index finds the message. */
export function termOfOnceKey(key: string): string {
  return ONCE_TERM_MARK + key;
}

/** @returns null if the message does not occupy a key */
export function onceKeyOf({ properties, sysFlag }: StoredMessage): string | null {
  return (sysFlag & SYS_FLAG.keyed) === 0 ? null : (properties.get(ONCE_PROPERTY.stored) ?? null);
}

/** The user properties that carry a sender's key. */
export function oncePropertiesOf(key?: string, sinceMs?: number): Record<string, string> {
  return {
    ...(key !== undefined && { [ONCE_PROPERTY.key]: key }),
    ...(sinceMs !== undefined && { [ONCE_PROPERTY.since]: String(sinceMs) }),
  };
}
