/** Finds the messages of a purge in an archive, by the places that the account has recorded. */
import { NO_ORDER } from '../../../protocol/message/message-group.ts';
import type { LostPlaces } from '../../../protocol/requests/account.ts';
import type { TermRun } from '../../../protocol/requests/reconcile.ts';
import { topicOfLiteHome } from '../../../protocol/reserved-topics.ts';
import type { Archive } from '../archive.ts';
import { groupOfStream } from '../format/records.ts';
import { TIME_SLACK_MS } from '../limits.ts';
import { type ArchivedMessage, messagesOf } from './messages.ts';
import type { Extent } from './moment.ts';

export interface Purged {
  readonly brokerGroup: string;
  readonly queueId: number | null;
  readonly isLite?: boolean | undefined;
  readonly lastAtMs: number;
  readonly places: LostPlaces;
}

export function hasReached({ groups }: Extent, { brokerGroup, places }: Purged): boolean {
  return (groups.get(brokerGroup)?.to.end ?? 0) > places.lastOffset;
}

/**
 * Yields the messages that are not yet put back, each with its losses.
 * @param terms by broker group. The archive also has the messages that a failover has lost, at the same offsets.
 */
export async function* purgedMessagesOf<Loss extends Purged>(
  archive: Archive,
  extent: Extent,
  { losses, topic }: { readonly topic: string; readonly losses: readonly Loss[] },
  terms: ReadonlyMap<string, readonly TermRun[]>,
): AsyncGenerator<ArchivedMessage & { readonly losses: readonly Loss[] }> {
  const byQueue = new Map<string, Loss[]>();
  let [fromMs, toMs] = [Number.POSITIVE_INFINITY, 0];
  for (const loss of losses) {
    const queue = `${loss.brokerGroup} ${loss.isLite === true} ${loss.queueId}`;
    if (byQueue.get(queue)?.push(loss) === undefined) byQueue.set(queue, [loss]);
    fromMs = Math.min(fromMs, Math.max(0, loss.places.firstStoredMs - TIME_SLACK_MS));
    toMs = Math.max(toMs, loss.lastAtMs + TIME_SLACK_MS);
  }
  if (losses.length === 0) return;
  // The caller detects a relevant gap from its counts.
  for await (const each of messagesOf(archive, extent, topic, { fromMs, toMs, onGap: () => {} })) {
    const { index, message, stream, term } = each;
    const origin = groupOfStream(stream);
    if (terms.get(origin)?.some((run) => run.term > term && run.firstIndex <= index)) continue;
    const queue = `${origin} ${topicOfLiteHome(message.topic) !== null} ${message.queueId}`;
    const found = byQueue.get(queue)?.filter(({ places }) => isLeftIn(places, each)) ?? [];
    if (found.length > 0) yield { ...each, losses: found };
  }
}

function isLeftIn(places: LostPlaces, { message, orderKey }: ArchivedMessage): boolean {
  const { doneOffset, firstOffset, lastOffset, runs } = places;
  const { physicalOffset, queueOffset } = message;
  if (physicalOffset < Math.max(firstOffset, doneOffset) || physicalOffset > lastOffset)
    return false;
  return runs.some(
    (run) =>
      run.from <= queueOffset &&
      queueOffset < run.end &&
      (run.orderKey === NO_ORDER || run.orderKey === orderKey),
  );
}
