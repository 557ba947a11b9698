/** Which unconsumed messages retention will soon delete, and what holds retention back. */
import { onCluster, onTopic } from '../security/access.ts';
import { field, flag, list, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { optional, word } from './call-fields.ts';
import { type AnswerOf, answer, defineRequest } from './define-request.ts';

/** Entries of each list in the answer of one broker group. */
export const OUTLOOK_LISTED_MAX = 100;

const backlog = {
  topic: field(1, text),
  /** For dead letters, the group that has failed them. Empty: the topic has no consumer group. */
  group: field(2, text),
  of: field(3, word(['messages', 'deadLetters'] as const)),
  messageCount: field(4, u64),
};

/** The count covers all messages that expire within the warning period. */
const expiring = {
  ...backlog,
  /** When the first of these messages may be removed. */
  firstAtMs: field(5, u64),
};

/** Unconsumed messages of a topic that keeps them. */
const holder = {
  ...backlog,
  /** Store time of the oldest unconsumed message. */
  oldestMs: field(5, u64),
  /** The size of the log from that message on, with the messages of all topics. */
  heldBytes: field(6, u64),
  /** The retention of the log would have removed the oldest message by now. */
  isOverdue: field(7, flag),
  /** The backlog has waited for long, and is too large to be carried forward when it reaches the retention. */
  isLooming: field(9, optional(flag)),
  /** The consumer group has running members, and none of them names the topic. */
  isDropped: field(8, optional(flag)),
  /** The consumer group broadcasts, and the backlog is that of the member that is furthest behind. */
  isBroadcast: field(10, optional(flag)),
};

export const retentionOutlook = defineRequest('retentionOutlook', 1028, {
  needs: ({ topic }) => [topic === undefined ? onCluster('list') : onTopic(topic, 'get')],
  since: 3,
  fields: { topic: field(1, optional(text)) },
  answer: answer('retentionOutlook', 1028, {
    /** The soonest first. */
    expiring: field(1, list(expiring)),
    /** The count includes the entries that are not listed. */
    expiringCount: field(2, u32),
    /** The largest first. */
    holders: field(3, list(holder)),
    holderCount: field(4, u32),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => {
    const [allExpiring, allHolders] = [
      [...a.expiring, ...b.expiring],
      [...a.holders, ...b.holders],
    ];
    const expiring = summed(allExpiring, (x, y) => x.firstAtMs - y.firstAtMs);
    const holders = summed(allHolders, byWeight);
    return {
      ...a,
      expiring,
      expiringCount: a.expiringCount + b.expiringCount - (allExpiring.length - expiring.length),
      holders,
      holderCount: a.holderCount + b.holderCount - (allHolders.length - holders.length),
    };
  },
  isLong: true,
});

/** Small backlogs are overdue too while a large one holds the log, so among the overdue the count decides. */
export function byWeight(a: Holder, b: Holder): number {
  const rankOf = ({ isOverdue, messageCount }: Holder) => (isOverdue ? 1 + messageCount : 0);
  return rankOf(b) - rankOf(a) || b.heldBytes - a.heldBytes;
}

/** Keeps one entry for each backlog: the first in the order, with the message counts of all added up. */
function summed<Each extends Backlog>(
  all: readonly Each[],
  order: (a: Each, b: Each) => number,
): readonly Each[] {
  const byKey = new Map<string, Each>();
  for (const each of all.toSorted(order)) {
    const key = `${each.of} ${each.group} ${each.topic}`;
    const first = byKey.get(key);
    const messageCount = (first?.messageCount ?? 0) + each.messageCount;
    byKey.set(key, { ...(first ?? each), messageCount });
  }
  return [...byKey.values()];
}

export type Backlog = ValueOf<typeof backlog>;
export type Expiring = ValueOf<typeof expiring>;
export type Holder = ValueOf<typeof holder>;
export type Outlook = Omit<AnswerOf<typeof retentionOutlook>, 'kind'>;
