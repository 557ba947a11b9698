import { equal } from 'node:assert/strict';
import { test } from 'node:test';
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
