/**
 * A node that is cut off serves pulls from its old state for `leaderless-read-seconds` (ADR-22), and a pull names its
 * topic only by name. A consumer of a topic that was deleted and created again could get old messages there, and then
 * skip as many new ones.
 *
 * So the leader lets a consumer group move on to the new topic only when no node can serve the old one any more.
 * Until then the group's pending reset (former-queues.ts) brings back every member that reads elsewhere.
 */
import type { NodeId } from '../../../../base/units.ts';
import { servingPeersOf } from '../../../../replica/replica-status.ts';
import type { QueueOfGroup } from '../../../../store/state/tables/values.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';

/** Invariant: `#last` is never earlier than the last deletion of a topic. A node without a report counts as behind. */
export class DeletedTopics {
  readonly #context: GroupContext;
  /** The applied index that each other node has reported while this node led. */
  readonly #reported = new Map<NodeId, number>();
  /** No topic was deleted after this entry and this monotonic time. */
  #last: { readonly index: number; readonly atMs: number; readonly peers: readonly NodeId[] };
  /** For each other node, the monotonic time until which it was a member; Infinity while it is one. */
  readonly #memberUntilMs = new Map<NodeId, number>();
  #onDeleted: () => void = () => {};

  constructor(context: GroupContext) {
    const { replica, state } = context;
    this.#context = context;
    this.#last = this.#now();
    replica.onApplied(({ type }) => {
      if (type === 'config') this.#recentMembers();
    });
    state.watch((changes) => {
      const isDeletion = changes?.some(
        (change) => change.kind === 'topic' && state.topic(change.name) === null,
      );
      // An installed snapshot has no list of changes, and may contain a deletion.
      if (isDeletion === false) return;
      this.#last = this.#now();
      this.#onDeleted();
    });
  }

  onDeleted(listener: () => void): void {
    this.#onDeleted = listener;
  }

  noteApplied(nodeId: NodeId, appliedIndex: number): void {
    if (this.#recentMembers().includes(nodeId)) this.#reported.set(nodeId, appliedIndex);
  }

  /** @throws BrokerError busy while another node may serve the old topic to this consumer group */
  requireGoneEverywhere(queue: QueueOfGroup): void {
    const { clock, followerReads, state } = this.#context;
    if (!state.pulling.isFormer(queue)) return;
    const { index, atMs, peers } = this.#last;
    const leftMs = atMs + followerReads.unconfirmedMsMax - clock.monotonicMs();
    const behind = peers.filter((nodeId) => (this.#reported.get(nodeId) ?? 0) < index);
    if (leftMs <= 0 || behind.length === 0) return;
    throw new BrokerError(
      'busy',
      `Topic ${queue.topic} was deleted and created again, and ${behind.join(', ')} may still serve the old one. ` +
        `Pulls of ${queue.group} go on when that node has caught up, or in ${Math.ceil(leftMs / 1000)} s ` +
        '(leaderless-read-seconds)',
    );
  }

  #now() {
    const { clock, state } = this.#context;
    return { index: state.appliedIndex, atMs: clock.monotonicMs(), peers: this.#recentMembers() };
  }

  /** A node that was removed or became a standby while it was cut off does not know that, and serves until its time is over. */
  #recentMembers(): readonly NodeId[] {
    const { clock, followerReads, replica } = this.#context;
    const nowMs = clock.monotonicMs();
    for (const [nodeId, untilMs] of this.#memberUntilMs) {
      if (nowMs - untilMs >= followerReads.unconfirmedMsMax) this.#memberUntilMs.delete(nodeId);
      else this.#memberUntilMs.set(nodeId, Math.min(untilMs, nowMs));
    }
    for (const { nodeId } of servingPeersOf(replica.status()))
      this.#memberUntilMs.set(nodeId, Infinity);
    return [...this.#memberUntilMs.keys()];
  }
}
