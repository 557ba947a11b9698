import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../../test/memory/manual-clock.ts';
import type { BrokerGateway } from '../../../common/broker-api.ts';
import type { Heartbeat } from './heartbeat-body.ts';
import { LocalMembers } from './local-members.ts';
import type { Peer } from './peer.ts';

test('a heartbeat that is served after its connection has closed leaves no member', async () => {
  // The leader of a lone node answers with the members that were reported.
  const gateway = {
    call: async (report: object) => ({ ...report, kind: 'members' }),
  } as unknown as BrokerGateway;
  const members = new LocalMembers({ gateway, clock: new ManualClock(), bootId: 'b' });
  const consumerGroups = new Map([['g', { isClustering: true, said: {}, subscriptions: [] }]]);
  const signals = { dead: AbortSignal.abort(), alive: new AbortController().signal };
  for (const [clientId, signal] of Object.entries(signals)) {
    const peer = {
      signal,
      seat: { holder: { user: 'u' } },
      heartbeat: null,
      notify: () => {},
    } as unknown as Peer;
    await members.heard(peer, {
      clientId,
      consumerGroups,
      producerGroups: [],
      sizeBytes: 1,
    } as unknown as Heartbeat);
  }
  deepEqual((await members.membersOf('g'))?.clientIds, ['alive']);
  members.close();
});
