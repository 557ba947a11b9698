/** Bounds of the send path: batching, de-duplication and held messages. */

import { KIB, MIB } from '../../../base/sizes.ts';
import { OUTCOME_KNOWN_MS } from '../../../protocol/message/hold-handle.ts';
import { CONSUME_LIMITS } from './consume.ts';

/** Bounds for held messages and their outcomes. */
export const HOLDS = {
  outcomeKnownMs: OUTCOME_KNOWN_MS,
  /** Messages of one topic that one entry delivers or copies forward. */
  batchCountMax: 1_024,
  batchSizeBytesMax: MIB,
  /** Bounds the lateness of due messages when the wall clock is set ahead. */
  sleepMsMax: 5_000,
  failurePauseMs: 100,
  /** Bytes copied forward per retention pass; the log is compacted once all are copied. */
  carriedSizeBytesMax: 64 * MIB,
} as const;

/** Bounds for recognising repeated sends. Beyond them, a repeat is stored as a new message. */
export const RECENT_SENDS = {
  /** Indexed messages with a repeated id, as many as the de-duplication window holds. 28 bytes each, allocated on demand. */
  indexedMax: 2 ** 20,
  /** Repeated ids cached so that the log is not read again. */
  loadedIdsMax: 65_536,
  /** Messages with one id that are indexed at once. */
  sameIdMax: 4_096,
  /** Bodies read for one id. */
  loadSizeBytesMax: 64 * MIB,
  /** Candidates compared with a new message; there is rarely more than one. */
  comparedMax: 16,
  /** Cached sender hashes. */
  sendersMax: 4_096,
} as const;

/** How the classic port tells a retry from a message that is sent again on purpose. */
export const CLASSIC_REPEATS = {
  /** Clients wait 3 s for an answer, so an equal send that follows sooner on its connection is no retry. */
  patienceMs: 2_700,
  /** An application may repeat a failed send once its route is new, which takes up to 30 s. */
  retryMs: 60_000,
  /** How long the broker group that took the first send has to say whether its answer arrived. */
  claimMs: 1_500,
  /** Receipts kept per node, as many as the de-duplication window holds. 8 bytes each, allocated on demand. */
  toldMax: 2 ** 20,
  keptMs: 120_000,
  /** Receipts that a second send has asked for. */
  contestedMax: 65_536,
  /** Sends that got no OK. If one is forgotten, its retry is stored again. */
  unansweredMax: 65_536,
  /** Sends that the connections of a node remember together. A power of two; 12 bytes each. */
  latestSendsMax: 2 ** 16,
  /** How long a queue waits at the leader for the fate of a first answer. */
  checkMs: 200,
  /** The shorter wait for a node that has let that time pass. It applies until the node answers, or for `hurriedMs`. */
  hurriedCheckMs: 20,
  hurriedMs: 5_000,
  silentNodesMax: 256,
} as const;

/** Bounds of the leader's appends to its queues. */
export const APPENDS = {
  /** Jobs share a proposal up to this size, which fits in the smallest segment. */
  jointSizeBytesMax: 48 * KIB,
  /** A queue's next jobs wait while it has this many in the replica, or this many bytes. */
  openCountMax: 256,
  openSizeBytesMax: 8 * MIB,
  /** Bytes that wait in one queue. */
  waitingSizeBytesMax: 32 * MIB,
} as const;

/** Bounds for combining simultaneous sends into one call. */
export const JOINT_CALLS = {
  countMax: CONSUME_LIMITS.handlesPerAckMax,
  /** Bodies of one call; a larger one would hold up those behind it on a stream between nodes. */
  sizeBytesMax: 256 * KIB,
  /** A send with a larger body is not joined with others. */
  sendSizeBytesMax: 64 * KIB,
  /** Largest difference between the deadlines of combined sends; the earliest applies to all. */
  deadlineMsMax: 50,
} as const;

/** Sends and held messages whose queue is in another broker group. */
export const MOVED_SENDS = {
  /** Pause of a queue whose owner is not ready. It doubles up to `pauseMsMax`, which also precedes the return of a bundle's part. */
  pauseMsMin: 5,
  pauseMsMax: 160,
  /** How long sends wait for the answer to their topic's previous call to the same broker group. */
  gatherMsMax: 250,
  /** Broker groups that one send is passed through without a pause. */
  hopsMax: 4,
  /** Longer than the de-duplication window, in which a new owner may refuse one send and store the next. */
  settlingMs: 11 * 60 * 1_000,
  /** Timeout of one call to an owner. A send with time left is then tried again, wherever its queue is by then. */
  callMs: 12_000,
  /** How long an earlier owner has to say whether it knows a message: longer than an election. */
  questionMs: 10_000,
  /** How long a closed group has to answer that question for a classic send, whose client waits 3 s. */
  closedQuestionMs: 2_000,
  /** How long after its closing a broker group is asked about classic sends. Their retries follow within a minute. */
  closedAskedMs: 120_000,
  /** A question takes further sends until it has this many ids. */
  askedIdsMax: 4_096,
  /** Queues whose outbound holds are passed on at the same time, and how long each may take. */
  passesMax: 16,
  passMs: 3_000,
  /** The name of a stream of outbound holds is part of a database key. */
  streamLengthMax: 400,
} as const;
