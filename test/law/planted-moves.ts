/** Ways to break the promises of a move, planted around today's broker. */
import type { BrokerGroups } from '../../src/broker/common/broker-groups.ts';
import { ORDER_GATE } from '../../src/broker/common/limits/cluster.ts';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import type { BrokerResponse } from '../../src/protocol/broker-api.ts';
import { checkedAnswer } from '../../src/protocol/requests/broker-requests.ts';
import type { TopicLayout } from '../../src/protocol/topic-layout.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { withState } from './planted.ts';
import type { Plant } from './world/broker-node.ts';

/** The source names the end of its span, and does not seal it. */
export function forgetsToSeal(): Plant {
  return (options) => {
    const broker = createBroker(options);
    const { state } = options.replica;
    const serve: Broker['serve'] = async (request, context) => {
      if (request.kind !== 'queueSeal') return broker.serve(request, context);
      const handOvers = request.queues.map(({ epoch, queueId }) => {
        const { first, localFirst } = state.layout(request.topic)!.queues[queueId]!.own.at(-1)!;
        const count = state.queueRange(request.topic, queueId).next - localFirst;
        return { queueId, epoch: epoch + 1, first: first + count };
      });
      return { kind: 'queuesSealed', history: 'c', handOvers };
    };
    return withOverrides(broker, { serve });
  };
}

/** A broker group writes to a queue as long as its copy of the catalogue says that it is the owner. */
export function trustsItsCatalogue(): Plant {
  const planted = new WeakMap<TopicLayout, TopicLayout>();
  return withState((state) => ({
    layout: (topic) => {
      const layout = state.layout(topic);
      if (layout === null) return null;
      const queues = layout.queues.map((queue) => {
        const open = queue.own.find(({ epoch }) => epoch === queue.spans.at(-1)?.epoch);
        return open === undefined || queue.open !== null
          ? queue
          : { ...queue, open, epoch: open.epoch };
      });
      if (!planted.has(layout)) planted.set(layout, { ...layout, queues });
      return planted.get(layout)!;
    },
  }));
}

/** A broker group says that it has caught up with the catalogue, and has not looked. */
export function claimsToBeCurrent(): Plant {
  return (options) => {
    const broker = createBroker(options);
    const serve: Broker['serve'] = async (request, context) =>
      request.kind === 'catalogueCatchUp'
        ? { kind: 'catalogueCaughtUp' }
        : broker.serve(request, context);
    return withOverrides(broker, { serve });
  };
}

/** The new owner delivers without waiting for the messages of the former one. */
export function ignoresEarlierSpans(): Plant {
  // Resets and pulls ask too, and need a true answer.
  return withoutAsking({ kind: 'spanStates', spans: [] }, (request) => !('withPulling' in request));
}

/** The new owner does not ask the former one about retries. */
export function ignoresEarlierSends(): Plant {
  return withoutAsking({ kind: 'idsKnown', known: [], earlier: [], hasReadIds: true });
}

/** A broker group keeps to itself which consumer groups have polled it. */
export function tellsNoSubscriptions(): Plant {
  return withoutAsking({ kind: 'subscriptionsTold', missed: [] }, () => true, 'subscriptionsTell');
}

/** A retirement does not wait for the consumers of the leaving broker group. */
export function retiresWithBacklog(): Plant {
  return withAnswers((answer) => {
    if (answer.kind !== 'topicHoldings') return answer;
    return { ...answer, holdings: answer.holdings.map((each) => ({ ...each, storedCount: 0 })) };
  });
}

/** A classic client chooses its own start in a queue that is new to it. */
export function forgetsStarts(): Plant {
  return withAnswers((answer) =>
    answer.kind === 'offsetOfGroup'
      ? { kind: answer.kind, queueOffset: answer.queueOffset }
      : answer,
  );
}

/** A retirement or a conversion waits only for the broadcasting members that run. */
export function forgetsStoppedBroadcasters(): Plant {
  return withAnswers((answer) => {
    if (answer.kind !== 'topicHoldings') return answer;
    return { ...answer, holdings: answer.holdings.map((each) => ({ ...each, broadcasters: [] })) };
  });
}

/** The home of a conversion delivers without waiting for the closed broker groups. Only its timeout tells that question from the mover's. */
export function ignoresClosedGroups(): Plant {
  const standing = { trouble: '', perMinute: 0, owedTo: [], windowLeftMs: 0 };
  const answer = { kind: 'topicHoldings', holdings: [], ...standing } as const;
  return withoutAsking(answer, (_, timeoutMs) => timeoutMs === ORDER_GATE.callMs);
}

function withAnswers(change: (answer: BrokerResponse) => BrokerResponse): Plant {
  return (options) => {
    const broker = createBroker(options);
    const serve: Broker['serve'] = async (...asked) => change(await broker.serve(...asked));
    return withOverrides(broker, { serve });
  };
}

/** @param answer replaces that of other broker groups to requests of that kind */
function withoutAsking(
  answer: BrokerResponse,
  isMeant: (request: object, timeoutMs?: number) => boolean = () => true,
  kind: string = answer.kind,
): Plant {
  return (options) => {
    const brokerGroups = (): BrokerGroups => {
      const real = options.brokerGroups!();
      const ask: BrokerGroups['ask'] = async (name, request, timeoutMs, signal) =>
        request.kind === kind && isMeant(request, timeoutMs)
          ? checkedAnswer(request, answer)
          : real.ask(name, request, timeoutMs, signal);
      return withOverrides(real, { ask });
    };
    return createBroker({ ...options, brokerGroups });
  };
}
