/** Messages and offsets that are taken over from a running RocketMQ cluster, queue by queue (docs/migration.md). */
import {
  field,
  flag,
  list,
  queueOffset,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { body, optional } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';

/** How far one queue of RocketMQ has been taken over, and where its messages lie here. */
const progress = {
  /** Name of the broker there. */
  source: field(1, text),
  sourceQueueId: field(2, u32),
  queueId: field(3, u32),
  /** Offsets there: the first one that was taken over, and the next one to be. */
  sourceFirst: field(4, u64),
  sourceNext: field(5, u64),
  /** Offset here of the first one. The others follow it one by one, up to `unevenFrom`. */
  first: field(6, queueOffset),
  next: field(7, queueOffset),
  /** From this offset on there are other messages in between. Absent: nowhere. */
  unevenFrom: field(8, optional(queueOffset)),
};
export type ImportProgress = ValueOf<typeof progress>;

/**
 * Stores messages and the progress together. Nothing is stored unless the progress is where the caller believes it:
 * a repeated request, or a second importer, changes nothing and hears where it is.
 */
export const importMessages = defineRequest('importMessages', 85, {
  needs: 'operator',
  since: 2,
  fields: {
    topic: field(1, text),
    queueId: field(2, u32),
    source: field(3, text),
    sourceQueueId: field(4, u32),
    /** The next offset there, as the caller knows it. The first request for a queue says where it begins. */
    expected: field(5, u64),
    /** The next one after these messages. */
    sourceNext: field(6, u64),
    /** As RocketMQ stores them, one after the other. May be empty. */
    records: field(7, body),
  },
  answer: answer('messagesImported', 85, {
    isStored: field(1, flag),
    progress: field(2, list(progress)),
  }),
  routeBy: 'askedGroup',
});

export const importProgress = defineRequest('importProgress', 86, {
  needs: 'operator',
  since: 2,
  fields: { topic: field(1, text) },
  answer: answer('importProgress', 86, { progress: field(1, list(progress)) }),
  routeBy: 'askedGroup',
});

/** Moves a group to where it is there, and never back. */
export const importOffsets = defineRequest('importOffsets', 87, {
  needs: 'operator',
  since: 2,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    queues: field(
      3,
      list({ source: field(1, text), sourceQueueId: field(2, u32), sourceOffset: field(3, u64) }),
    ),
  },
  answer: answer('offsetsImported', 87, {
    queues: field(
      1,
      list({
        source: field(1, text),
        sourceQueueId: field(2, u32),
        queueId: field(3, u32),
        /** Where the group goes on here. */
        queueOffset: field(4, queueOffset),
        /** Messages that it has consumed there and gets here once more, because others lie in between. */
        repeatedCount: field(5, u64),
        /** Consumed there, and not taken over yet. */
        missingCount: field(6, u64),
        /** It was further already: it consumes here. */
        isAhead: field(7, flag),
      }),
    ),
  }),
  routeBy: 'askedGroup',
});

export type ImportMessagesRequest = RequestOf<typeof importMessages>;
export type ImportOffsetsRequest = RequestOf<typeof importOffsets>;
