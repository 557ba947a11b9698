/**
 * Reads that a follower may answer from its applied state (ADR-22). Such a request declares `answeredBy: 'replica'` and
 * has the fields of `followerOption`; its answer has those of `unconfirmedMark`.
 */
import { LEVEL_OF } from '../level-of.ts';
import { localOffset } from '../wire/offset-fields.ts';
import { field, flag, list, nodeId, text, u32, u64 } from '../wire/record-fields.ts';
import { listOf, optional, orNull, word } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';

export const followerOption = {
  /** The caller can handle an unconfirmed answer. Absent: the leader answers. */
  allowsFollower: field(14, optional(flag)),
};

export const unconfirmedMark = {
  /** No leader has confirmed the answer. All of it was committed, but newer data may be missing. */
  isUnconfirmed: field(14, optional(flag)),
};

export function isUnconfirmed(response: object): boolean {
  return 'isUnconfirmed' in response && response.isUnconfirmed === true;
}

/**
 * Where a consumer should pull next if it is far behind, or in another zone than the leader. `follower`: at a follower.
 * `same`: at the node that it has asked, because some node is down. Absent: at the leader.
 */
export const nextPullAt = optional(word(['follower', 'same']));

const delivered = {
  group: field(1, text),
  topic: field(2, text),
  messageCount: field(3, u64),
  sizeBytes: field(4, u64),
};

/** A state with this applied index has everything that was acknowledged before the request. */
export const readPosition = defineRequest('readPosition', 46, {
  stream: 'writes',
  needs: 'operator',
  since: LEVEL_OF.followerReads,
  fields: {
    /** Pulls that the follower has served since its last report, for the leader's statistics. */
    delivered: field(1, list(delivered)),
    nodeId: field(2, nodeId),
    /** The follower's applied index. */
    appliedIndex: field(3, u64),
    /** The follower has a cluster key, and so may have to authorize requests. */
    hasKey: field(4, optional(flag)),
    /** The follower's users and rules are too old to authorize by. */
    isStale: field(5, optional(flag)),
    /** The follower is about to refuse a user, so the leader reads the catalogue first. */
    wantsCatalogue: field(6, optional(flag)),
    /** The follower's clock without its jumps. While it agrees with the leader's, neither asks for the other clocks. */
    steadyMs: field(7, optional(u64)),
  },
  answer: answer('readPosition', 46, {
    appliedIndex: field(1, u64),
    /** A digest of the leader's users, rules and security requirement. Only a node with a key gets this and the next. */
    rulesDigest: field(2, optional(text)),
    /** Time since the leader last had the whole catalogue. */
    catalogueAgeMs: field(3, optional(u64)),
    /** The members that routes leave out. */
    staleNodeIds: field(4, optional(listOf(nodeId))),
    /** For `wantsCatalogue`: the catalogue has not answered in time. */
    isCatalogueUnread: field(5, optional(flag)),
    /** The leader's time. */
    timeMs: field(6, optional(u64)),
  }),
  routeBy: 'askedGroup',
});

/** Whether a follower may serve the consumer group's pulls from a queue. The leader counts the request as a pull. */
export const pullPermit = defineRequest('pullPermit', 47, {
  stream: 'writes',
  needs: 'operator',
  since: LEVEL_OF.followerReads,
  fields: {
    group: field(1, text),
    topic: field(2, text),
    queueId: field(3, u32),
    /** Set if the follower serves the consumer because both are in this zone. */
    zone: field(4, optional(text)),
  },
  answer: answer('pullPermit', 47, {
    /** The topic that the permit is for; null: the leader must serve the pull. */
    topicNumber: field(1, orNull(u32)),
    queueMin: field(2, localOffset),
    queueEnd: field(3, localOffset),
    nextPullAt: field(4, nextPullAt),
  }),
  routeBy: 'askedGroup',
});

export type ReadPositionRequest = RequestOf<typeof readPosition>;
export type PullPermitRequest = RequestOf<typeof pullPermit>;
