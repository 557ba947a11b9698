/**
 * Which types of messages a client is told that a topic accepts. Java 5.0.5 does not start when a route names a type
 * that it does not know; clients that have priorities and lite topics refuse to send one where the route does not name it.
 */
import { MESSAGE_TYPES } from '../../../../protocol/message/message-types.ts';
import type { ClientSoftware } from '../dialing.ts';

/** The types that every client of RocketMQ 5 knows. */
const FIRST_TYPES: readonly number[] = [
  MESSAGE_TYPES.normal,
  MESSAGE_TYPES.fifo,
  MESSAGE_TYPES.delay,
  MESSAGE_TYPES.transaction,
];

/** The first version of a client, by its language, that can send a priority, or to a lite topic. */
const LATER_SINCE: ReadonlyMap<string, readonly [number, number, number]> = new Map([
  ['JAVA', [5, 2, 0]],
  ['PYTHON', [5, 1, 2]],
  // What the Node client calls itself.
  ['HTTP', [1, 0, 0]],
]);

export function typesKnownTo(software: ClientSoftware, types: readonly number[]) {
  const laterTypes = isSince(software) ? [MESSAGE_TYPES.lite, MESSAGE_TYPES.priority] : [];
  const known: readonly number[] = [...FIRST_TYPES, ...laterTypes];
  return types.filter((type) => known.includes(type));
}

function isSince({ language, version }: ClientSoftware): boolean {
  const since = LATER_SINCE.get(language);
  const [, ...parts] = /^v?(\d+)\.(\d+)\.(\d+)/.exec(version) ?? [];
  if (since === undefined || parts.length === 0) return false;
  for (const [at, least] of since.entries()) {
    const part = Number(parts[at]);
    if (part !== least) return part > least;
  }
  return true;
}
