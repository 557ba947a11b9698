import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { NodeId, Term } from '../base/units.ts';
import { NameServerClient } from '../client/name-server-client.ts';
import { NodeDirectory } from '../client/node-directory.ts';
import { startNameServer } from './namesrv-server.ts';

test('clients learn of a group without nodes, and leave out a retired one unless they name it', async (t) => {
  const clock = new ManualClock();
  const server = await startNameServer({ listenAddress: '127.0.0.1:0', clock });
  const client = new NameServerClient(server.address);
  const directory = new NodeDirectory({ nameServers: [client], endpoints: [], clock });
  t.after(() => {
    directory.close();
    return server.close();
  });
  const groups = ['a', 'down', 'retired', 'retired-down'].map((group) => ({
    group,
    isRetired: group.startsWith('retired'),
  }));
  for (const group of ['a', 'retired']) {
    const node = { cluster: 'shop', group, nodeId: NodeId('n1'), storeUuid: group, term: Term(1) };
    const addresses = { raft: `${group}:10912`, grpc: '', http: '' };
    const said = {
      claimsLeadership: true,
      standing: 'new' as const,
      topics: [],
      topicsVersion: 1,
      sequence: 1,
    };
    const roster = { groups: group === 'a' ? groups : [], replaced: [] };
    await client.register({ ...node, ...said, addresses, roster }, 5_000);
  }
  deepEqual(await directory.names(), ['a', 'down']);
  deepEqual(
    (await directory.groups()).map(({ group }) => group),
    ['a'],
  );
  deepEqual((await directory.groupNamed('retired')).nodes.length, 1);
});
