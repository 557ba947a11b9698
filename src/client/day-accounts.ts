/** The account and the losses of every topic on one business day. */
import { BrokerError } from '../protocol/broker-api.ts';
import { ACCOUNT_LIMITS } from '../protocol/requests/account.ts';
import {
  type AccountSource,
  type ClusterAccount,
  type ClusterLosses,
  readAccount,
  readLosses,
} from './cluster-account.ts';

/** Most queues in one page of the topic list. */
const LISTED_QUEUES_MAX = 4_096;

export interface TopicDay {
  readonly topic: string;
  readonly isBalanced: boolean;
  /** null: the topic has been deleted. */
  readonly account: ClusterAccount | null;
  readonly losses: ClusterLosses;
}

/** The business day according to the first broker group that answers. */
export async function todayOf({ ask, brokerGroups }: AccountSource): Promise<number> {
  const [first = '', ...others] = brokerGroups;
  try {
    return (await ask(first, { kind: 'accountDay', lossDay: null, afterTopic: '' })).today;
  } catch (error) {
    if (!(error instanceof BrokerError) || others.length === 0) throw error;
    return todayOf({ ask, brokerGroups: others });
  }
}

/** Yields the topics sorted by name. Every broker group must answer. */
export async function* topicDaysOf(
  { ask, brokerGroups }: AccountSource,
  day: number,
): AsyncGenerator<TopicDay> {
  const source = { ask, brokerGroups };
  const topics = new Set<string>();
  for (const brokerGroup of brokerGroups) {
    for (let after: string | undefined = ''; after !== undefined;) {
      const page: { after: string; queueCountMax: number } = {
        after,
        queueCountMax: LISTED_QUEUES_MAX,
      };
      const listed = await ask(brokerGroup, { kind: 'topicList', withoutQueues: true, page });
      for (const { topic } of listed.topics) topics.add(topic);
      after = listed.until;
    }
    let afterTopic = '';
    do {
      const lost = await ask(brokerGroup, { kind: 'accountDay', lossDay: day, afterTopic });
      for (const topic of lost.topics) topics.add(topic);
      afterTopic = lost.next;
    } while (afterTopic !== '');
  }
  for (const topic of [...topics].sort()) {
    const query = { topic, group: null, day };
    const account = await readAccount(source, query).catch((error: unknown) =>
      error instanceof BrokerError && error.code === 'topicNotFound' ? null : Promise.reject(error),
    );
    const losses = await readLosses(
      source,
      query,
      ACCOUNT_LIMITS.keptLossCount * brokerGroups.length,
    );
    yield { topic, isBalanced: account?.balanced ?? true, account, losses };
  }
}
