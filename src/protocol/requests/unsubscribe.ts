/** Ending a consumer group's subscription to one topic. */

import { LEVEL_OF } from '../level-of.ts';
import { onGroup } from '../security/access.ts';
import { field, flag, list, text, u64, type ValueOf } from '../wire/record-fields.ts';
import { actorOfRequest } from './account.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { idsIn, itemIds } from './item-ids.ts';

/** What the consumer group gives up in one broker group that has the subscription. */
const part = {
  brokerGroup: field(1, text),
  /** The messages that it has not finished, also in lite topics. */
  messageCount: field(2, u64),
  /** Those of them that are in flight, or wait for a retry in their own queue. */
  inFlightCount: field(3, u64),
  /** All messages that the topic has ever stored there. */
  storedCount: field(4, u64),
};

/** Refused while a member names the topic. The consumer group keeps its retry topic and its dead letters. */
export const groupUnsubscribe = defineRequest('groupUnsubscribe', 1029, {
  needs: ({ group }) => [onGroup(group, 'update')],
  since: LEVEL_OF.unsubscribe,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    isDryRun: field(3, flag),
    /** The plan that was confirmed. The request is refused if it would discard more, apart from what was stored since. */
    confirmed: field(4, list(part)),
    actor: actorOfRequest(5),
    ids: itemIds(41),
  },
  answer: answer('groupUnsubscribed', 1029, {
    /** Empty: there is no such subscription. */
    parts: field(1, list(part)),
    /** Only in the answer to a dry run. */
    ids: itemIds(41),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, parts: [...a.parts, ...b.parts], ...idsIn([a, b]) }),
});

export type UnsubscribedPart = ValueOf<typeof part>;
export type GroupUnsubscribeRequest = RequestOf<typeof groupUnsubscribe>;
