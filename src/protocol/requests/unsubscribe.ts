/** Ending a consumer group's subscription to one topic. */

import { LEVEL_OF } from '../level-of.ts';
import { onGroup } from '../security/access.ts';
import { field, flag, list, text, type ValueOf } from '../wire/record-fields.ts';
import { actorOfRequest } from './account.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { discardsOfPlan } from './discards.ts';
import { idsIn, itemIds } from './item-ids.ts';

/** Refused while a member names the topic. The consumer group keeps its retry topic and its dead letters. */
export const groupUnsubscribe = defineRequest('groupUnsubscribe', 1029, {
  needs: ({ group }) => [onGroup(group, 'update')],
  since: LEVEL_OF.unsubscribe,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    isDryRun: field(3, flag),
    /** The plan that was confirmed. The request is refused if it would discard more, apart from what was stored since. */
    confirmed: field(4, list(discardsOfPlan)),
    actor: actorOfRequest(5),
    ids: itemIds(41),
  },
  answer: answer('groupUnsubscribed', 1029, {
    /** One for each broker group that has the subscription. */
    parts: field(1, list(discardsOfPlan)),
    /** Only in the answer to a dry run. */
    ids: itemIds(41),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, parts: [...a.parts, ...b.parts], ...idsIn([a, b]) }),
});

export type UnsubscribedPart = ValueOf<typeof discardsOfPlan>;
export type GroupUnsubscribeRequest = RequestOf<typeof groupUnsubscribe>;
