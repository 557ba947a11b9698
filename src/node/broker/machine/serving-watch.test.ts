import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { aHealth } from '../../../../test/cli/memory-group.ts';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { NodeId } from '../../../base/units.ts';
import { BrokerCallFailure } from '../../../client/call-client.ts';
import { SLOTS } from './limits.ts';
import { ServingWatch } from './serving-watch.ts';

test('a group counts as served only while a peer says that it leads', async () => {
  const clock = new ManualClock();
  const peers = ['n1', 'n2'].map((id) => ({ nodeId: NodeId(id), raftAddress: id }));
  let down = '';
  const call = async (address: string) => {
    if (address === down) throw new BrokerCallFailure('unreachable', 'It is down');
    return {
      kind: 'answer',
      response: { kind: 'health', health: aHealth(NodeId(address)) },
    } as const;
  };
  const watch = new ServingWatch({ call, close() {} }, clock);
  equal(watch.isServedBy(peers), false);
  await clock.advanceSettling(SLOTS.renewMs);
  down = 'n1';
  equal(watch.isServedBy(peers), true);
  await clock.advanceSettling(0);
  equal(watch.isServedBy(peers), false);
  await watch.close();
});
