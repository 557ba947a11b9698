/**
 * Stores a deliberately repeated classic message without reordering: the later sends of its queue wait while the leader
 * asks what became of the first answer.
 *
 * The check can only make the leader store. The producer's node alone gives a receipt to a retry, and asks again before it
 * does (front/classic/repeated-sends.ts).
 */
import { LruCache } from '../../../../base/lru-cache.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { nameOfFirstSend, tellerOf, toldKeyOf } from '../../../common/first-sends.ts';
import type { ReceiptHeard } from '../../../common/front-requests.ts';
import { CLASSIC_REPEATS as LIMITS } from '../../../common/limits/produce.ts';
import { entryNodeIn } from '../../../common/message-identity.ts';
import type { GroupContext } from '../../core/context.ts';
import { shownPhysicalOf } from '../../core/messages/shown-message.ts';
import { isOfOtherSend, sendOf } from './first-outcome.ts';
import type { Attempt, MessagePlace, PendingSend } from './pending-send.ts';

export type RepeatCheckOptions = Pick<
  GroupContext,
  'askFront' | 'brokerGroups' | 'clock' | 'groupId' | 'state'
>;

export class RepeatCheck {
  readonly #options: RepeatCheckOptions;
  /** Monotonic time at which a full wait was in vain, by the node that took the send. Its next answer removes it. */
  readonly #silentAtMs = new LruCache<string, number>(LIMITS.silentNodesMax);

  constructor(options: RepeatCheckOptions) {
    this.#options = options;
  }

  /**
   * Call once the attempts know their earlier copies.
   * @returns null if the send may go on; else the wait before it is admitted again
   */
  waitOf({ attempts }: PendingSend): Promise<void> | null {
    if (!attempts.some(isUnchecked)) return null;
    return this.#isRepeat(attempts).then((isRepeat) => {
      for (const attempt of attempts) {
        attempt.checked = attempt.first;
        attempt.isRepeat ||= isRepeat;
        if (isRepeat && isOfOtherSend(attempt.first)) attempt.first = null;
      }
    });
  }

  async #isRepeat(attempts: readonly Attempt[]): Promise<boolean> {
    const attempt = attempts[0]!; // the caller has found one
    const { first, isRepeat } = attempt;
    if (first === null || isRepeat) return true;
    // A batch is retried as a whole, so a partial match is a deliberate repeat.
    if (attempts.some((each) => each.first === null || sendOf(each.first) !== sendOf(first)))
      return true;
    // A node that took both sends is not gone. It needs no other node to decide, so the leader leaves that to it.
    return !((await this.#isUnanswered(attempt, first)) ?? isOfSameNode(attempt, first));
  }

  /** Whether a node has the proof that the first send got no OK; null if a node has not answered in time. */
  #isUnanswered({ messageId }: Attempt, first: MessagePlace): Promise<boolean | null> {
    const { groupId, state } = this.#options;
    const physicalOffset =
      first.brokerGroup === undefined
        ? shownPhysicalOf(state, first.physicalOffset)
        : first.physicalOffset;
    const duplicate = { ...first, messageId, physicalOffset };
    const claimedFrom = tellerOf(duplicate, groupId);
    if (claimedFrom === null) return Promise.resolve(false);
    return this.#ask(claimedFrom, entryNodeIn(first.entryGroup ?? ''), {
      kind: 'receiptHeard',
      physicalOffset: toldKeyOf(duplicate, groupId, claimedFrom),
      isDryRun: true,
      claimedFrom,
      firstSend: nameOfFirstSend(duplicate),
    });
  }

  /**
   * The sends of a queue are checked one after the other, so a silent node must not hold up each of them. Only that node
   * gets the short wait: a distant node would miss it, and the retries of its sends would be stored twice.
   */
  #ask(brokerGroup: string, entryNode: string, request: ReceiptHeard): Promise<boolean | null> {
    const { askFront, brokerGroups, clock, groupId } = this.#options;
    const node = brokerGroup + entryNode;
    const silentAtMs = this.#silentAtMs.get(node) ?? Number.NEGATIVE_INFINITY;
    const isHurried = clock.monotonicMs() - silentAtMs < LIMITS.hurriedMs;
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(isHurried ? LIMITS.hurriedCheckMs : LIMITS.checkMs, () => {
        if (!isHurried) this.#silentAtMs.set(node, clock.monotonicMs());
        resolve(null);
      });
      const asked =
        brokerGroup === groupId
          ? askFront(request)
          : brokerGroups().ask(brokerGroup, request, LIMITS.claimMs);
      asked
        .finally(() => timer.cancel())
        .then(
          ({ isUnanswered }) => {
            if (isUnanswered !== undefined) this.#silentAtMs.delete(node);
            resolve(isUnanswered ?? null);
          },
          (error) => (error instanceof BrokerError ? resolve(null) : reject(error)),
        );
    });
  }
}

function isUnchecked(attempt: Attempt): boolean {
  return isOfOtherSend(attempt.first) && attempt.first !== attempt.checked && attempt.isClassic;
}

function isOfSameNode({ sender }: Attempt, { entryGroup = '' }: MessagePlace): boolean {
  const node = entryNodeIn(entryGroup);
  return node !== '' && node === entryNodeIn(sender ?? '');
}
