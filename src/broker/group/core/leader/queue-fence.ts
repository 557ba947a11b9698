/**
 * Whether this leader may append to a fixed queue (ADR-23): its own log has an open span, and no seal of that span is
 * on its way. A seal ends the span at the offset that the queue has when it is applied, so nothing may follow it.
 */
import { fail } from '../../../../base/assert.ts';
import type { QueueOffset, Term } from '../../../../base/units.ts';
import type { Owner } from '../../../../protocol/broker-error.ts';
import type { QueueSealRequest } from '../../../../protocol/requests/placement.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { commandRecord, type Proposer } from './proposer.ts';

export interface QueueFenceOptions {
  readonly state: DerivedState;
  readonly proposer: Proposer;
  readonly groupId: string;
  /** Whether the log was restored, so that its spans may have been sealed since. */
  readonly awaitsRejoin: () => boolean;
}

type Seal = Pick<QueueSealRequest, 'topic' | 'queues' | 'to'>;

/**
 * Invariant: a seal is in `#seals` from the moment it is queued until its proposal ends, so no append can follow it.
 */
export class QueueFence {
  readonly #options: QueueFenceOptions;
  /** Seals that are proposed and not applied yet, oldest first. */
  readonly #seals = new Set<Seal>();

  constructor(options: QueueFenceOptions) {
    this.#options = options;
  }

  /** @returns null if the queue is open here, or is not fixed */
  ownerElsewhere(topic: string, queueId: number): Owner | null {
    const { state, groupId, awaitsRejoin } = this.#options;
    const queue = state.layout(topic)?.queues[queueId];
    if (queue === undefined) return null;
    const { epoch, open, owner } = queue;
    if (awaitsRejoin()) return { brokerGroup: '', epoch };
    if (open === null) return { brokerGroup: owner === groupId ? '' : owner, epoch };
    for (const seal of this.#seals) {
      if (seal.topic !== topic) continue;
      if (seal.queues.some((each) => each.queueId === queueId && each.epoch === epoch)) {
        return { brokerGroup: seal.to, epoch: epoch + 1 };
      }
    }
    return null;
  }

  /** Spans are contiguous, and a queue has one owner: a message past the end of a sealed span would be in none. */
  assertInSpan(topic: string, queueId: number, nextOffset: QueueOffset): void {
    const last = this.#options.state.layout(topic)?.queues[queueId]?.own.at(-1);
    if (last === undefined || nextOffset <= last.localEnd) return;
    fail('a sealed span takes no message', { topic, queueId, nextOffset, last });
  }

  async seal(term: Term, { topic, queues, to }: Seal): Promise<void> {
    const seal = { topic, queues, to };
    const topicNumber = this.#options.state.topicNumber(topic);
    const record = commandRecord({ kind: 'queueSeal', ...seal, topicNumber });
    try {
      await this.#options.proposer.propose(term, [record], () => this.#seals.add(seal));
    } finally {
      this.#seals.delete(seal);
    }
  }
}
