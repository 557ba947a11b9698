/** The topics of all broker groups with their queues, in pages of bounded size. */
import type { TopicDescription } from '../protocol/broker-api.ts';
import { LISTED_QUEUES_PER_PAGE } from './limits.ts';
import type { MqClient } from './mq-client.ts';
import type { CallOptions } from './routing-client.ts';

/** Yields the topics sorted by name. A broker group that has failed is not asked again. */
export async function* topicPages(
  client: MqClient,
  options: CallOptions,
): AsyncGenerator<readonly TopicDescription[]> {
  const groupCount = Math.max(1, (await client.brokerGroupNames()).length);
  const queueCountMax = Math.ceil(LISTED_QUEUES_PER_PAGE / groupCount);
  const exceptGroups = new Set<string>();
  const onSilentGroup: CallOptions['onSilentGroup'] = (brokerGroup, error) => {
    exceptGroups.add(brokerGroup);
    options.onSilentGroup?.(brokerGroup, error);
  };
  const how = { ...options, exceptGroups, ...(options.onSilentGroup && { onSilentGroup }) };
  for (let next: string | undefined = ''; next !== undefined;) {
    const page: { after: string; queueCountMax: number } = { after: next, queueCountMax };
    const { topics, until } = await client.askCatalogue({ kind: 'topicList', page }, how);
    yield topics
      .filter(({ topic }) => topic > page.after && topic <= (until ?? topic))
      .sort((a, b) => (a.topic < b.topic ? -1 : 1));
    next = until;
  }
}
