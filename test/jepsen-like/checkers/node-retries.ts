/**
 * When the retry of the official Node.js client is rightly a second copy: worker threads can share its default id, so a node
 * may take two of its connections for two producers (docs/messages.md#repeated-sends).
 */
import type { Evidence } from '../history/evidence.ts';
import { isVerb } from '../history/operation.ts';
import type { Sightings } from './sightings.ts';

/** The producer whose id has a UUID gets no excuse. */
const DEFAULT_ID_CLIENT = 'official-producer.';

/** @returns topic and id of each message that has one copy for each of several tries, and was sent during a fault */
export function nodeRetriesInDoubt(
  { faults, operations, places }: Evidence,
  { placesOf }: Sightings,
): readonly string[] {
  const injected = faults.filter(({ skipped }) => skipped === null);
  return operations.filter(isVerb('send')).flatMap(({ action, client, endMs, startMs }) => {
    const id = action.messages[0]?.id;
    const name = `${action.topic} ${id}`;
    const copyCount = placesOf.get(name)?.size ?? 0;
    if (copyCount < 2 || !client.startsWith(DEFAULT_ID_CLIENT)) return [];
    // Each try has its own born time.
    const tries = new Set(places.filter((place) => place.id === id).map(({ bornMs }) => bornMs));
    const isInFault = injected.some((fault) => fault.beginMs <= endMs && startMs <= fault.endMs);
    return isInFault && tries.size === copyCount ? [name] : [];
  });
}
