/**
 * What a node registers about the queues that classic clients see under its broker names (namesrv/classic-routes.ts).
 *
 * A fixed topic is listed only by the broker group that answers to the name of its home, and a closed topic only for
 * reading. Both are expressed as queue counts and permissions.
 * The other owners of a fixed topic's queues offer to relay its sends.
 */
import type { ClassicPort } from '../../protocol/nodes/name-server.ts';
import type { Replica } from '../../replica/replica.ts';

type State = Replica['state'];
type Topic = ReturnType<State['topics']>[number];
type Listing = Pick<ClassicPort, 'queueCounts' | 'permissions' | 'homes' | 'relayedHomes'>;

const WRITE_BIT = 2;
const UNLISTED = { queueCount: 0, permission: 0 } as const;

export function classicListing(state: State, groupId: string, topics: readonly Topic[]): Listing {
  const answersTo = new Map<string, boolean>();
  const homes = new Map<string, number[]>();
  const relayedHomes = new Map<string, number[]>();
  const shapes = topics.map((config, at): Pick<Topic, 'queueCount' | 'permission'> => {
    const { home, isClosed } = state.placeAt(config.topic, groupId);
    if (home === null) {
      if (!isClosed) return config;
      const { queueCount, permission } = config;
      return isUsed(state, config) ? { queueCount, permission: permission & ~WRITE_BIT } : UNLISTED;
    }
    // A retired broker group keeps listing the topic, so that it has a route until the successor has registered.
    if (!answersTo.has(home))
      answersTo.set(home, [home, ...state.successorsOf(home)].includes(groupId));
    if (answersTo.get(home) === true) {
      addPosition(homes, home, at);
      return config;
    }
    const queues = state.layout(config.topic)?.queues ?? [];
    if (queues.some(({ spans }) => spans.at(-1)?.brokerGroup === groupId))
      addPosition(relayedHomes, home, at);
    return UNLISTED;
  });
  return {
    queueCounts: shapes.map(({ queueCount }) => queueCount),
    permissions: shapes.map(({ permission }) => permission),
    ...(homes.size > 0 && { homes: listOf(homes) }),
    ...(relayedHomes.size > 0 && { relayedHomes: listOf(relayedHomes) }),
  };
}

function addPosition(homes: Map<string, number[]>, home: string, at: number): void {
  const positions = homes.get(home) ?? [];
  homes.set(home, positions);
  positions.push(at);
}

function listOf(homes: ReadonlyMap<string, readonly number[]>): NonNullable<Listing['homes']> {
  return [...homes].map(([name, positions]) => ({ name, positions }));
}

function isUsed(state: State, { topic, queueCount }: Topic): boolean {
  for (let queueId = 0; queueId < queueCount; queueId++) {
    if (state.queueRange(topic, queueId).next > 0) return true;
  }
  return false;
}
