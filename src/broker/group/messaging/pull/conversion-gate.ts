/**
 * Keeps order while a spread topic becomes fixed. The other broker groups close, and a queue selector then sends their keys
 * to the home. So a reader gets nothing from the home until it has finished what the others have.
 *
 * The mover names the home before it closes a group, and ends the conversion only when all known readers have finished.
 */
import { LruCache } from '../../../../base/lru-cache.ts';
import type { Holding } from '../../../../protocol/requests/moves.ts';
import { isFixed, type TopicLayout } from '../../../../protocol/topic-layout.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { ORDER_GATE as LIMITS } from '../../../common/limits/cluster.ts';
import { PULL_LIMITS } from '../../../common/limits/pull.ts';
import { TOOLS_GROUP } from '../../../common/names.ts';
import type { ReaderKey } from '../../core/consume/reader-starts.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';

interface Conversion {
  readonly layout: TopicLayout;
  /** The last complete answer of the other broker groups; null: there is none. */
  holdings: readonly Holding[] | null;
  /** Monotonic time of the next query; infinite while the other broker groups are being asked. */
  nextAtMs: number;
  /** The released readers, by consumer group and client id. */
  readonly released: Set<string>;
}

/** Whether this broker group is the home of a topic that is becoming fixed. */
export function isConvertingHere(
  { groupId, state }: Pick<GroupContext, 'groupId' | 'state'>,
  topic: string,
): boolean {
  const layout = state.layout(topic);
  return layout?.placement.home === groupId && !isFixed(layout);
}

/** Invariant: the cache is bounded, and a reader is released only by a complete answer of the other broker groups. */
export class ConversionGate {
  readonly #context: GroupContext;
  readonly #conversions = new LruCache<string, Conversion>(LIMITS.rememberedMax);

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** Whether the reader has to wait. It should ask again after `PULL_LIMITS.heldPauseMs`. */
  holds(reader: ReaderKey): boolean {
    const { clock, state } = this.#context;
    const { clientId, group, topic } = reader;
    const layout = state.layout(topic);
    if (layout === null || !isConvertingHere(this.#context, topic) || group === TOOLS_GROUP)
      return false;
    const known = this.#conversions.get(topic);
    const conversion =
      known?.layout === layout
        ? known
        : { layout, holdings: null, nextAtMs: 0, released: new Set<string>() };
    this.#conversions.set(topic, conversion);
    const name = `${group} ${clientId}`;
    if (conversion.released.has(name)) return false;
    if (conversion.holdings?.every((holding) => hasFinished(reader, holding))) {
      conversion.released.add(name);
      return false;
    }
    if (clock.monotonicMs() >= conversion.nextAtMs) {
      conversion.nextAtMs = Number.POSITIVE_INFINITY;
      runInBackground(() => this.#askOthers(topic, conversion));
    }
    return true;
  }

  async #askOthers(topic: string, conversion: Conversion): Promise<void> {
    const { clock, groupId, state } = this.#context;
    const others = [...state.rows(brokerGroups).rows()].filter(
      ({ brokerGroup, heir }) => heir === '' && brokerGroup !== groupId,
    );
    const request = { kind: 'topicHoldings', topics: [topic], withBacklog: true } as const;
    try {
      const answers = await Promise.all(
        others.map(({ brokerGroup }) =>
          this.#context.brokerGroups().ask(brokerGroup, request, LIMITS.callMs),
        ),
      );
      conversion.holdings = answers.flatMap(({ holdings }) => holdings);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      conversion.holdings = null;
    } finally {
      conversion.nextAtMs = clock.monotonicMs() + PULL_LIMITS.heldPauseMs / 2;
    }
  }
}

function hasFinished({ clientId, group }: ReaderKey, holding: Holding): boolean {
  const { broadcasters = [], broadcasting, consumers, isClosed, storedCount } = holding;
  if (!isClosed) return false;
  if (storedCount === 0) return true;
  if (clientId === '') return consumers.some((each) => each.group === group && each.lag === 0);
  const member = broadcasters.find((each) => each.group === group && each.clientId === clientId);
  if (broadcasting.includes(group)) return false;
  // A broker group that lacks the member has served it nothing yet.
  return member !== undefined && !member.isOwed && member.isBehind !== true;
}
