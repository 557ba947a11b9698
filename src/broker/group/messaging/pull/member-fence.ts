/** Collects the facts for the fence (common/pull-fence.ts) from the state. */
import { assert } from '../../../../base/assert.ts';
import type { LocalOffset } from '../../../../base/units.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { TRAIT } from '../../../../store/state/features/consumers/readers.ts';
import type { OffsetPutRequest, PullRequest } from '../../../common/broker-api.ts';
import { groupOfRetryTopic, TOOLS_GROUP } from '../../../common/names.ts';
import {
  type FenceFacts,
  fenceVerdict,
  type Standing,
  type Verdict,
} from '../../../common/pull-fence.ts';
import { hasTrait } from '../../core/consume/reader-starts.ts';
import type { GroupContext } from '../../core/context.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import { firstReadableFrom, hasOffset, type LocalPull, resetOf } from './pull-scan.ts';

export type MemberQueue = GroupQueue &
  Pick<PullRequest, 'member' | 'connection' | 'broadcaster' | 'isResuming'>;

export class MemberFence {
  readonly #context: GroupContext;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  judgePull(request: LocalPull, at: LocalOffset): Verdict {
    const facts = this.#factsOf(request, chainOf(this.#context.state, request));
    const verdict = fenceVerdict('pull', at, facts);
    const isServed = verdict.kind === 'accept' || verdict.kind === 'enter';
    assert(!isServed || !skipsMessages(at, facts), 'a fenced pull skips nothing');
    return verdict;
  }

  /** The save of a tool is not fenced, because a tool never pulls. */
  judgeSave(request: OffsetPutRequest, at: LocalOffset): Verdict {
    const { group, topic, queueId } = request;
    const caller = isFromMember(request) ? request : { group, topic, queueId };
    const facts = this.#factsOf(caller, 'none');
    const verdict = fenceVerdict('save', at, facts);
    assert(verdict.kind !== 'accept' || !skipsMessages(at, facts), 'a fenced save skips nothing');
    return verdict;
  }

  /** Whether the member has not entered the epoch, and is past the consumer group's offset. */
  isOutsideAhead(queue: MemberQueue, at: LocalOffset): boolean {
    const { state } = this.#context;
    const standing = standingOf(state, queue);
    if (standing === 'inside' || standing === 'byConnection') return false;
    return at > (groupOffsetOf(state, queue) ?? at);
  }

  /** Records that the consumer group relies on its saved offsets. Call it for every save, also one that is ignored. */
  async noteSave(request: OffsetPutRequest): Promise<void> {
    const { state, subscribers } = this.#context;
    const { group, topic } = request;
    if (!isFromMember(request) || state.group(group) === null || savesOffsets(state, request))
      return;
    await subscribers.noteReader({ group, topic, clientId: '', traits: TRAIT.savesOffsets });
  }

  #factsOf(queue: MemberQueue, chain: FenceFacts['chain']): FenceFacts {
    const { state } = this.#context;
    const resetTo = resetOf(state, queue);
    const standing = standingOf(state, queue);
    const groupOffset = standing === 'inside' ? null : groupOffsetOf(state, queue);
    return { standing, resetTo, groupOffset, chain };
  }
}

/** @returns a test of whether the queue still has its present epoch, for a verdict that has to outlast an await */
export function whileInEpoch(state: DerivedState, queue: GroupQueue): () => boolean {
  const epochOf = () => `${state.topicNumber(queue.topic)} ${state.pulling.epoch(queue).epoch}`;
  const epoch = epochOf();
  return () => epochOf() === epoch;
}

/** Whether the member is outside the epoch, and so must not pass the consumer group's offset in this broker group. */
export function isOutside(state: DerivedState, queue: MemberQueue): boolean {
  if (standingOf(state, queue) !== 'outside' || mayPlaceItself(state, queue)) return false;
  return groupOffsetOf(state, queue) !== null;
}

/** Whether the member may be a program that keeps its offsets elsewhere, and need not follow the reset. */
export function mayPlaceItself(state: DerivedState, queue: MemberQueue): boolean {
  const { members, raisedCount } = state.pulling.epoch(queue);
  const isFirstSinceReset = raisedCount > 0 && members.size === 0;
  return !isFirstSinceReset && queue.isResuming !== true && !savesOffsets(state, queue);
}

export function hasSelfPlaced(state: DerivedState, { group, topic }: GroupQueue): boolean {
  return hasTrait(state, group, topic, TRAIT.selfPlaced);
}

/** Whether the position is past a pending reset, or past the consumer group's offset for a member outside the epoch. */
function skipsMessages(at: LocalOffset, { groupOffset, resetTo, standing }: FenceFacts): boolean {
  const bound = resetTo ?? (standing === 'outside' ? groupOffset : null);
  return bound !== null && at > bound;
}

function standingOf(state: DerivedState, queue: MemberQueue): Standing {
  const { connection, group, topic } = queue;
  const { epoch, members } = state.pulling.epoch(queue);
  const name = nameOf(queue);
  if (epoch === 0 || name === undefined || members.has(name)) return 'inside';
  if (connection !== undefined && members.has(connection)) return 'byConnection';
  // A broadcasting member is recognised only by its heartbeat, so rely on what is recorded for the group.
  if (state.pulling.isBroadcasting(group, topic) === true) return 'inside';
  return hasSelfPlaced(state, queue) && mayPlaceItself(state, queue) ? 'selfPlaced' : 'outside';
}

/** Undefined for a caller that has no part in the consumer group's offset. */
export function nameOf(queue: MemberQueue): string | undefined {
  const { broadcaster, connection, group, member } = queue;
  return broadcaster !== undefined || group === TOOLS_GROUP ? undefined : member || connection;
}

export function isFromMember(request: Pick<OffsetPutRequest, 'member' | 'isFromMember'>): boolean {
  return request.member !== undefined || request.isFromMember === true;
}

/** Retry topics have no readers, and only push consumers pull them. */
export function savesOffsets(state: DerivedState, { group, topic }: GroupQueue): boolean {
  return groupOfRetryTopic(topic) !== null || hasTrait(state, group, topic, TRAIT.savesOffsets);
}

function groupOffsetOf(state: DerivedState, queue: GroupQueue): LocalOffset | null {
  if (state.pulling.epoch(queue).raisedCount === 0 && !hasOffset(state, queue)) return null;
  const consumerOffset = state.consumerOffset(queue.group, queue.topic, queue.queueId);
  return firstReadableFrom(state, queue, consumerOffset);
}

function chainOf(state: DerivedState, request: LocalPull): FenceFacts['chain'] {
  const layout = state.layout(request.topic)?.queues[request.queueId];
  if (layout === undefined || layout.epoch === 0 || request.checksChain !== true) return 'none';
  const span = layout.own.find(({ epoch }) => epoch === request.epoch);
  if (span === undefined || span.epoch === 0 || request.isSettled === true) return 'passed';
  const { min } = state.queueRange(request.topic, request.queueId);
  const isBegun = (groupOffsetOf(state, request) ?? 0) > Math.max(span.localFirst, min);
  return isBegun ? 'passed' : 'unchecked';
}
