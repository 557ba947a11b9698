/**
 * Where the producers are that can answer a transaction check. A half message of a fixed or closed topic may lie in a
 * broker group to which no producer is connected, so for those topics the other groups are asked too.
 */
import type { NodeId } from '../../../../base/units.ts';
import { nameHandle } from '../../../../protocol/message/named-handle.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type ProducersOfTopic,
  type TransactionCheckRequest,
} from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { decided, type Handlers } from '../../core/leader/handlers.ts';

/** This timeout is longer than the other leader waits for its nodes. */
const GROUP_CALL_MS = 2_500;

/** Where a producer is connected; null means this node. */
type Place = NodeId | null | { readonly brokerGroup: string };

export interface PlaceOfProducers extends Omit<ProducersOfTopic, 'topic'> {
  readonly place: Place;
}

export interface FoundProducers {
  readonly ofTopic: ReadonlyMap<string, readonly PlaceOfProducers[]>;
  readonly ofGroup: ReadonlyMap<string, readonly PlaceOfProducers[]>;
}

interface Producers {
  readonly place: Place;
  readonly topics: readonly ProducersOfTopic[];
  readonly groups: readonly string[];
}

export async function findProducers(
  context: GroupContext,
  topics: readonly string[],
): Promise<FoundProducers> {
  const all = await Promise.all([...atNodes(context, topics), ...atOtherGroups(context, topics)]);
  return indexOf(all);
}

export function placesFor(
  { ofGroup, ofTopic }: FoundProducers,
  { topic, producerGroup }: TransactionCheckRequest['message'],
): readonly PlaceOfProducers[] | undefined {
  return producerGroup === undefined ? ofTopic.get(topic) : ofGroup.get(producerGroup);
}

/** @returns whether a producer was asked */
export function sendCheck(
  context: GroupContext,
  place: Place,
  request: TransactionCheckRequest,
): Promise<boolean> {
  const { brokerGroups, groupId } = context;
  const isElsewhere = place !== null && typeof place !== 'string';
  // A classic producer answers the node that has asked. Behind a load balancer, a gRPC call may reach any broker group.
  const mayAnswerAnywhere =
    request.message.producerGroup === undefined && brokerGroups().groups.length > 1;
  if (!isElsewhere && !mayAnswerAnywhere) return passCheck(context, place, request);
  const transactionId = nameHandle(request.transactionId, groupId);
  return passCheck(context, place, { ...request, transactionId });
}

async function passCheck(
  context: GroupContext,
  place: Place,
  request: TransactionCheckRequest,
): Promise<boolean> {
  const { askFront, nodes } = context;
  if (place === null) return (await askFront(request)).isAsked;
  if (typeof place === 'string') return (await nodes.ask(place, request))?.isAsked ?? false;
  const passed = { ...request, kind: 'groupTransactionCheck' } as const;
  return (await askGroup(context, place.brokerGroup, passed))?.isAsked ?? false;
}

export function producerHandlers(
  context: GroupContext,
): Handlers<'groupProducers' | 'groupTransactionCheck'> {
  let rotation = 0;
  return {
    groupProducers: decided(async (request) => {
      const { ofTopic, ofGroup } = indexOf(await Promise.all(atNodes(context, request.topics)));
      const topics = [...ofTopic].map(([topic, places]) => ({
        topic,
        isProven: places.some(({ isProven }) => isProven),
      }));
      return { kind: 'transactionProducers', topics, groups: [...ofGroup.keys()] };
    }),
    groupTransactionCheck: decided(async (request) => {
      const check = { ...request, kind: 'transactionCheck' } as const;
      const found = indexOf(await Promise.all(atNodes(context, [check.message.topic])));
      const places = placesFor(found, check.message) ?? [];
      // Producers that cannot answer must not get every check.
      const first = rotation++;
      for (const at of places.keys()) {
        const { place } = places[(first + at) % places.length]!; // within the length
        if (await passCheck(context, place, check)) {
          return { kind: 'transactionChecked', isAsked: true };
        }
      }
      return { kind: 'transactionChecked', isAsked: false };
    }),
  };
}

function atNodes(context: GroupContext, topics: readonly string[]): Promise<Producers>[] {
  const { askFront, nodes } = context;
  const request = { kind: 'transactionProducers', topics } as const;
  return [null, ...nodes.others()].map(async (place) => {
    const answer = await (place === null ? askFront(request) : nodes.ask(place, request));
    return { place, topics: answer?.topics ?? [], groups: answer?.groups ?? [] };
  });
}

function atOtherGroups(context: GroupContext, all: readonly string[]): Promise<Producers>[] {
  const { groupId } = context.replica.status();
  const topics = all.filter((topic) => {
    const layout = context.state.layout(topic);
    return isFixed(layout) || layout?.placement.closed.includes(groupId) === true;
  });
  if (topics.length === 0) return [];
  const others = context.brokerGroups().groups.filter((name) => name !== groupId);
  return others.map(async (brokerGroup) => {
    const answer = await askGroup(context, brokerGroup, { kind: 'groupProducers', topics });
    return { place: { brokerGroup }, topics: answer?.topics ?? [], groups: answer?.groups ?? [] };
  });
}

/** @returns null if the group does not answer, which counts as having no producers */
async function askGroup<R extends BrokerRequest>(
  context: GroupContext,
  brokerGroup: string,
  request: R,
): Promise<AnswerTo<R> | null> {
  try {
    return await context.brokerGroups().ask(brokerGroup, request, GROUP_CALL_MS);
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return null;
  }
}

function indexOf(all: readonly Producers[]): FoundProducers {
  const ofTopic = new Map<string, PlaceOfProducers[]>();
  const ofGroup = new Map<string, PlaceOfProducers[]>();
  for (const { place, topics, groups } of all) {
    for (const { topic, isProven } of topics) addTo(ofTopic, topic, { place, isProven });
    for (const group of groups) addTo(ofGroup, group, { place, isProven: true });
  }
  return { ofTopic, ofGroup };
}

function addTo<T>(lists: Map<string, T[]>, name: string, item: T): void {
  const list = lists.get(name);
  if (list === undefined) lists.set(name, [item]);
  else list.push(item);
}
