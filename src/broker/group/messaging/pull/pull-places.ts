/** Decides which pulls a follower may serve, and when a consumer is sent to one (ADR-22). */

import type { LocalOffset, NodeId } from '../../../../base/units.ts';
import { servingPeersOf } from '../../../../replica/replica-status.ts';
import type { AnswerTo, PullRequest } from '../../../common/broker-api.ts';
import { FOLLOWER_READS } from '../../../common/limits/pull.ts';
import { groupOfRetryTopic, TOOLS_GROUP } from '../../../common/names.ts';
import { type Meters, RECEIVING } from '../../../common/quota-meters.ts';
import { isToldToLeave } from '../../../common/routable-nodes.ts';
import type { GroupContext } from '../../core/context.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import { PERMISSION } from '../../core/metadata/metadata.ts';
import { isConvertingHere } from './conversion-gate.ts';
import { DeletedTopics } from './deleted-topics.ts';
import { FormerOwners } from './former-owners.ts';
import { MemberFence } from './member-fence.ts';
import { Newcomers } from './newcomers.ts';
import { firstLeftOf, type LocalPull } from './pull-scan.ts';
import type { QueueReader } from './queue-reader.ts';
import { isRestored } from './restored-offsets.ts';

export type NextPullAt = AnswerTo<PullRequest>['nextPullAt'];

export class PullPlaces {
  readonly deletedTopics: DeletedTopics;
  readonly formerOwners: FormerOwners;
  readonly fence: MemberFence;
  readonly newcomers: Newcomers;
  readonly #context: GroupContext;
  readonly #reader: QueueReader;
  readonly #meters: Meters;

  constructor(context: GroupContext, reader: QueueReader, meters: Meters) {
    this.deletedTopics = new DeletedTopics(context);
    this.formerOwners = new FormerOwners(context);
    this.fence = new MemberFence(context);
    this.newcomers = new Newcomers(context, this.fence, this.formerOwners);
    this.#context = context;
    this.#reader = reader;
    this.#meters = meters;
  }

  /**
   * Whether, by this node's state, a pull only reads the queue: it writes nothing, is not redirected, and skips no
   * message because of the consumer group's progress.
   */
  isPlain(queue: GroupQueue): boolean {
    const { state } = this.#context;
    const { group, topic, queueId } = queue;
    const config = state.topic(topic);
    if (config === null || queueId >= config.queueCount) return false;
    if ((config.permission & PERMISSION.read) === 0) return false;
    // Pulls of a retry topic may have to skip retries after a reset.
    if (groupOfRetryTopic(topic) !== null) return false;
    if (group === TOOLS_GROUP) return true;
    const known = state.group(group);
    if (
      known === null ||
      known.isPaused ||
      known.holdsOrder ||
      isConvertingHere(this.#context, topic)
    )
      return false;
    if (isRestored(this.#context)) return false;
    if (!state.pulling.isPulled(queue) || state.pulling.reset(queue) !== null) return false;
    const inFlight = state.inFlightOf(group, topic, queueId);
    return firstLeftOf(state, queue, inFlight) === Number.POSITIVE_INFINITY;
  }

  /** Quotas are counted by the leader alone. A broadcasting member's offset is valid only on its connection. */
  isForFollower(request: LocalPull): boolean {
    const { allowsFollower, broadcaster, group, quotaUser: user, topic } = request;
    if (allowsFollower !== true || broadcaster !== undefined) return false;
    // Only the leader knows which members have which filter.
    if (!this.#context.filters.isOnlyRecorded(request, request.filter)) return false;
    // Only the leader can enter a newcomer.
    if (request.isSeeking === true && this.fence.isOutsideAhead(request, request.queueOffset))
      return false;
    const meters = this.#meters;
    if (meters.isOn && meters.of({ user, topic, group }, RECEIVING).length > 0) return false;
    return (
      this.isPlain(request) && this.fence.judgePull(request, request.queueOffset).kind === 'accept'
    );
  }

  isFarBehind(queue: GroupQueue, at: LocalOffset): boolean {
    const { behindBytesMin } = this.#context.followerReads;
    return behindBytesMin !== null && this.#reader.behindBytes(queue, at) >= behindBytesMin;
  }

  /** Leader only: where the consumer should make the pull that starts at `nextOffset`. */
  after(request: LocalPull, nextOffset: LocalOffset): NextPullAt {
    const { zone } = request;
    const inZone = zone === undefined ? undefined : this.forZone(zone);
    const mayLeave = inZone !== undefined || this.isFarBehind(request, nextOffset);
    return mayLeave && this.isForFollower(request) ? (inZone ?? this.forBacklog()) : undefined;
  }

  /** Whether this node is in the zone, and the leader is not. */
  isNearerThanLeader(zone: string): boolean {
    const { leader, nodeId } = this.#context.replica.status();
    const near = this.#membersIn(zone);
    return leader !== null && near.includes(nodeId) && !near.includes(leader);
  }

  /** Leader only. A name server gives the client any follower of its zone, so all of them must be current. */
  forZone(zone: string): NextPullAt {
    const { replica, state } = this.#context;
    const { peers } = replica.status();
    const near = this.#membersIn(zone);
    const areCurrent = near.every((nodeId) => {
      // `peers` omits this node, so consumers in the leader's own zone stay at the leader.
      const peer = peers.find((one) => one.nodeId === nodeId);
      if (peer?.isActive !== true || peer.isDiskStalled || peer.isBuilding) return false;
      const isClose = (peer.lagBytes ?? 0) <= FOLLOWER_READS.zoneLagBytesMax;
      return isClose && !isToldToLeave(state.admin, nodeId);
    });
    return near.length > 0 && areCurrent ? 'follower' : undefined;
  }

  /** Standby members are in no route. @returns an empty list if follower reads are switched off */
  #membersIn(zone: string): readonly NodeId[] {
    const { followerReads, replica } = this.#context;
    if (followerReads.behindBytesMin === null) return [];
    const { members } = replica.status().membership.membership;
    return members.flatMap((one) => (one.zone === zone && !one.isStandby ? one.nodeId : []));
  }

  /**
   * Leader only. The client chooses among the followers, so all of them must be current. A consumer is therefore never
   * sent to a node that has missed the deletion of its topic.
   */
  forBacklog(): NextPullAt {
    const { followerReads, replica, state } = this.#context;
    if (state.admin.drained.length > 0) return undefined;
    const peers = servingPeersOf(replica.status());
    const areCurrent = peers.every(
      ({ isActive, isDiskStalled, isBuilding, lagBytes }) =>
        isActive === true &&
        !isDiskStalled &&
        !isBuilding &&
        (lagBytes ?? 0) < (followerReads.behindBytesMin ?? 0),
    );
    return peers.length > 0 && areCurrent ? 'follower' : 'same';
  }
}
