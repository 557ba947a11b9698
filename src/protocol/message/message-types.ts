/** Message types, by their numbers in the RocketMQ 5 protocol. The log stores these numbers, so they never change. */

export const MESSAGE_TYPES = {
  normal: 1,
  fifo: 2,
  delay: 3,
  transaction: 4,
  lite: 5,
  priority: 6,
} as const;

export type MessageType = keyof typeof MESSAGE_TYPES;

/** In a choice of types, this value selects all of them, including future ones. The protocol calls it "unspecified". */
export const ANY_TYPE = 0;

/** What a topic accepts if no types were chosen. */
export const EVERY_TYPE: readonly number[] = Object.values(MESSAGE_TYPES);

/** Returns the number itself for a type of a later version. */
export function messageTypeName(type: number): string {
  const found = Object.entries(MESSAGE_TYPES).find(([, number]) => number === type);
  return found?.[0] ?? String(type);
}

/** A topic without configured types accepts all. */
export function acceptedTypes(topic: { messageTypes: readonly number[] }): readonly number[] {
  return topic.messageTypes.length === 0 ? EVERY_TYPE : topic.messageTypes;
}
