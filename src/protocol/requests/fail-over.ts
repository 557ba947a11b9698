/** The steps of `mq-raft site fail-over` (ADR-26). All but the last go to single nodes, and need no leader. */

import { LOSS_MESSAGE_LENGTH_MAX } from '../../raft/sites.ts';
import { LEVEL_OF } from '../level-of.ts';
import {
  field,
  flag,
  list,
  logIndex,
  message,
  nodeId,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { listOf, optional, term } from './call-fields.ts';
import { answer, answerWith, defineRequest, type RequestOf } from './define-request.ts';
import { sitesReport } from './sites.ts';

/** Bounds the actor, the incarnation's id and the statement of the loss. */
export const FAIL_OVER_TEXT_LENGTH_MAX = LOSS_MESSAGE_LENGTH_MAX;

const entryId = { term: field(1, term), index: field(2, logIndex) };

/** The fields of `Survivor` in raft/incarnation.ts. */
const survivor = {
  nodeId: field(1, nodeId),
  last: field(2, message(entryId)),
  committed: field(3, message(entryId)),
  termEnds: field(4, list(entryId)),
};

/** The most that a failover can lose. */
const loss = {
  /** Absent: there is no bound. */
  messagesMax: field(1, optional(u64)),
  sentence: field(2, text),
};

/** What a log holds. */
const kept = {
  lastIndex: field(1, logIndex),
  /** All messages that the log ever stored, up to the applied index. */
  messageCount: field(2, u64),
  /** 0 before the first message. */
  lastStoredAtMs: field(3, u64),
};

const standing = {
  clusterId: field(1, text),
  groupId: field(2, text),
  nodeId: field(3, nodeId),
  term: field(4, term),
  isServing: field(5, flag),
  kept: field(6, message(kept)),
  sites: field(7, message(sitesReport)),
  members: field(
    8,
    list({ nodeId: field(1, nodeId), raftAddress: field(2, text), isConnected: field(3, flag) }),
  ),
  /** The node has no usable state until a snapshot is installed. */
  isInstalling: field(9, flag),
  /** The highest incarnation of the node's term, or of an offset of a queue that it has adopted. */
  incarnationMax: field(10, u64),
  /** The broker groups of the cluster that have not retired. */
  brokerGroups: field(11, listOf(text)),
  /** The loss that was stated for the failover recorded in the node's membership. */
  loss: field(12, optional(message(loss))),
  /** The term of the last entry. A restored log has the terms of a failover, but no incarnation in its membership. */
  lastTerm: field(13, term),
  // Field 20 is reserved.
  /** Determines the incarnation numbers that the node can give a failover (features/forks/seats.ts); 0 without a region. */
  seat: field(14, u32),
};

const ASKED_NODE = {
  needs: 'operator',
  since: LEVEL_OF.sites,
  answeredBy: 'askedNode',
  routeBy: 'askedGroup',
} as const;

const failOverSurvey = defineRequest('failOverSurvey', 1089, {
  ...ASKED_NODE,
  fields: {},
  answer: answerWith('failOverStanding', 1089, 'standing', standing),
});

/** A node acts only on a request that names it and its region. */
const step = {
  brokerGroup: field(1, text),
  nodeId: field(2, nodeId),
  to: field(3, text),
  incarnation: field(4, u64),
};

/** The node enters the incarnation, and accepts nothing more from the old site. */
const failOverFence = defineRequest('failOverFence', 1090, {
  ...ASKED_NODE,
  repeat: 'never',
  fields: { ...step, actor: field(5, text), loss: field(6, message(loss)) },
  answer: answerWith('failOverFenced', 1090, 'survivor', survivor),
});

/** The successor makes the survivors the voters. */
const failOverForce = defineRequest('failOverForce', 1091, {
  ...ASKED_NODE,
  repeat: 'never',
  fields: {
    ...step,
    id: field(5, text),
    survivors: field(6, list(survivor)),
    loss: field(7, message(loss)),
  },
  answer: answer('failOverForced', 1091, {}),
});

/** The new leader records the failover, and takes its place among the other broker groups. */
const failOverFinish = defineRequest('failOverFinish', 1092, {
  needs: 'operator',
  since: LEVEL_OF.sites,
  routeBy: 'askedGroup',
  fields: { to: field(1, text), actor: field(2, text), loss: field(3, message(loss)) },
  answer: answer('failOverFinished', 1092, {
    incarnation: field(1, u64),
    leader: field(2, nodeId),
    voters: field(3, listOf(nodeId)),
    kept: field(4, message(kept)),
    /** What the comparison with the other broker groups found; empty if this leader made none. */
    findings: field(5, text),
  }),
});

export const FAIL_OVER_REQUESTS = [
  failOverSurvey,
  failOverFence,
  failOverForce,
  failOverFinish,
] as const;

export type Loss = ValueOf<typeof loss>;
export type Kept = ValueOf<typeof kept>;
export type NodeStanding = ValueOf<typeof standing>;
export type FailOverStep = ValueOf<typeof step>;
export type FailOverFenceRequest = RequestOf<typeof failOverFence>;
export type FailOverForceRequest = RequestOf<typeof failOverForce>;
export type FailOverFinishRequest = RequestOf<typeof failOverFinish>;
