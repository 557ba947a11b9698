import { equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { aGroupRoute, MemoryNameServer } from '../../test/cli/memory-cluster.ts';
import { MemoryTerminal, reportOf } from '../../test/cli/memory-environment.ts';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { LOOKUP_PATIENCE_MS_MAX, NAME_SERVER_TIMEOUT_MS } from './limits.ts';
import { NodeDirectory, NoNodesKnown } from './node-directory.ts';

test('the route of a topic is reused until the routes are forgotten', async () => {
  const names = new MemoryNameServer(
    'names:1',
    ['a', 'b'].map((group) => aGroupRoute([group], { group })),
  );
  const { clock } = new MemoryTerminal((_, address) => reportOf(address));
  const directory = new NodeDirectory({ nameServers: [names], endpoints: [], clock });
  names.topics = { t: 'b' };
  await directory.groupOf('t');
  names.topics = { t: 'a' };
  equal((await directory.groupOf('t')).group, 'b');
  directory.forget();
  equal((await directory.groupOf('t')).group, 'a');
});

/** A name server whose first `failedCount` lookups fail, each after `failsAfterMs`. */
function slowStart({
  failedCount = Infinity,
  failsAfterMs = NAME_SERVER_TIMEOUT_MS,
  patienceMs = 0,
}) {
  const names = new MemoryNameServer('names:1', [aGroupRoute(['n1'])]);
  const groups = names.groups.bind(names);
  let nowMs = 0;
  names.groups = () => {
    names.isUp = names.askedCount >= failedCount;
    if (!names.isUp) nowMs += failsAfterMs;
    return groups();
  };
  const clock = Object.assign(new ManualClock(), { monotonicMs: () => nowMs });
  const directory = new NodeDirectory({ nameServers: [names], endpoints: [], clock, patienceMs });
  return { names, directory };
}

test('a lookup that times out is repeated while there is patience', async () => {
  const { directory } = slowStart({ failedCount: 2, patienceMs: 3 * NAME_SERVER_TIMEOUT_MS });
  equal((await directory.names()).length, 1);
});

test('a lookup ends with its patience, at the limit, and at once when it is refused', async () => {
  for (const [how, askedCount] of [
    [{ patienceMs: 3 * NAME_SERVER_TIMEOUT_MS }, 3],
    [{ patienceMs: Infinity }, LOOKUP_PATIENCE_MS_MAX / NAME_SERVER_TIMEOUT_MS],
    [{ patienceMs: Infinity, failsAfterMs: 1 }, 1],
    [{}, 1],
  ] as const) {
    const { names, directory } = slowStart(how);
    await rejects(directory.names(), NoNodesKnown);
    equal(names.askedCount, askedCount);
  }
});

test('of two nodes at one address, the one that registered last is known', async () => {
  const route = aGroupRoute(['old', 'new']);
  const nodes = route.nodes.map((node, at) => ({
    ...node,
    addresses: route.nodes[0]!.addresses,
    silentMs: 9 - at,
  }));
  const nameServers = [new MemoryNameServer('names:1', [{ ...route, nodes }])];
  const [group] = await new NodeDirectory({
    nameServers,
    endpoints: [],
    clock: new ManualClock(),
  }).groups();
  equal(group?.nodes.map(({ nodeId }) => nodeId).join(), 'new');
});
