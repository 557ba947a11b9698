import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { BrokerMachines, type BrokerMachinesOptions } from './broker-machines.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

function setUp(overrides: Partial<BrokerMachinesOptions> = {}) {
  const clock = new ManualClock();
  const dns = new Map([
    ['n2', ['10.0.0.2', 'fd00::2']],
    ['m1', ['10.0.1.1']],
  ]);
  const members = ['n2:10912'];
  const machines = new BrokerMachines({
    clock,
    connected: () => ['::ffff:10.7.0.2:40000'],
    members: () => members,
    others: async () => ['m1:10912'],
    resolve: async (host) => dns.get(host) ?? null,
    ...overrides,
  });
  const has = async (ip: string) => {
    const answer = machines.has(ip);
    await clock.advanceSettling(LIMITS.brokerAddressAgeMsMax * 2);
    return answer;
  };
  return { dns, has, machines, members };
}

test('members, other groups and the sources of replication streams are brokers', async () => {
  const { has } = setUp();
  for (const ip of ['10.0.0.2', 'fd00::2', '10.0.1.1', '10.7.0.2']) equal(await has(ip), true, ip);
  equal(await has('10.0.0.9'), false);
});

test('a member is followed when it moves, kept while DNS fails, and forgotten when removed', async () => {
  const { dns, has, members } = setUp();
  equal(await has('10.0.0.2'), true);
  dns.set('n2', ['10.0.0.3']);
  equal(await has('10.0.0.2'), false);
  dns.clear();
  equal(await has('10.0.0.3'), true);
  members.pop();
  equal(await has('10.0.0.3'), false);
});

test('name servers that hang do not lock members out', async () => {
  const { has } = setUp({ others: () => new Promise(() => {}) });
  equal(await has('10.0.0.2'), true);
  equal(await has('10.0.0.9'), false);
});

test('concurrent strangers share one lookup', async () => {
  let lookupCount = 0;
  const { machines } = setUp({ others: async () => [`m${++lookupCount}:10912`] });
  await Promise.all(Array.from({ length: 100 }, (_, i) => machines.has(`10.9.0.${i}`)));
  equal(lookupCount, 1);
});
