/** Types of messages by their numbers in the protocol of RocketMQ 5. Those in the log are for ever. */

export const MESSAGE_TYPES = {
  normal: 1,
  fifo: 2,
  delay: 3,
  transaction: 4,
  lite: 5,
  priority: 6,
} as const;

export type MessageType = keyof typeof MESSAGE_TYPES;

/** In a choice of types: all of them, also those to come. The protocol's "unspecified". */
export const ANY_TYPE = 0;

/** What a topic accepts for which nobody has chosen types. */
export const EVERY_TYPE: readonly number[] = Object.values(MESSAGE_TYPES);

/** The number itself for a type of a later version. */
export function messageTypeName(type: number): string {
  const found = Object.entries(MESSAGE_TYPES).find(([, number]) => number === type);
  return found?.[0] ?? String(type);
}
