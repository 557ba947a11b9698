import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { GIB } from '../base/sizes.ts';
import { lossPhrase, type PlacedGroup, shortagePhrase, stoppedByLoss } from './machine-risks.ts';

/** One voter on each host. A host that ends in `!` is down. */
function aGroup(groupId: string, ...hosts: readonly string[]): PlacedGroup {
  const members = hosts.map((host, at) => ({
    nodeId: `n${at}`,
    raftAddress: `${host.replace('!', '')}:${10_912 + at}`,
    isLive: !host.endsWith('!'),
  }));
  return { groupId, members, voters: members.map(({ nodeId }) => nodeId), outgoing: [] };
}

for (const [groups, text] of [
  [
    [aGroup('a', 'x', 'y', 'z'), aGroup('b', 'x', 'y', 'z')],
    'survives the loss of any one machine',
  ],
  [[aGroup('a', 'x', 'x', 'y', 'y', 'z')], 'survives the loss of any one machine'],
  [
    [aGroup('a', 'x', 'X', 'z'), aGroup('b', 'x', 'y', 'z')],
    'the loss of x stops a; that of any other machine is survived',
  ],
  [
    [...'abcd'].map((name) => aGroup(name, 'x', 'y', 'z!')),
    'the loss of x or y stops 4 broker groups',
  ],
] as const) {
  test(`${groups.length} groups: ${text}`, () =>
    equal(lossPhrase(stoppedByLoss(groups)).message, text));
}

test('a group that has stopped already is not blamed on a further machine', () => {
  deepEqual(stoppedByLoss([aGroup('a', 'x', 'y!', 'z!')]).get('x'), []);
});

test('under the rule of two sites, the last machine of a site counts', () => {
  const group = aGroup('a', 'x', 'y', 'z');
  const members = group.members.map((member, at) => ({ ...member, zone: at < 2 ? 'p' : 'q' }));
  const stopped = stoppedByLoss([{ ...group, members, commitsInTwo: 'zone' }]);
  deepEqual(Object.fromEntries(stopped), { x: [], y: [], z: ['a'] });
});

test('each broker needs a core and 2 GiB, unless it is alone', () => {
  equal(shortagePhrase({ coreCount: 4, memoryBytes: 7.6 * GIB }, 4), null);
  equal(shortagePhrase({ coreCount: 1, memoryBytes: GIB }, 1), null);
  equal(
    shortagePhrase({ coreCount: 2, memoryBytes: 4 * GIB }, 4)?.message,
    'its 4 brokers need 4 cores, and it has 2; 8.00 GiB of memory, and it has 4.00 GiB',
  );
});
