/** `GET /api/browse` reads one page of a topic's messages from its queues. */
import { QueueOffset } from '../../../../base/units.ts';
import type { BrowsePage } from '../../../../page/api-released.ts';
import { offsetBefore } from '../../../../protocol/fork-offsets.ts';
import { API_LIMITS } from '../limits.ts';
import { askEach } from './lists.ts';
import { withViews } from './message-views.ts';
import type { PageSources } from './page-sources.ts';

const { callMs, messagesMax } = API_LIMITS;
/** For the latest messages of a topic, only this many of its most recently written queues are read. */
const BROWSED_QUEUES_MAX = 32;

/** The queues of a topic that have messages, by broker group and id. A fixed queue appears once for each holder. */
export async function filledQueues({ cluster }: PageSources, topic: string) {
  const request = { kind: 'queueProgress', topic, group: null } as const;
  const { parts, silent } = await askEach(cluster, async (brokerGroup) => {
    const { queues } = await cluster.ask(brokerGroup, request, API_LIMITS.callMs);
    return queues.map((queue) => ({ ...queue, brokerGroup }));
  });
  const queues = parts.flat().filter(({ minOffset, nextOffset }) => nextOffset > minOffset);
  return { queues, silent };
}

/** Messages from a given time, oldest first; or the latest, newest first. */
export async function browse(
  sources: PageSources,
  topic: string,
  atMs: number | null,
): Promise<BrowsePage> {
  const { cluster } = sources;
  const { queues, silent } = await filledQueues(sources, topic);
  const recent = queues.filter(({ lastStoredMs }) => lastStoredMs >= (atMs ?? 0));
  const chosen = recent
    .sort((a, b) => b.lastStoredMs - a.lastStoredMs)
    .slice(0, BROWSED_QUEUES_MAX);
  const pages = await Promise.all(
    chosen.map(async ({ brokerGroup, minOffset, nextOffset, queueId }) => {
      const place = { topic, queueId };
      const back = (queueOffset: QueueOffset, backCount: number) =>
        cluster.ask(
          brokerGroup,
          { kind: 'messageBrowse', ...place, queueOffset, backCount, countMax: 0 },
          callMs,
        );
      const from =
        atMs === null
          ? Math.max(minOffset, await offsetBefore(nextOffset, messagesMax, back))
          : (await cluster.ask(brokerGroup, { kind: 'offsetAtTime', ...place, atMs }, callMs))
              .queueOffset;
      const page = { ...place, queueOffset: QueueOffset(from), countMax: messagesMax };
      const found = await cluster.ask(brokerGroup, { kind: 'messageBrowse', ...page }, callMs);
      return found.messages.map((message) => ({ brokerGroup, message }));
    }),
  );
  const byTime = pages
    .flat()
    .sort((a, b) => a.message.storeTimestampMs - b.message.storeTimestampMs);
  const shown = atMs === null ? byTime.slice(-messagesMax).reverse() : byTime.slice(0, messagesMax);
  const found = shown.map((each) => ({ ...each, heldUntilMs: null, groups: [] }));
  // The latest messages are all in the queues that were written last.
  const unreadQueueCount = atMs === null ? 0 : recent.length - chosen.length;
  return { messages: await withViews(sources, found), unreadQueueCount, silent };
}
