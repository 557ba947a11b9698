/** Ending a consumer group's subscription to one topic. */

import { LEVEL_OF } from '../level-of.ts';
import { onGroup } from '../security/access.ts';
import { field, flag, list, message, text, type ValueOf } from '../wire/record-fields.ts';
import { actorOfRequest } from './account.ts';
import { listOf, optional } from './call-fields.ts';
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
    /** Only these broadcasting members leave. A dry run for none tells which there are. */
    only: field(6, optional(message({ clientIds: field(1, listOf(text)) }))),
    ids: itemIds(41),
  },
  answer: answer('groupUnsubscribed', 1029, {
    /** One for each broker group that has the subscription. */
    parts: field(1, list(discardsOfPlan)),
    /** The members of a broadcasting group. One that runs may seem stopped to a broker group that it no longer reads. */
    members: field(2, optional(list({ clientId: field(1, text), isRunning: field(2, flag) }))),
    /** Only in the answer to a dry run. */
    ids: itemIds(41),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({
    ...a,
    parts: [...a.parts, ...b.parts],
    members: [...(a.members ?? []), ...(b.members ?? [])],
    ...idsIn([a, b]),
  }),
});

export type UnsubscribedPart = ValueOf<typeof discardsOfPlan>;
export type GroupUnsubscribeRequest = RequestOf<typeof groupUnsubscribe>;
