/** Looking up messages and queues without consuming. */
import { LEVEL_OF } from '../level-of.ts';
import { onGroup, onTopic } from '../security/access.ts';
import {
  field,
  flag,
  list,
  physicalOffset,
  queueOffset,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { body, listOf, optional, orNull } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { followerOption, unconfirmedMark } from './follower-reads.ts';

/** Message records as they are in the log, one after the other. */
const records = { records: field(1, body), ...unconfirmedMark };

/** Finds messages by id or by a word of their keys, newest first. */
export const findByKey = defineRequest('findByKey', 67, {
  needs: ({ topic }) => [onTopic(topic, 'sub')],
  since: 2,
  answeredBy: 'replica',
  fields: {
    topic: field(1, text),
    key: field(2, text),
    countMax: field(3, u32),
    /** Range of the store time, inclusive. */
    fromMs: field(4, u64),
    toMs: field(5, u64),
    /** `client` and `askedNode` identify one query that a client sends to several nodes at once. */
    client: field(6, optional(text)),
    askedNode: field(7, optional(text)),
    /** As in `findByPlace`. */
    withWaiting: field(8, optional(flag)),
    ...followerOption,
  },
  answer: answer('found', 67, {
    ...records,
    /** For a fixed topic: the number of the broker group of each record. Added by the node that routes the request. */
    groupNumbers: field(3, optional(listOf(u32))),
  }),
  routeBy: 'askedGroup',
  byQueue: ({ topic }, isFixed) => isFixed(topic),
});

/** The broker group in whose log a physical offset lies; absent: the asked one. The node that routes the request removes it. */
export const groupNumber = optional(u32);

/** Finds a message by its physical offset, or by that of its held record. The answer is empty if no message is there. */
export const findByPlace = defineRequest('findByPlace', 68, {
  needs: 'operator',
  since: 2,
  answeredBy: 'replica',
  fields: {
    physicalOffset: field(1, physicalOffset),
    groupNumber: field(2, groupNumber, { since: 3 }),
    /** Finds only a held message, and leaves out its body. */
    isHeld: field(3, optional(flag)),
    /** Also finds a message that still waits for its time or its transaction. */
    withWaiting: field(4, optional(flag)),
    ...followerOption,
  },
  answer: answer('foundAt', 68, {
    ...records,
    /** Set if the message was passed on to this other broker group. */
    groupNumber: field(3, groupNumber),
  }),
  routeBy: 'askedGroup',
  byQueue: ({ groupNumber }) => groupNumber !== undefined,
});

/** The store host of the leader under whose broker name classic clients see a fixed topic. */
export const homeHost = defineRequest('homeHost', 1097, {
  needs: ({ topic }) => [onTopic(topic, 'sub')],
  since: LEVEL_OF.homeHost,
  fields: { topic: field(1, text) },
  answer: answer('homeHost', 1097, {
    storeHost: field(1, text),
    /** That of the asked broker group, if the leader is in another. Added by the node that routes the request. */
    groupNumber: field(2, groupNumber),
  }),
  routeBy: 'askedGroup',
  byQueue: ({ topic }, isFixed) => isFixed(topic),
});

const queueStats = {
  queueId: field(1, u32),
  minOffset: field(2, queueOffset),
  nextOffset: field(3, queueOffset),
  /** Store time of the last message; 0 if there is none. */
  lastStoredMs: field(4, u64),
  /** The consumer offset, and the store time of the message before it; 0 without a consumer group. */
  consumerOffset: field(5, queueOffset),
  consumedStoredMs: field(6, u64),
  /** A POP consumer would get a message now, if it passes the filter. */
  hasMessage: field(7, flag),
  /** Store time of the first message, and of the first that the group has not consumed; absent if there is none. */
  firstStoredMs: field(8, optional(u64)),
  waitingStoredMs: field(9, optional(u64)),
};

/** The offsets of a topic's queues, and a consumer group's progress in them. */
export const queueProgress = defineRequest('queueProgress', 69, {
  needs: ({ topic, group }) => [
    onTopic(topic, 'get', 'sub'),
    ...(group === null ? [] : [onGroup(group, 'get', 'sub')]),
  ],
  since: 2,
  fields: { topic: field(1, text), group: field(2, orNull(text)) },
  answer: answer('queueProgress', 69, {
    queues: field(1, list(queueStats)),
    /** For a fixed topic: the broker name under which classic clients see the queues. */
    home: field(2, optional(text)),
  }),
  routeBy: 'askedGroup',
  byQueue: ({ topic }, isFixed) => isFixed(topic),
});

/** Groups that have consumed from a topic. */
export const groupsOfTopic = defineRequest('groupsOfTopic', 71, {
  needs: ({ topic }) => [onTopic(topic, 'get')],
  since: 2,
  fields: { topic: field(1, text) },
  answer: answer('groupsOfTopic', 71, { groups: field(1, listOf(text)) }),
  routeBy: 'askedGroup',
});

export type QueueStats = ValueOf<typeof queueStats>;
export type FindByKeyRequest = RequestOf<typeof findByKey>;
