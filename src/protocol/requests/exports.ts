/** What `mq-raft export` and `mq-raft import --verify` ask of a broker group. All offsets are local ones, which are dense. */
import { LEVEL_OF } from '../level-of.ts';
import { isLiteHome } from '../reserved-topics.ts';
import { field, flag, list, message, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { body, listOf, optional, orNull } from './call-fields.ts';
import { type AnswerOf, answer, defineRequest, type RequestOf } from './define-request.ts';
import { importedQueue } from './imports.ts';

export const EXPORT_LIMITS = {
  /** A survey begins a new page after this many queues and positions of consumer groups. */
  surveyRowsMax: 10_000,
  /** A read ends at either bound, and has at least one message. */
  readCountMax: 1_024,
  readSizeBytesMax: 1024 * 1024,
  savedRowsMax: 1_000,
  noteLengthMax: 1_024,
} as const;

/** RocketMQ has no counterpart of the topic that stores lite topics, and keeps traces of its own. */
export function isExportable(topic: string): boolean {
  return !isLiteHome(topic) && !topic.startsWith('RMQ_SYS_');
}

const run = {
  /** Each start of the command takes a higher number, which ends the earlier runs. */
  number: field(1, u64),
  /** Part of the mark of each exported message. It is drawn once, and distinguishes this cluster from any other. */
  exportId: field(2, text),
};

const note = {
  next: field(1, u64),
  /** Only the export reads this text. */
  note: field(2, text),
};

/**
 * With an empty `group`, `next` is the first offset of the queue that is not exported. With a group, it is the position
 * from which that group's offsets at RocketMQ were set.
 */
export const exportRow = {
  ...note,
  topicNumber: field(3, u32),
  queueId: field(4, u32),
  group: field(5, text),
};

const position = {
  group: field(1, text),
  /** The first message that the group has not finished. */
  first: field(2, u64),
  /** The first message that the group has not been given. */
  next: field(3, u64),
  /** The unfinished messages between the two. */
  openCount: field(4, u64),
  /** `next` of the group's `exportRow`. */
  exportedFirst: field(5, orNull(u64)),
};

const queue = {
  queueId: field(1, u32),
  min: field(2, u64),
  next: field(3, u64),
  /** For a fixed queue: the spans that this broker group stores, in order. `end` is null while one is open. */
  spans: field(4, list({ epoch: field(1, u32), end: field(2, orNull(u64)) })),
  /** For each earlier incarnation, the offset from which its messages were lost in a failover. */
  lostFrom: field(5, listOf(u64)),
  exported: field(6, orNull(message(note))),
  groups: field(7, list(position)),
};

const topic = {
  topic: field(1, text),
  /** A topic that is deleted and created again has a higher number. */
  topicNumber: field(2, u32),
  createdAtMs: field(3, u64),
  messageTypes: field(4, listOf(u32)),
  isFixed: field(5, flag),
  isClosed: field(6, flag),
  hasOrder: field(7, flag),
  /** Messages that are in no queue yet. */
  delayedCount: field(8, u64),
  transactionCount: field(9, u64),
  /** Consumer groups whose members keep their own offsets. */
  broadcasting: field(10, listOf(text)),
  imports: field(11, list(importedQueue)),
  queues: field(12, list(queue)),
};

/** Lists topics by name. All data about one topic comes from one position of the log. */
export const exportSurvey = defineRequest('exportSurvey', 2011, {
  needs: 'operator',
  since: LEVEL_OF.export,
  fields: {
    afterTopic: field(1, text),
    /** The caller needs only `run`. */
    withoutTopics: field(2, flag),
  },
  answer: answer('exportSurveyed', 2011, {
    brokerGroup: field(1, text),
    /** The broker group's cluster id. A restored group has another one, and reuses offsets. */
    history: field(2, text),
    incarnation: field(3, u32),
    /** null: there is no export, or it was ended. */
    beganAtMs: field(4, orNull(u64)),
    run: field(5, orNull(message(run))),
    topics: field(6, list(topic)),
    hasMore: field(7, flag),
    /** Only the commands of 0.6.0 read it. */
    featureLevel: field(8, optional(u32)),
  }),
  routeBy: 'namedGroup',
});

/** Reads a queue without consuming. Refused with `topicNotFound` unless the numbers are still those of the survey. */
export const queueRead = defineRequest('queueRead', 2012, {
  needs: 'operator',
  since: LEVEL_OF.export,
  fields: {
    topic: field(1, text),
    topicNumber: field(2, u32),
    incarnation: field(3, u32),
    queueId: field(4, u32),
    from: field(5, u64),
    to: field(6, u64),
  },
  answer: answer('queueRecords', 2012, {
    /** The records as they are in the log. Messages that have left the queue are missing. */
    records: field(1, body),
    next: field(2, u64),
  }),
  routeBy: 'namedGroup',
});

/** Saves progress, unless a later run has saved some, or the broker group has failed over since the survey. */
export const exportSave = defineRequest('exportSave', 2013, {
  needs: 'operator',
  since: LEVEL_OF.export,
  fields: {
    run: field(1, message(run)),
    incarnation: field(2, u32),
    rows: field(3, list(exportRow)),
    /** Removes all earlier rows. */
    isEnd: field(4, flag),
  },
  answer: answer('exportSaved', 2013, { isSaved: field(1, flag) }),
  routeBy: 'namedGroup',
});

export type ExportRun = ValueOf<typeof run>;
export type ExportRow = ValueOf<typeof exportRow>;
export type ExportSurvey = AnswerOf<typeof exportSurvey>;
export type SurveyedTopic = ValueOf<typeof topic>;
export type SurveyedQueue = ValueOf<typeof queue>;
export type GroupPosition = ValueOf<typeof position>;
export type QueueReadRequest = RequestOf<typeof queueRead>;
export type ExportSaveRequest = RequestOf<typeof exportSave>;
