import { onTopic } from '../security/access.ts';
import {
  field,
  flag,
  list,
  message,
  physicalOffset,
  text,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { actorOfRequest } from './account.ts';
import { optional } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { discardsOfPlan } from './discards.ts';
import { itemIds } from './item-ids.ts';

const purgePlan = {
  /** Messages before this place in the log are purged. */
  beforeOffset: field(1, physicalOffset),
  messageCount: field(2, u64),
  /** Held messages of the topic, whatever their age. */
  delayedCount: field(3, u64),
  openTransactionCount: field(4, u64),
  /** Consumer groups that would lose messages. Those in flight are among the unconsumed. */
  groups: field(
    5,
    list({ group: field(1, text), unconsumedCount: field(2, u64), inFlightCount: field(3, u64) }),
  ),
  /** The cluster's archive, if it has one. `keyFile` is the archiver's, or empty. `atMs` is the time of the plan. */
  archive: field(
    6,
    optional(message({ url: field(1, text), keyFile: field(2, text), atMs: field(3, u64) })),
  ),
  /** The losses of `groups` by state, to be sent back with the purge. Version 0.6.0 gives none, and checks none. */
  confirmed: field(7, optional(message(discardsOfPlan))),
};

/** What a purge would remove. One plan for each broker group. */
export const topicPurgePlan = defineRequest('topicPurgePlan', 73, {
  needs: ({ topic }) => [onTopic(topic, 'get')],
  since: 2,
  fields: { topic: field(1, text), storedBeforeMs: field(2, optional(u64)) },
  answer: answer('topicPurgePlanned', 73, { plans: field(1, list(purgePlan)) }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, plans: [...a.plans, ...b.plans] }),
  locate: (part, mark) => ({ ...part, plans: mark(part.plans) }),
  isLong: true,
});

/** Takes the offset from a plan, so a repeated request never removes messages that were sent meanwhile. */
export const topicPurge = defineRequest('topicPurge', 74, {
  needs: ({ topic }) => [onTopic(topic, 'delete')],
  since: 2,
  fields: {
    topic: field(1, text),
    beforeOffset: field(2, physicalOffset),
    withDelayed: field(3, flag),
    actor: actorOfRequest(4),
    confirmed: field(5, optional(message(discardsOfPlan))),
    ids: itemIds(41),
  },
  answer: answer('topicPurged', 74, {}),
  routeBy: 'namedGroup',
});

export type PurgePlan = ValueOf<typeof purgePlan>;
export type TopicPurgePlanRequest = RequestOf<typeof topicPurgePlan>;
export type TopicPurgeRequest = RequestOf<typeof topicPurge>;
