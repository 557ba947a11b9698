/** The request behind RocketMQ's request-reply messaging. */

import { onTopic } from '../security/access.ts';
import { field, flag, text, u32, u64 } from '../wire/record-fields.ts';
import { body } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';

/** A reply to a message whose producer waits for it. It is passed on to that client, and not stored. */
export const reply = defineRequest('reply', 70, {
  needs: ({ topic }) => [onTopic(topic, 'pub')],
  since: 2,
  answeredBy: 'askedNode',
  repeat: 'never',
  fields: {
    clientId: field(1, text),
    producerGroup: field(2, text),
    topic: field(3, text),
    /** The properties as the sender wrote them. */
    properties: field(4, text),
    body: field(5, body),
    sysFlag: field(6, u32),
    userFlag: field(7, u32),
    bornTimestampMs: field(8, u64),
    bornHost: field(9, text),
    /** Another node has forwarded the reply, so it is not forwarded again. */
    isLast: field(10, flag),
  },
  answer: answer('replied', 70, { isTaken: field(1, flag) }),
  routeBy: 'requester',
});

export type ReplyRequest = RequestOf<typeof reply>;
