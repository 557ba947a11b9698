/** When the retry of the classic Java client is rightly a second copy (docs/messages.md#classic-clients). */
import { KEYED_TOPICS, PLAIN_TOPICS } from '../../interop/helpers/keyed-clients.ts';
import type { Evidence, StoredPlace } from '../history/evidence.ts';
import type { OperationOf } from '../history/operation.ts';

const CLASSIC_TOPICS: readonly string[] = [KEYED_TOPICS.classic, PLAIN_TOPICS.classic];
/** An ordered send is repeated until the client has a new route, which takes up to 30 s. */
const RETRY_MS_MAX = 35_000;

/** @param copies one for each place of the message */
export function areRetriesInDoubt(
  { action, endMs }: OperationOf<'send'>,
  copies: readonly StoredPlace[],
  { faults, nodes }: Evidence,
): boolean {
  const isOnePerTry = new Set(copies.map(({ bornMs }) => bornMs)).size === copies.length;
  // A cut link stops no node. It only keeps the node of one try from telling the other what became of it.
  const isOnePerNode = new Set(copies.map(({ entryNode }) => entryNode)).size === copies.length;
  const troubles = [
    ...faults.filter(({ kind }) => kind === 'linkCut' && isOnePerNode),
    ...faults.filter(({ skipped, targets }) => skipped === null && targets.length > 0),
    ...nodes.flatMap(({ kind, atMs }) => (kind === 'ended' ? { beginMs: atMs, endMs: atMs } : [])),
  ];
  return (
    CLASSIC_TOPICS.includes(action.topic) &&
    isOnePerTry &&
    troubles.some((each) => each.beginMs <= endMs && endMs <= each.endMs + RETRY_MS_MAX)
  );
}
