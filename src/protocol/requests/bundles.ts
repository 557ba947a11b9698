/** The requests about bundles (ADR-42). */
import { LEVEL_OF } from '../level-of.ts';
import { onTopic } from '../security/access.ts';
import { field, list, text, u32 } from '../wire/record-fields.ts';
import { listOf } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { receipt, sendFields, withNamedHandles } from './produce.ts';

/** A send of one message, whose expanded body lists the parts. The receipt is that of the bundle. */
export const sendBundle = defineRequest('sendBundle', 2042, {
  stream: 'writes',
  needs: ({ messages, topics }) =>
    [...messages.map(({ topic }) => topic), ...topics].map((topic) => onTopic(topic, 'pub')),
  since: LEVEL_OF.bundles,
  fields: {
    ...sendFields,
    /** The leader refuses a part for another topic. */
    topics: field(20, listOf(text)),
  },
  answer: answer('bundleSent', 2042, { receipts: field(1, list(receipt)) }),
  routeBy: ({ messages }) => ({ to: 'holder', topic: messages[0]?.topic ?? '' }),
  nameHandles: withNamedHandles,
  traceAs: ({ messages }) => ({ operation: 'store', messages }),
});

/** Answers when what the asked broker group is passing on for these queues has arrived. */
export const outboundAwait = defineRequest('outboundAwait', 2043, {
  needs: 'operator',
  since: LEVEL_OF.bundles,
  fields: {
    /** `ANY_QUEUE` stands for all queues of the topic. */
    queues: field(1, list({ topic: field(1, text), queueId: field(2, u32) })),
    /** How many broker groups have asked in turn. */
    hopCount: field(2, u32),
  },
  answer: answer('outboundArrived', 2043, {}),
  routeBy: 'namedGroup',
});

export type SendBundleRequest = RequestOf<typeof sendBundle>;
export type OutboundAwaitRequest = RequestOf<typeof outboundAwait>;
