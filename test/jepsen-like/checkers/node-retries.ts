/**
 * When the retry of the official Node.js client is rightly a second copy: worker threads can share its default id, so a node
 * may take two of its connections for two producers (docs/messages.md#repeated-sends).
 */
import type { Evidence, StoredPlace } from '../history/evidence.ts';
import type { OperationOf } from '../history/operation.ts';

/** The producer whose id has a UUID gets no excuse. */
const DEFAULT_ID_CLIENT = 'official-producer.';

/** @returns the first copy, if the message was sent during a fault and each of its copies is of another try */
export function firstOfTriesInDoubt(
  { action, client, endMs, startMs }: OperationOf<'send'>,
  copyCount: number,
  { faults, places }: Evidence,
): StoredPlace | null {
  if (copyCount < 2 || !client.startsWith(DEFAULT_ID_CLIENT)) return null;
  const copies = places.filter(({ id }) => id === action.messages[0]?.id);
  const isOnePerTry = new Set(copies.map(({ bornMs }) => bornMs)).size === copyCount;
  const isInFault = faults.some(
    (fault) => fault.skipped === null && fault.beginMs <= endMs && startMs <= fault.endMs,
  );
  const [first = null] = copies.sort((a, b) => a.physicalOffset - b.physicalOffset);
  return isOnePerTry && isInFault ? first : null;
}
