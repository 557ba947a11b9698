/**
 * Finds the time from which a reader is owed messages, by asking all broker groups. They exchange these times in the
 * background (spans/subscription-sync.ts), so a group that was partitioned may have a time that is too late, or none.
 *
 * The others are asked only before a reader would skip messages. While one does not answer, the reader is owed
 * everything stored since the last complete exchange. If this leader does not know that time, the start is refused.
 */

import { InFlightMap } from '../../../../base/in-flight-map.ts';
import type { OffsetGetRequest } from '../../../../protocol/requests/pull.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import { OTHER_GROUPS } from '../../../common/limits/cluster.ts';
import { READERS } from '../../../common/limits/pull.ts';
import { TOOLS_GROUP } from '../../../common/names.ts';
import {
  owedFromMs,
  owedFromMsIn,
  type ReaderKey,
  sinceMsOf,
} from '../../core/consume/reader-starts.ts';
import { type GroupContext, otherBrokerGroups } from '../../core/context.ts';
import { firstStoredFrom, type GroupQueue } from '../../core/messages/queues.ts';
import { itemIdOf } from '../../core/metadata/item-ids.ts';

type Start = Pick<AnswerTo<OffsetGetRequest>, 'owedFromMs' | 'mayBeOwedMore'>;

const NEVER_MS = Number.MAX_SAFE_INTEGER;

/**
 * The earliest time from which the reader can be owed messages, whatever other broker groups know.
 * @returns null if unknown: an auto-created topic or a moved queue may have arrived here after the last exchange
 */
export function earliestOwedMs(
  context: GroupContext,
  { group, queueId, topic }: GroupQueue,
  clientId = '',
): number | null {
  const { state, subscribers } = context;
  const fixed = state.layout(topic)?.queues[queueId];
  const isOwn = fixed === undefined || (fixed.epoch === 0 && fixed.open !== null);
  if (!isOwn || itemIdOf(state, 'topic', topic) === 0) return null;
  const told = otherBrokerGroups(context).map((each) => subscribers.toldUpToMs.get(each) ?? -1);
  const earliestMs = Math.min(owedFromMs(state, { group, topic, clientId }) ?? NEVER_MS, ...told);
  return earliestMs < 0 || told.length === 0 ? null : earliestMs;
}

/** Invariant: at most one query to the other broker groups is in flight per reader. */
export class ClusterStarts {
  readonly #context: GroupContext;
  /** Keyed by reader, because a reader asks about all its queues at once. */
  readonly #asking = new InFlightMap<string, Promise<number>>();

  constructor(context: GroupContext) {
    this.#context = context;
  }

  knownHere(request: OffsetGetRequest): Start {
    const fromMs = owedFromMsIn(this.#context, request);
    return {
      ...(fromMs !== null && { owedFromMs: fromMs }),
      ...(this.#isInDoubt(request, fromMs) && { mayBeOwedMore: true }),
    };
  }

  /** @throws BrokerError busy */
  async knownAnywhere(request: OffsetGetRequest): Promise<Start> {
    const { mayBeOwedMore, ...here } = this.knownHere(request);
    if (mayBeOwedMore !== true) return here;
    const { broadcaster: clientId = '', group, topic } = request;
    const reader = { group, topic, clientId };
    const ownMs = sinceMsOf(this.#context.state, reader) ?? NEVER_MS;
    const key = `${group} ${topic} ${clientId}`;
    const asking =
      this.#asking.get(key) ?? this.#askAll(reader).finally(() => this.#asking.delete(key));
    this.#asking.set(key, asking);
    try {
      const theirsMs = await asking;
      return theirsMs < ownMs ? { owedFromMs: Math.max(0, theirsMs - READERS.clockSkewMs) } : here;
    } catch (error) {
      const earliestMs = earliestOwedMs(this.#context, request, clientId);
      if (!(error instanceof BrokerError) || earliestMs === null) throw error;
      return { owedFromMs: Math.min(earliestMs, here.owedFromMs ?? NEVER_MS) };
    }
  }

  #isInDoubt({ broadcaster, group, queueId, topic }: OffsetGetRequest, fromMs: number | null) {
    const { brokerGroups, state } = this.#context;
    if (group === TOOLS_GROUP) return false;
    const hasBegun = broadcaster !== undefined && fromMs === null;
    if (hasBegun || fromMs === 0 || brokerGroups().groups.length < 2) return false;
    // Other broker groups may have the messages of a fixed queue.
    if (isFixed(state.layout(topic))) return true;
    const { min } = state.queueRange(topic, queueId);
    return firstStoredFrom(state, topic, queueId, fromMs ?? NEVER_MS) > min;
  }

  /** @returns the earliest time that another broker group knows */
  async #askAll(reader: ReaderKey): Promise<number> {
    const { brokerGroups, groupId } = this.#context;
    const request = { kind: 'formerQueues', ...reader, topicId: '' } as const;
    const askOne = async (brokerGroup: string): Promise<number> => {
      try {
        const { sinceMs } = await brokerGroups().ask(brokerGroup, request, OTHER_GROUPS.partCallMs);
        return sinceMs ?? NEVER_MS;
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        throw new BrokerError(
          'busy',
          `Broker group ${brokerGroup} does not answer, and may know since when "${reader.group}" reads topic "${reader.topic}". The consumer starts when it answers; if it is gone for good, see \`mq-raft cluster declare-lost\`.`,
        );
      }
    };
    const others = brokerGroups().groups.filter((each) => each !== groupId);
    return Math.min(NEVER_MS, ...(await Promise.all(others.map(askOne))));
  }
}
