/** A broker group that is restored from an old log takes its place among groups that have moved on (ADR-8). */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { rosterOf } from '../../src/store/state/features/placement/histories.ts';
import { OPEN, ownSpansOf } from '../../src/store/state/features/placement/own-spans.ts';
import { TOPIC } from './broker-fixture.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';

type Proposal = Parameters<BrokerGroup['replica']['propose']>[0];

async function openScene(t: TestContext) {
  const { groups, a, b, c, clock } = await openGroups(t);
  const logs = new Map(groups.all.map((group) => [group.groupId, recorded(group)]));
  let sentCount = 0;
  return {
    groups,
    a,
    b,
    c,
    clock,
    async fill(group: BrokerGroup, count: number) {
      const messages = Array.from({ length: count }, () => ({ messageId: `M${sentCount++}` }));
      return (await group.produce(...messages)).map(({ queueOffset }) => queueOffset);
    },
    /** @returns what replaces the group by a restore of its log as it is now */
    backUp({ groupId }: BrokerGroup) {
      const log = [...(logs.get(groupId) ?? [])];
      return async (clusterId = 'c.2') => {
        groups.all.splice(groups.all.indexOf(groups.named(groupId)), 1);
        const restored = await groups.add(t, groupId, { clusterId });
        for (const proposal of log) await restored.replica.propose(proposal);
        // Makes the new leader read its counters from the state.
        restored.replica.loseLeadership(null);
        restored.replica.lead();
        return restored;
      };
    },
    owners: () =>
      groups.all
        .filter(
          ({ replica }) => ownSpansOf(replica.state.tables, TOPIC, 0).at(-1)?.localEnd === OPEN,
        )
        .map(({ groupId }) => groupId),
  };
}

function recorded({ replica }: BrokerGroup): readonly Proposal[] {
  const log: Proposal[] = [];
  const propose = replica.propose.bind(replica);
  replica.propose = (proposal) => {
    log.push({ ...proposal, records: Uint8Array.from(proposal.records) });
    return propose(proposal);
  };
  return log;
}

test('it writes nothing before it has rejoined, then gives up a queue that has moved away', async (t) => {
  const { groups, a, b, clock, fill, backUp, owners } = await openScene(t);
  await groups.createFixed([b]);
  await fill(b, 3);
  const restore = backUp(b);
  await fill(b, 4);
  await groups.move(0, a);
  const restored = await restore();
  const refused = rejects(fill(restored, 1));
  await clock.advanceSettling(60_000);
  await refused;
  await rejects(groups.planMove(0, restored).adopt(), { code: 'busy' });
  match(await restored.broker.rejoin(), /4 messages of moved queues: \S+ queue 0 offsets 3 to 6$/);
  deepEqual(owners(), ['broker-a']);
  deepEqual(await fill(restored, 1), [7]);
  deepEqual(rosterOf(a.replica.state.tables, 'c')?.replaced, [{ group: 'broker-b', cluster: 'c' }]);
});

test('it gets the spans that it had adopted, and the queue that came back to it', async (t) => {
  const { groups, a, b, c, fill, backUp, owners } = await openScene(t);
  await groups.createFixed([a]);
  await fill(a, 2);
  const restore = backUp(b);
  for (const owner of [b, c, b]) {
    await groups.move(0, owner);
    await fill(owner, 2);
  }
  const restored = await restore();
  match(await restored.broker.rejoin(), /offsets 2 to 3$/);
  deepEqual(owners(), ['broker-b']);
  const spans = ownSpansOf(restored.replica.state.tables, TOPIC, 0);
  deepEqual(
    spans.map(({ epoch, first, from, to }) => [epoch, first, from, to]),
    [
      [1, 2, 'broker-a', 'broker-c'],
      [3, 6, 'broker-c', ''],
    ],
  );
  deepEqual(await fill(a, 1), [6]);
});

for (const stepCount of [0, 1, 2, 3]) {
  for (const role of ['source', 'target'] as const) {
    test(`the ${role} is lost after ${stepCount} steps of a move, which then ends with one owner`, async (t) => {
      const { groups, a, b, fill, backUp, owners } = await openScene(t);
      await groups.createFixed([a]);
      await fill(a, 2);
      const restore = backUp(role === 'source' ? a : b);
      await fill(a, 2);
      const move = groups.planMove(0, b);
      for (const step of [move.seal, move.adopt, move.publish].slice(0, stepCount)) await step();
      await (await restore()).broker.rejoin();
      if (stepCount < 3) await groups.move(0, groups.named('broker-b'));
      deepEqual(owners(), ['broker-b']);
      deepEqual(await fill(groups.named('broker-a'), 1), [
        role === 'source' && stepCount < 2 ? 2 : 4,
      ]);
    });
  }
}

test('two groups from different moments agree, whichever rejoins first', async (t) => {
  for (const isReversed of [false, true]) {
    const { groups, a, b, fill, backUp, owners } = await openScene(t);
    await groups.createFixed([a]);
    const restoreA = backUp(a);
    await fill(a, 2);
    await groups.move(0, b);
    await fill(b, 1);
    const restored = [await backUp(b)(), await restoreA()];
    for (const { broker } of isReversed ? restored.reverse() : restored) await broker.rejoin();
    deepEqual(owners(), ['broker-b']);
  }
});

test('it waits for a silent group, and a history that was replaced cannot rejoin', async (t) => {
  const { groups, b, c, backUp } = await openScene(t);
  await groups.createFixed([b]);
  const restore = backUp(b);
  const first = await restore('c.2');
  groups.intercept = (call, pass) => {
    c.isSilent ||= call.request.kind === 'historyPut';
    return pass();
  };
  await rejects(first.broker.rejoin(), { code: 'busy', message: /broker-c/ });
  const request = { kind: 'spanList', topics: [] } as const;
  equal((await first.serve(request, 'spanList')).awaitsRejoin, true);
  groups.intercept = (_, pass) => pass();
  c.isSilent = false;
  await (await restore('c.3')).broker.rejoin();
  await rejects(first.broker.rejoin(), /broker-b of c.2 has been replaced/);
});
