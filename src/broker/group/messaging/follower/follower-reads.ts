/**
 * Answers requests that declare `answeredBy: 'replica'` on a node that does not lead (ADR-22).
 *
 * - While a leader is known, it confirms the read, and the answer is as current as its own.
 * - Without one, the answer is marked as unconfirmed, and is given only for a limited time.
 * - A refusal is never given here, because this node may only lack something. The leader gets the request instead.
 */

import { CorruptionError } from '../../../../base/errors.ts';
import { QueueOffset } from '../../../../base/units.ts';
import { standsBy } from '../../../../raft/standbys.ts';
import {
  BrokerError,
  type BrokerRequest,
  type BrokerResponse,
  type PullRequest,
} from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import type { LocalPull, LocalPulled } from '../pull/pull-scan.ts';
import type { Pulling } from '../pull/pulling.ts';
import { pullAtSpan } from '../pull/span-pulls.ts';
import type { AccessFreshness } from './access-freshness.ts';
import { FollowerPulls } from './follower-pulls.ts';
import type { LeaderContact } from './leader-contact.ts';

/** Runs the request's handler on this node's state. */
type ReadHere = () => Promise<BrokerResponse> | BrokerResponse;

const UNCONFIRMED = { isUnconfirmed: true } as const;
const NO_PERMIT = {
  kind: 'pullPermit',
  topicNumber: null,
  queueMin: QueueOffset(0),
  queueEnd: QueueOffset(0),
} as const;

export class FollowerReads {
  readonly #context: GroupContext;
  readonly #pulling: Pulling;
  readonly #contact: LeaderContact;
  readonly #freshness: AccessFreshness;
  readonly #pulls: FollowerPulls;

  constructor(context: GroupContext, pulling: Pulling, freshness: AccessFreshness) {
    this.#context = context;
    this.#pulling = pulling;
    this.#freshness = freshness;
    this.#contact = freshness.contact;
    pulling.places.deletedTopics.onDeleted(() => this.#contact.reportNow());
    this.#pulls = new FollowerPulls(context, pulling, this.#contact);
  }

  /** null: the leader must answer. */
  async answer(
    request: BrokerRequest,
    readHere: ReadHere,
    signal: AbortSignal,
  ): Promise<BrokerResponse | null> {
    const { counters, replica } = this.#context;
    const isAlone = replica.leader() === null;
    if (!this.#isSound()) return null;
    try {
      const answer = await (isAlone
        ? this.#unconfirmed(request, readHere)
        : this.#confirmed(request, readHere, signal));
      if (answer === null || !this.#isSound()) return null;
      counters.followerReads[isAlone ? 'unconfirmed' : 'confirmed']++;
      return answer;
    } catch (error) {
      // The leader has its own copy of a damaged record, so let it answer.
      if (error instanceof BrokerError || error instanceof CorruptionError) return null;
      throw error;
    }
  }

  /** The leader's side. A majority confirms both answers. */
  handlers(): Handlers<'readPosition' | 'pullPermit'> {
    const { clock, counters, state, time } = this.#context;
    const { places, ownership } = this.#pulling;
    return {
      readPosition: read(async (request) => {
        const isUnread =
          request.wantsCatalogue === true && !(await this.#freshness.readCatalogue());
        const { delivered, nodeId, appliedIndex } = request;
        time.hear(nodeId, request.steadyMs);
        places.deletedTopics.noteApplied(nodeId, appliedIndex);
        counters.traffic.deliverAll(delivered, clock.monotonicMs());
        const rules = this.#freshness.answerTo(request);
        return {
          kind: 'readPosition',
          ...rules,
          ...(isUnread && { isCatalogueUnread: true }),
          appliedIndex: state.appliedIndex,
          timeMs: time.nowMs(),
        };
      }),
      pullPermit: read((queue) => {
        if (!places.isPlain(queue)) return NO_PERMIT;
        ownership.note(queue);
        const topicNumber = state.topicNumber(queue.topic);
        const { min: queueMin, next: queueEnd } = state.queueRange(queue.topic, queue.queueId);
        const nextPullAt =
          queue.zone === undefined ? places.forBacklog() : places.forZone(queue.zone);
        const place = nextPullAt !== undefined && { nextPullAt };
        return { kind: 'pullPermit', topicNumber, queueMin, queueEnd, ...place };
      }),
    };
  }

  async #confirmed(
    request: BrokerRequest,
    readHere: ReadHere,
    signal: AbortSignal,
  ): Promise<BrokerResponse | null> {
    if (request.kind === 'pull')
      return this.#pull(request, (local) => this.#pulls.confirmed(local, signal));
    // Only the leader can tell that two nodes got the same query (query/find-messages.ts).
    if (request.kind === 'findByKey' && request.askedNode !== undefined) return null;
    // The answer must name the leader as the store host.
    if (request.kind === 'findByPlace') return null;
    return (await this.#contact.confirm()) ? readHere() : null;
  }

  async #unconfirmed(request: BrokerRequest, readHere: ReadHere): Promise<BrokerResponse | null> {
    if (!this.#contact.mayServeAlone) return null;
    const answer = await (request.kind === 'pull'
      ? this.#pull(request, (local) => this.#pulls.unconfirmed(local))
      : readHere());
    return answer && { ...answer, ...UNCONFIRMED };
  }

  /** Only the leader knows for sure where a span begins and ends. */
  async #pull(
    request: PullRequest,
    serve: (local: LocalPull) => Promise<LocalPulled | null>,
  ): Promise<BrokerResponse | null> {
    let isRead = false;
    const pulled = await pullAtSpan<null>(this.#context, request, (local) => {
      isRead = true;
      return serve(local);
    });
    // An answer based only on the spans skipped the read permit, and the spans may belong to a deleted topic.
    if (!isRead) return null;
    return pulled?.outcome === 'found' || pulled?.outcome === 'passed' ? pulled : null;
  }

  /** While a snapshot is installed, the state does not match the log. A removed node learns of no change. A standby may be far behind. */
  #isSound(): boolean {
    const { install, isRemoved, membership, nodeId } = this.#context.replica.status();
    return install === null && !isRemoved && !standsBy(membership.membership, nodeId);
  }
}
