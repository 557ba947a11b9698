/** What consumers of lite topics ask. */
import { consumes } from '../security/access.ts';
import { field, flag, message, text, u64, type ValueOf } from '../wire/record-fields.ts';
import { listOf, orNull, word } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';

/** `tail`: the last `value` messages. `offset`: a message's offset. `time`: stored then or later. */
const place = {
  kind: field(1, word(['earliest', 'latest', 'offset', 'tail', 'time'])),
  /** Used by the last three kinds only. */
  value: field(2, u64),
};

/** Which lite topics of a topic a consumer subscribes to. */
export const liteSync = defineRequest('liteSync', 95, {
  needs: consumes,
  since: 2,
  fields: {
    topic: field(1, text),
    group: field(2, text),
    clientId: field(3, text),
    /** `replace`: subscribes to exactly these. `leave`: the consumer has shut down. */
    action: field(4, word(['add', 'remove', 'replace', 'leave'])),
    liteTopics: field(5, listOf(text)),
    /** Where the consumer group starts in the added lite topics; null: at its current offset. */
    from: field(6, orNull(message(place))),
  },
  answer: answer('liteSynced', 95, { hasChanged: field(1, flag) }),
  routeBy: ({ topic }) => ({ to: 'orderHome', topic }),
});

/** The leader tells the client's node that another consumer of the group has taken over the lite topic. */
export const liteLost = defineRequest('liteLost', 96, {
  needs: 'operator',
  since: 2,
  answeredBy: 'askedNode',
  repeat: 'never',
  fields: { clientId: field(1, text), liteTopic: field(2, text) },
  answer: answer('liteLossTold', 96, { isTold: field(1, flag) }),
  routeBy: 'askedGroup',
});

export type LiteLostRequest = RequestOf<typeof liteLost>;
export type LiteSyncRequest = RequestOf<typeof liteSync>;
export type LitePlace = ValueOf<typeof place>;
