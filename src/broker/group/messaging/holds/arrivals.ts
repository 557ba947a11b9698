/** Waits until outbound holds are in their queues, also if their addressee has had to pass them on. */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { ANY_QUEUE } from '../../../../protocol/message-draft.ts';
import type { OutboundAwaitRequest } from '../../../../protocol/requests/bundles.ts';
import { addresseeOf } from '../../../../store/state/features/holds/outbound.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { CONSUME_LIMITS } from '../../../common/limits/consume.ts';
import { MOVED_SENDS } from '../../../common/limits/produce.ts';
import type { GroupContext } from '../../core/context.ts';
import type { ServeContext } from '../../core/leader/handlers.ts';
import { headsOf } from './outbox.ts';

type Awaited = Pick<OutboundAwaitRequest, 'queues' | 'hopCount'>;

/** Invariant: `#wakers` has one entry per waiting call. Every applied entry that ends a hold wakes them all. */
export class Arrivals {
  readonly #context: GroupContext;
  /** One for each waiting call. */
  readonly #wakers = new Set<() => void>();
  #appliedEnd = 0;

  constructor(context: GroupContext) {
    this.#context = context;
    const wake = (): void => {
      for (const waker of [...this.#wakers]) waker();
    };
    context.replica.onLeadership(wake);
    context.replica.onApplied(({ payload, payloadOffset }, results) => {
      this.#appliedEnd = payloadOffset + payload.length;
      if (this.#wakers.size > 0 && results.some(({ kind }) => kind === 'holdsEnded')) wake();
    });
  }

  /**
   * Waits only for holds that exist at the call.
   * @param also another broker group that may have such holds
   * @throws BrokerError timeout; LeadershipLost
   */
  async of({ hopCount, queues }: Awaited, call: ServeContext, also?: string): Promise<void> {
    const { brokerGroups, groupId, proposer, state } = this.#context;
    const [end, addressees] = [this.#appliedEnd, new Set(also === undefined ? [] : [also])];
    const topics = [...new Set(queues.map(({ topic }) => topic))];
    // The deadline ends the loop.
    while (state.holds.total(HOLD_KIND.outbound) > 0) {
      const waiting = headsOf(state, topics).filter(
        ({ oldest, topic }) =>
          oldest.holdId < end &&
          queues.some(
            (each) =>
              each.topic === topic &&
              [ANY_QUEUE, addresseeOf(oldest).queueId].includes(each.queueId),
          ),
      );
      const names = waiting.map(({ oldest }) => addresseeOf(oldest).brokerGroup);
      if (names[0] === undefined) break;
      for (const name of names) addressees.add(name);
      const leftMs = call.remainingMs - CONSUME_LIMITS.answerMarginMs;
      if (leftMs <= 0) throw brokerError('bundleOnItsWay', { brokerGroup: names[0] });
      await this.#change(leftMs);
      proposer.requireTerm();
    }
    if (hopCount >= MOVED_SENDS.hopsMax) return;
    const request = { kind: 'outboundAwait', queues, hopCount: hopCount + 1 } as const;
    const ask = async (name: string): Promise<void> => {
      const brokerGroup = state.successorsOf(name).at(-1) ?? name;
      // This broker group may be the successor of the addressee, and may itself have forwarded the holds again.
      if (brokerGroup === groupId) return name === groupId ? undefined : this.of(request, call);
      try {
        await brokerGroups().ask(brokerGroup, request, call.remainingMs);
      } catch (cause) {
        // The bundle is already stored, and any other error would tell the client that it is not.
        throw cause instanceof BrokerError
          ? brokerError('bundleOnItsWay', { brokerGroup }, { cause })
          : cause;
      }
    };
    await Promise.all([...addressees].map(ask));
  }

  /** Resolves when a hold may have ended, or the time is over. */
  #change(waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.#wakers.delete(wake);
        resolve();
      };
      const timer = this.#context.clock.setTimer(Math.min(waitMs, MOVED_SENDS.passMs), wake);
      this.#wakers.add(wake);
    });
  }
}
