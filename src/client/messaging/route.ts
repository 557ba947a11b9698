/** Where a topic is: its broker groups, their nodes and their queues. */
import { crc32 } from 'node:zlib';
import type { MessageQueue, WireBrokerGroup } from '../../protocol/grpc-v2/types.ts';
import { queueOfGroup } from '../../protocol/message/message-group.ts';
import { POLLS } from './limits.ts';
import type { Answer } from './node-channel.ts';

export interface RouteAnswer extends Answer {
  readonly messageQueues: readonly MessageQueue[];
  readonly brokerGroups: readonly WireBrokerGroup[];
  readonly fixedQueueCount: number;
  readonly batchSizeMax: number;
}

export interface BrokerGroup extends WireBrokerGroup {
  /** What a poll names. */
  readonly queue: MessageQueue;
}

export interface Route {
  readonly brokerGroups: readonly BrokerGroup[];
  /** False for RocketMQ and for 0.6.0. Each broker name then stands for a broker group, whose leader is unknown. */
  readonly hasExtras: boolean;
  /** 0: the topic is spread. */
  readonly fixedQueueCount: number;
  readonly batchSizeMax: number;
}

export function routeIn(answer: RouteAnswer): Route {
  const { brokerGroups, fixedQueueCount, messageQueues } = answer;
  const [queue] = messageQueues;
  if (brokerGroups.length > 0 && queue !== undefined) {
    const served = brokerGroups.filter(({ nodes }) => nodes.length > 0);
    const groups = served.map(({ name, nodes, leader, takesSends, hasOrder, queueIds }) => {
      return { name, nodes, leader, takesSends, hasOrder, queueIds, queue };
    });
    return {
      brokerGroups: groups,
      hasExtras: true,
      fixedQueueCount,
      batchSizeMax: answer.batchSizeMax,
    };
  }
  const byName = new Map(messageQueues.toReversed().map((each) => [each.broker?.name ?? '', each]));
  const groups = [...byName].flatMap(([name, each]) => {
    const addresses = each.broker?.endpoints?.addresses ?? [];
    const nodes = addresses.map(({ host, port }) => ({ name, address: addressOf(host, port) }));
    const unknown = { leader: '', takesSends: true, hasOrder: false, queueIds: [] };
    return nodes.length === 0 ? [] : [{ name, nodes, queue: each, ...unknown }];
  });
  return { brokerGroups: groups, hasExtras: false, fixedQueueCount: 0, batchSizeMax: POLLS.count };
}

/** The part of a route at these nodes. If they lack the topic, they pass its calls on. */
export function routeAt(route: Route, addresses: readonly string[], brokerGroup: string): Route {
  const near = route.brokerGroups.filter(
    ({ name, nodes }) =>
      name === brokerGroup || nodes.some((node) => addresses.includes(node.address)),
  );
  const nodes = addresses.map((address) => ({ name: address, address }));
  const passing = route.brokerGroups
    .slice(0, 1)
    .map((each) => ({ ...each, name: brokerGroup, nodes }));
  return { ...route, brokerGroups: near.length > 0 ? near : passing };
}

export function addressesOf({ brokerGroups }: Route): readonly string[] {
  return [...new Set(brokerGroups.flatMap(({ nodes }) => nodes.map(({ address }) => address)))];
}

/**
 * The broker group that owns the queue of a send, by the rule of topic-layout.ts. A wrong guess costs only a hop.
 * @returns null if any broker group can store it
 */
export function ownerOf(
  { brokerGroups, fixedQueueCount }: Route,
  {
    messageGroup,
    messageId,
  }: { readonly messageGroup: string | undefined; readonly messageId: string },
): BrokerGroup | null {
  const first = brokerGroups[0]!; // a route has one
  if (brokerGroups.length === 1) return first;
  if (fixedQueueCount === 0)
    return messageGroup === undefined
      ? null
      : (brokerGroups.find(({ hasOrder }) => hasOrder) ?? first);
  const queueId =
    messageGroup === undefined
      ? crc32(messageId) % fixedQueueCount
      : queueOfGroup(messageGroup, fixedQueueCount);
  return brokerGroups.find(({ queueIds }) => queueIds.includes(queueId)) ?? first;
}

function addressOf(host: string, port: number): string {
  return host.includes(':') && !host.startsWith('[') ? `[${host}]:${port}` : `${host}:${port}`;
}
