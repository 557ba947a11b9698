/** What broker groups ask each other so that a retry reaches the consumers that its consumer group has now. */
import { LEVEL_OF } from '../level-of.ts';
import { field, flag, text } from '../wire/record-fields.ts';
import { body, listOf, optional } from './call-fields.ts';
import { answer, defineRequest } from './define-request.ts';

/** How a consumer group has consumed from the asked broker group in the last minute. */
export const retryReaders = defineRequest('retryReaders', 2005, {
  needs: 'operator',
  since: LEVEL_OF.retryHandOver,
  fields: { group: field(1, text) },
  answer: answer('retryReaders', 2005, {
    /** POP or gRPC consumers have polled. */
    isPolled: field(1, flag),
    /** Includes the retry topic. */
    pulledTopics: field(2, listOf(text)),
  }),
  routeBy: 'namedGroup',
});

/** Whether the asked broker group may have delivered the message of which a consumer has sent its own copy. */
export const copySource = defineRequest('copySource', 2007, {
  needs: 'operator',
  since: LEVEL_OF.copySources,
  fields: { group: field(1, text), record: field(2, body) },
  answer: answer('copySource', 2007, {
    isSource: field(1, flag),
    /** An orderly consumer group has not finished a message with this id and body here. */
    isBlocked: field(2, optional(flag)),
  }),
  routeBy: 'namedGroup',
});
