/** The history of one message, read from the log in bounded pages. */
import { onTopic } from '../security/access.ts';
import {
  field,
  flag,
  list,
  logIndex,
  message,
  physicalOffset,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { optional, orNull, word } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { inGroup } from './message-views.ts';

/** docs/operations/tracing.md explains each event. */
const TRACE_EVENTS = [
  'sent',
  'held',
  'checked',
  'parked',
  'committed',
  'rolledBack',
  'recalled',
  'stored',
  'delivered',
  'retried',
  'deferred',
  'acknowledged',
  'filtered',
  'blocked',
  'passed',
  'rewound',
  'sentBack',
  'dead',
  'replayed',
  'purged',
] as const;

const traceEvent = {
  event: field(1, word(TRACE_EVENTS)),
  /** Where the log records the event. It orders the events of all pages. */
  physicalOffset: field(2, physicalOffset),
  atMs: field(3, u64),
  /** The record has no time of its own; it was written at `atMs` or later. */
  isApproximate: field(4, optional(flag)),
  /** Differs from the message's own topic for a retry or a dead letter. */
  topic: field(5, text),
  group: field(6, optional(text)),
  /** A consumer's client id, or a producer's address. */
  client: field(7, optional(text)),
  attempt: field(8, optional(u32)),
  /** When the message becomes visible. */
  untilMs: field(9, optional(u64)),
  /** `queue@offset` where it is stored, why it died, `reset` if one has passed it, or what a held message waits for. */
  detail: field(10, optional(text)),
};

/** What earlier pages showed about one group and one copy of the message. */
const track = {
  copy: field(1, physicalOffset),
  group: field(2, text),
  isPast: field(3, flag),
  client: field(4, text),
};

const cursor = {
  index: field(1, logIndex),
  /** The latest time seen in the log before the index. */
  atMs: field(2, u64),
  /** The scan began later than the message, so a group's earlier position is unknown. */
  hasGap: field(3, flag),
  tracks: field(4, list(track)),
};

/** Answered by the broker group that has the message; `messageFind` names it. No events: there is no such message. */
export const messageTrace = defineRequest('messageTrace', 75, {
  needs: ({ topic }) => [onTopic(topic, 'sub')],
  since: 2,
  fields: {
    topic: field(1, text),
    messageId: field(2, text),
    /** Born time and host distinguish messages with the same id. Absent: the newest message. */
    bornTimestampMs: field(3, optional(u64)),
    bornHost: field(4, optional(text)),
    /** Skips the log before this time. */
    fromMs: field(5, optional(u64)),
    /** `next` of the previous page. */
    cursor: field(6, optional(message(cursor))),
  },
  answer: answer('messageTraced', 75, {
    events: field(1, list(traceEvent)),
    /** The present state, however much of the log was read. */
    groups: field(2, list(inGroup)),
    isPurged: field(3, flag),
    scannedBytes: field(4, u64),
    /** null: the log was read to its end. */
    next: field(5, orNull(message(cursor))),
  }),
  routeBy: 'namedGroup',
});

export type MessageTraceRequest = RequestOf<typeof messageTrace>;
export type TraceEvent = ValueOf<typeof traceEvent>;
export type TraceCursor = ValueOf<typeof cursor>;
