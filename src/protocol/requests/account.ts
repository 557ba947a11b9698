/** The account of a topic in one broker group, and what was removed unconsumed. Each answer reflects one position of the log. */

import { DAY_MS } from '../../base/durations.ts';
import { LEVEL_OF } from '../level-of.ts';
import { onCluster, onGroup, onTopic } from '../security/access.ts';
import {
  field,
  flag,
  list,
  logIndex,
  message,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { listOf, optional, orNull, word } from './call-fields.ts';
import { type AnswerOf, answer, defineRequest, type RequestOf } from './define-request.ts';

export const ACCOUNT_LIMITS = {
  /** LOG. The number of days that can be queried, including the current one. */
  keptDayCount: 40,
  /** LOG. Losses of all topics of a broker group. The oldest go first. */
  keptLossCount: 100_000,
  /** Consumer groups or losses in one answer. */
  pageCountMax: 500,
  /** A page of losses ends with the one that brings it to this many runs of lost messages. */
  pageRunsMax: 4_096,
  /** Characters of the name that a loss records. */
  actorLengthMax: 200,
} as const;

/** The caller's name, stored with the losses that the request causes. See `withActor` in broker-requests.ts. */
export function actorOfRequest(number: number) {
  return field(number, optional(text));
}

/** Days since 1970, in UTC. A business day has the number of its date. */
export function dayOf(atMs: number): number {
  return Math.floor(atMs / DAY_MS);
}

/** The right side of the equation whose left side is `stored`. */
export const ACCOUNT_TERMS = [
  'acknowledged',
  'waiting',
  'inFlight',
  'dead',
  'filteredOut',
  'skipped',
  'purged',
  'expired',
] as const;

/** `waiting` and `inFlight` are balances. All others are totals, which never fall. */
const groupCounts = {
  /** Counts each time a message was offered to the group: the topic's `stored` - `before` + `replayed` + `rewound`. */
  stored: field(1, u64),
  acknowledged: field(2, u64),
  waiting: field(3, u64),
  inFlight: field(4, u64),
  dead: field(5, u64),
  filteredOut: field(6, u64),
  skipped: field(7, u64),
  purged: field(8, u64),
  expired: field(9, u64),
  /** Part of `stored`: finished messages that were given again one by one, as dead letters or as retries. */
  replayed: field(10, u64),
  /** Part of `stored`: finished messages that a move backwards offered to the group again. */
  rewound: field(11, u64),
  /** Not in `stored`: messages that were gone, or finished, when the counting for this group began. */
  before: field(12, u64),
  /** Part of `acknowledged`: messages behind a pulling member's saved offset. It may have filtered them or sent them back. */
  byOffset: field(13, u64),
  /** Part of `skipped`: messages before the offset at which the group began. */
  atStart: field(14, u64),
  /** Copies that pulling members sent back to the group's retry topic, which has an account of its own. */
  sentBack: field(15, u64),
  /** Copies that pulling members sent back and that became dead letters. */
  sentBackDead: field(16, u64),
};

/** `retained`, `delayed` and `undecided` are balances. All others are totals, which never fall. */
const topicCounts = {
  /** Messages put into a queue. A delayed or transactional message counts when it is released. */
  stored: field(1, u64),
  retained: field(2, u64),
  /** Purged messages, whether consumed or not. */
  purged: field(3, u64),
  expired: field(4, u64),
  /** Part of `stored`: messages that left the queues before the counting began. */
  before: field(5, u64),
  delayed: field(6, u64),
  /** Open transactions, also those that are left to an operator. */
  undecided: field(7, u64),
  rolledBack: field(8, u64),
  recalled: field(9, u64),
  /** Delayed or undecided messages that a purge or a reset removed. */
  discarded: field(10, u64),
  /** Sends of a known once key that got the first receipt, and those that were refused for their other contents. */
  repeats: field(11, u64, { since: LEVEL_OF.once }),
  conflicts: field(12, u64, { since: LEVEL_OF.once }),
};

/**
 * `pulls`: some `acknowledged` are known only by an offset.
 * `broadcasts`: each member keeps its own offsets, so nothing is counted.
 * `upgrade`: the group had consumed from the topic before the counting began.
 * `beganLater`: the group began at the end of a queue, or in its middle.
 * `notBegun`: it has neither subscribed nor read here, and is shown as if it began now.
 * `deleted`: the group is deleted, and its offsets were kept.
 */
export const GROUP_NOTES = [
  'pulls',
  'broadcasts',
  'upgrade',
  'beganLater',
  'notBegun',
  'deleted',
] as const;

/**
 * `upgrade`: the topic is older than the counting.
 * `failOver`: the log has been through a forced failover. No count includes what was lost.
 * `dayOpen`: the day has not ended, so its closing counts are the present ones.
 */
export const TOPIC_NOTES = ['upgrade', 'failOver', 'dayOpen'] as const;

const groupAccount = {
  group: field(1, text),
  /** The counts now, or at the end of the requested day. */
  counts: field(2, message(groupCounts)),
  /** The counts at the start of the requested day; null if none was requested. The movements are the differences. */
  opening: field(3, orNull(message(groupCounts))),
  /** The equation holds for `counts` and for `opening`. */
  balanced: field(4, flag),
  notes: field(5, listOf(word(GROUP_NOTES))),
};

/** A retired broker group, for which its successor answers. Refused with `unsupported` if it has left no account. */
const ofRetired = field(5, optional(text), { since: LEVEL_OF.inheritedAccount });

/** Refused with `topicNotFound`, and with `badRequest` for a day that is no longer kept or has not begun. */
export const topicAccount = defineRequest('topicAccount', 1022, {
  needs: ({ topic, group }) => needsOf(topic, group),
  since: LEVEL_OF.account,
  fields: {
    topic: field(1, text),
    /** null: every consumer group of the topic. */
    group: field(2, orNull(text)),
    /** See {@link dayOf}. null: since the counting began. */
    day: field(3, orNull(u32)),
    /** Only the groups whose names sort after this one. */
    afterGroup: field(4, optional(text)),
    of: ofRetired,
  },
  answer: answer('topicAccount', 1022, {
    brokerGroup: field(1, text),
    /** The last entry that the counts include. */
    logIndex: field(2, logIndex),
    atMs: field(3, u64),
    counts: field(4, message(topicCounts)),
    opening: field(5, orNull(message(topicCounts))),
    /** `stored` = `retained` + `purged` + `expired` + `before`, for `counts` and for `opening`. */
    balanced: field(6, flag),
    notes: field(7, listOf(word(TOPIC_NOTES))),
    /** Sorted by name. */
    groups: field(8, list(groupAccount)),
    /** More groups follow the last one. */
    hasMore: field(9, flag),
    /** Retired broker groups whose successor this one is. Ask for each with `of`. */
    retired: field(10, listOf(text)),
    /** The zone of the day that was asked for; absent: UTC. */
    timeZone: field(11, optional(text)),
    /** The broker group was declared lost. These are its last known counts, with what it still had as `purged`. */
    isLost: field(12, optional(flag)),
  }),
  routeBy: 'namedGroup',
});

/**
 * `age`, `size`: the retention of the log. `topicAge`: the maximum retention of the topic. These count as `expired`.
 * `purge` and `disaster` (a recovered log begins later) count as `purged`.
 * `reset`, `start` (the group began behind them) and `import` (an imported offset) count as `skipped`.
 * `groupDeleted`, `topicDeleted` and `unsubscribed` end the account.
 */
export const COMMAND_CAUSES = [
  'age',
  'size',
  'topicAge',
  'purge',
  'disaster',
  'reset',
  'start',
  'import',
  'groupDeleted',
  'topicDeleted',
] as const;
/** The fields of released commands take only the causes above. */
export const LOSS_CAUSES = [...COMMAND_CAUSES, 'unsubscribed'] as const;

/** The messages between two local offsets of a queue. With an `orderKey` above 0, only those that have this key. */
const lostRun = { from: field(1, u64), end: field(2, u64), orderKey: field(3, u32) };

/** Where the log had the messages that a purge took from a consumer group. */
const lostPlaces = {
  /** Identifies the loss in its broker group. */
  number: field(1, u64),
  /** The messages lie between these physical offsets, both included. */
  firstOffset: field(2, u64),
  lastOffset: field(3, u64),
  /** The store time of the message at `firstOffset`. */
  firstStoredMs: field(4, u64),
  runs: field(5, list(lostRun)),
  /** The messages before this physical offset were put back. */
  doneOffset: field(6, u64),
};

/** Losses are merged if they have the same day, cause and actor, and follow each other in a queue, unless they have `places`. */
const loss = {
  /** Empty: the topic had no consumer group. */
  group: field(1, text),
  /** null: delayed or undecided messages, which are in no queue. */
  queueId: field(2, orNull(u32)),
  /** The first lost offset, and the one after the last, as clients see them. */
  fromOffset: field(3, u64),
  toOffset: field(4, u64),
  /** The count is smaller than the range if the group had finished messages within it. */
  messageCount: field(5, u64),
  cause: field(6, word(LOSS_CAUSES)),
  /** The user whose request caused the loss; empty if the broker did. */
  actor: field(7, text),
  firstAtMs: field(8, u64),
  lastAtMs: field(9, u64),
  /** The messages were in lite topics, which share one queue with offsets of its own. */
  isLite: field(10, optional(flag)),
  /** A `disaster` in all queues of a broker group that was declared lost. The count is the last known one. */
  isOfLostGroup: field(11, optional(flag)),
  /** How many of the messages `archive replay --purged` has put back. Absent: none. */
  madeGoodCount: field(12, optional(u64)),
  /** Only on request, and only for a purge at feature level 5. */
  places: field(13, optional(message(lostPlaces))),
};

/** Lists losses by day, consumer group and queue, then newest first. They are kept by topic name and outlive the topic. */
export const topicLosses = defineRequest('topicLosses', 1023, {
  needs: ({ topic, group }) => needsOf(topic, group),
  since: LEVEL_OF.account,
  fields: {
    topic: field(1, text),
    group: field(2, orNull(text)),
    day: field(3, orNull(u32)),
    /** `next` of the previous page; 0 for the first. */
    from: field(4, u64),
    of: ofRetired,
    withPlaces: field(6, optional(flag)),
  },
  answer: answer('topicLosses', 1023, {
    brokerGroup: field(1, text),
    logIndex: field(2, logIndex),
    /** A page may be empty although more follow. */
    losses: field(3, list(loss)),
    /** null: this was the last page. */
    next: field(4, orNull(u64)),
    /** Losses of some topic up to this time are no longer listed, but still counted; null: all are listed. */
    droppedUntilMs: field(5, orNull(u64)),
    /** The retired broker groups, as in `topicAccount`; absent if there are none. */
    retired: field(6, optional(listOf(text))),
  }),
  routeBy: 'namedGroup',
});

/** Says how far the messages of a loss were put back. A lower count than the recorded one changes nothing. */
export const mendedLoss = {
  number: field(1, u64),
  madeGoodCount: field(2, u64),
  doneOffset: field(3, u64),
};

/** Records that purged messages were put back. A loss that is no longer kept is ignored. */
export const lossesMend = defineRequest('lossesMend', 2052, {
  needs: 'operator',
  since: LEVEL_OF.purgeUndo,
  fields: {
    topic: field(1, text),
    /** The broker group that had the messages. The request is passed on to it, or to its successor. */
    origin: field(2, text),
    losses: field(3, list(mendedLoss)),
  },
  answer: answer('lossesMended', 2052, {}),
  routeBy: ({ topic }) => ({ to: 'holder', topic }),
});

/** The current business day, and the topics that lost messages on a given day, even if they were deleted since. */
export const accountDay = defineRequest('accountDay', 2017, {
  needs: ({ lossDay }) => (lossDay === null ? 'anyUser' : [onCluster('get')]),
  since: LEVEL_OF.businessDay,
  fields: { lossDay: field(1, orNull(u32)), afterTopic: field(2, text) },
  answer: answer('accountDay', 2017, {
    today: field(1, u32),
    /** Time since the start of today. */
    elapsedMs: field(2, u64),
    topics: field(3, listOf(text)),
    /** `afterTopic` of the next page; empty: this was the last. */
    next: field(4, text),
  }),
  routeBy: 'namedGroup',
});

/** The JSON of a row is declared in broker/group/messaging/account/final-account.ts. */
export const inheritedRow = {
  part: field(1, u32),
  topic: field(2, text),
  group: field(3, text),
  number: field(4, u64),
  json: field(5, text),
};

const exportPlace = {
  topic: field(1, text),
  afterGroup: field(2, text),
  /** null: the counts continue at `topic`. Otherwise the counts are complete, and the losses continue at this number. */
  loss: field(3, orNull(u64)),
};

/** The successor reads a page of all that a retiring broker group has counted. */
export const accountExport = defineRequest('accountExport', 2010, {
  needs: 'operator',
  since: LEVEL_OF.inheritedAccount,
  fields: { from: field(1, message(exportPlace)) },
  answer: answer('accountExport', 2010, {
    rows: field(1, list(inheritedRow)),
    /** null: this was the last page. */
    next: field(2, orNull(message(exportPlace))),
  }),
  routeBy: 'namedGroup',
});

function needsOf(topic: string, group: string | null) {
  return group === null
    ? [onTopic(topic, 'get')]
    : [onTopic(topic, 'get', 'sub'), onGroup(group, 'get', 'sub')];
}

/** Every consumer group has lost a held message. */
export function isOfEveryGroup({ group, isOfLostGroup, queueId }: Loss): boolean {
  return isOfLostGroup === true ? group === '' : queueId === null;
}

export function isBalanced(counts: GroupCounts): boolean {
  return counts.stored === ACCOUNT_TERMS.reduce((sum, term) => sum + counts[term], 0);
}

export function sumOfCounts<Counts extends Readonly<Record<string, number>>>(
  a: Counts,
  b: Counts,
): Counts {
  const sums = Object.entries(a).map(([name, count]) => [name, count + (b[name] ?? 0)]);
  // The result has the keys of `a`.
  return Object.fromEntries(sums) as Counts;
}

export type InheritedRow = ValueOf<typeof inheritedRow>;
export type AccountExportRequest = RequestOf<typeof accountExport>;
export type AccountExport = AnswerOf<typeof accountExport>;
export type GroupCounts = ValueOf<typeof groupCounts>;
export type TopicCounts = ValueOf<typeof topicCounts>;
export type GroupAccount = ValueOf<typeof groupAccount>;
export type GroupNote = (typeof GROUP_NOTES)[number];
export type TopicNote = (typeof TOPIC_NOTES)[number];
export type Loss = ValueOf<typeof loss>;
export type LostPlaces = ValueOf<typeof lostPlaces>;
export type LostRun = ValueOf<typeof lostRun>;
export type MendedLoss = ValueOf<typeof mendedLoss>;
export type LossesMendRequest = RequestOf<typeof lossesMend>;
export type CommandCause = (typeof COMMAND_CAUSES)[number];
export type LossCause = (typeof LOSS_CAUSES)[number];
export type TopicAccountRequest = RequestOf<typeof topicAccount>;
export type TopicAccount = AnswerOf<typeof topicAccount>;
export type TopicLossesRequest = RequestOf<typeof topicLosses>;
export type TopicLosses = AnswerOf<typeof topicLosses>;
