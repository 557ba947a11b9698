/** What a broker group knows about the owner of a fixed queue at each step of a move. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { TOPIC } from './broker-fixture.ts';
import { openGroups } from './groups-fixture.ts';

test('a layout names the newest owner that the group knows, and is kept until it changes', async (t) => {
  const { groups, a, b, c } = await openGroups(t);
  const owners = () =>
    [a, b, c].map(({ replica }) => {
      const queue = replica.state.layout(TOPIC)?.queues[0];
      return `${queue?.open ? 'here' : queue?.owner} ${queue?.epoch}`;
    });
  equal(a.replica.state.layout(TOPIC), null);
  await groups.createFixed([a]);
  deepEqual(owners(), ['here 0', 'broker-a 0', 'broker-a 0']);
  const before = a.replica.state.layout(TOPIC);
  await a.produce({});
  equal(a.replica.state.layout(TOPIC), before);
  const move = groups.planMove(0, b);
  await move.seal();
  deepEqual(owners(), ['broker-b 1', 'broker-a 0', 'broker-a 0']);
  await move.adopt();
  deepEqual(owners(), ['broker-b 1', 'here 1', 'broker-a 0']);
  await move.publish();
  await groups.move(0, c);
  deepEqual(owners(), ['broker-c 2', 'broker-c 2', 'here 2']);
});
