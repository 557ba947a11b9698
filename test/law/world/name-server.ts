/** The production route table, without sockets. It answers at once and never fails: its faults are the subject of its own tests. */
import type { NameServer } from '../../../src/client/name-server-client.ts';
import { topicRoute } from '../../../src/namesrv/classic-routes.ts';
import { RouteTable } from '../../../src/namesrv/route-table.ts';
import type { Timeline } from './timeline.ts';

/** The members of RocketMQ's `TopicRouteData` that clients read. */
export interface RouteData {
  readonly brokerDatas: readonly {
    readonly brokerName: string;
    readonly brokerAddrs: Readonly<Record<string, string>>;
  }[];
  readonly queueDatas: readonly {
    readonly brokerName: string;
    readonly perm: number;
    readonly readQueueNums: number;
    readonly writeQueueNums: number;
  }[];
}

export interface SimulatedNameServer extends NameServer {
  classicRoute(topic: string): RouteData | null;
  /** As `serve-only` does when it names another history. */
  drop: RouteTable['drop'];
}

/** @param listFromMs it lists the broker groups no sooner */
export function openNameServer(timeline: Timeline, listFromMs: number): SimulatedNameServer {
  const table = new RouteTable();
  const nowMs = (): number => {
    table.expire(timeline.monotonicMs());
    return timeline.monotonicMs();
  };
  return {
    address: 'namesrv',
    register: async (registration) => table.register(registration, nowMs()),
    unregister: async (unregistration) => table.unregister(unregistration),
    routes: async (topics) => table.routes(topics, nowMs()),
    groups: async () => {
      if (nowMs() < listFromMs) await timeline.sleep(listFromMs - nowMs());
      return table.groups(nowMs());
    },
    classicRoute: (topic) => topicRoute(table.said(nowMs()), topic) as RouteData | null,
    drop: (history) => table.drop(history),
    close: () => {},
  };
}
