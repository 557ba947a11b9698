import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId } from '../../base/units.ts';
import { withGroups } from '../cluster/file/file-text.ts';
import { sitesSteps } from '../cluster/file/member-steps.ts';
import { parseClusterFile } from '../cluster/file/parse.ts';
import { replacedFile } from './replaced-file.ts';

const fileWith = (host: string, first: string, second: string, listed = host) => `cluster: c
machines:
  10.0.0.30: { zone: east-1 }   # not 10.0.0.3
  ${listed}: { zone: east-3 }
name-servers: [10.0.0.30, ${host}]
broker-groups:
  broker-a:
    count: 4
    voters: { n1: 10.0.0.30, ${first}: ${host} }
  more-a:
    standbys:
      ${second}: ${host}:14105
`;
const BEFORE = fileWith('10.0.0.3', 'n3', 'far');
const usedIds = ['n1', 'n3', 'n7-b', 'far'];

test('a new machine gets unused ids, and the zone, ports and name server of the old one', () => {
  const after = replacedFile(BEFORE, { from: '10.0.0.3', to: 'new.example', usedIds });
  equal(after, fileWith('new.example', 'n8', 'far2'));
});

test('a new disk changes only the ids', () => {
  const after = replacedFile(BEFORE, { from: '10.0.0.3', to: '10.0.0.3', usedIds });
  equal(after, fileWith('10.0.0.3', 'n8', 'far2'));
});

test('a new machine that is listed already keeps its zone', () => {
  const spare = (text: string) => text.replace('machines:\n', '$&  spare: { zone: east-4 }\n');
  const after = replacedFile(spare(BEFORE), { from: '10.0.0.3', to: 'spare', usedIds });
  equal(after, spare(fileWith('spare', 'n8', 'far2', '10.0.0.3')));
});

test('an IPv6 address is found in either form, and is quoted', () => {
  const before = "broker-groups: { a: { voters: { n1: 'fd00::1', m1: '[FD00::1]:14102' } } }";
  equal(
    replacedFile(before, { from: '[fd00::1]', to: '[fd00::2]', usedIds: [] }),
    "broker-groups: { a: { voters: { n2: '[fd00::2]', m2: '[fd00::2]:14102' } } }",
  );
});

test('a broker group that is added to a file keeps its own places and rules', () => {
  const text = `cluster: pay # ours
machines: { h1: { zone: one } }
sites: { survives: zone, leader-zones: [one], standby-lag-max: 5 }
name-servers: [h1]
broker-groups:
  broker-a: { voters: { n1: h1 } }
`;
  const node = {
    nodeId: NodeId('b1'),
    raftAddress: 'h2:10912',
    zone: 'two',
    isStandby: false,
    line: 0,
  };
  const longer = withGroups(text, [{ name: 'broker-b', line: 0, nodes: [node], sites: {} }]);
  ok(longer.includes('# ours'));
  const parsed = parseClusterFile(replacedFile(longer, { from: 'h2', to: 'h3', usedIds: ['b1'] }));
  ok('file' in parsed, JSON.stringify(parsed));
  const added = parsed.file.groups[1]!;
  deepEqual(
    added.nodes.map(({ nodeId, raftAddress, zone }) => [nodeId, raftAddress, zone]),
    [['b2', 'h3:10912', 'two']],
  );
  deepEqual(sitesSteps(added, {}, null), []);
});
