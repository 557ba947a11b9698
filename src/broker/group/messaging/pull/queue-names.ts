/**
 * The leader's check of the broker name under which a classic client knows a queue (common/former-names.ts). The node that
 * forwarded the request does not check spread topics, and may not know yet that a topic is fixed.
 */
import { inheritedNames } from '../../../../store/state/features/placement/inherited-names.ts';
import { placements } from '../../../../store/state/features/placement/placements.ts';
import type {
  OffsetPutRequest,
  PullRequest,
  QueueLockRequest,
} from '../../../common/broker-api.ts';
import { formerNameRefusal, hasFormerName } from '../../../common/former-names.ts';
import { PULL_LIMITS } from '../../../common/limits/pull.ts';
import type { GroupContext } from '../../core/context.ts';

type Named = PullRequest | OffsetPutRequest | QueueLockRequest;

/** Invariant: `#isHome` is only a cache, with at most one entry per retired broker group. */
export class QueueNames {
  readonly #context: GroupContext;
  /** For each retired broker group, whether it is the home of a fixed topic. */
  readonly #isHome = new Map<string, boolean>();

  constructor(context: GroupContext) {
    this.#context = context;
  }

  isFormer(request: Named): boolean {
    const { groupId, state, time } = this.#context;
    const here = { groupId, listed: (key: string | number) => state.listedGroup(key) };
    if (hasFormerName(here, state.layout(request.topic), request, time.nowMs())) return true;
    // A client that sends no broker name may read the wrong queue briefly. That only repeats messages, unless its offset
    // is saved.
    return request.kind === 'offsetPut' && request.brokerName === '' && this.#hasNewName();
  }

  /** @throws BrokerError busy */
  requireCurrent(request: Named): void {
    if (this.isFormer(request)) throw formerNameRefusal(request);
  }

  /** Whether routes have recently begun to list this group's nodes under the name of a retired group. */
  #hasNewName(): boolean {
    const { state, time } = this.#context;
    for (const { brokerGroup, atMs } of [...state.rows(inheritedNames).rows()]) {
      if (time.nowMs() >= atMs + PULL_LIMITS.formerRouteMs) continue;
      const isHome =
        this.#isHome.get(brokerGroup) ??
        [...state.rows(placements).rows()].some(({ home }) => home === brokerGroup);
      this.#isHome.set(brokerGroup, isHome);
      if (isHome) return true;
    }
    return false;
  }
}
