/** Broker groups fail over from different moments of a move, and a consumer keeps its offset in memory all the while. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import fc from 'fast-check';
import { QueueOffset, Term } from '../../src/base/units.ts';
import { NEVER } from '../../src/broker/common/call-scope.ts';
import { asCaller, refusingFormerCallers } from '../../src/node/broker/ports/superseded-callers.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import { recoveryNote } from '../../src/store/offline/disaster-recovery/membership-entries.ts';
import { isReplaced, rosterOf } from '../../src/store/state/features/placement/histories.ts';
import { extent } from '../extent.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { finished, keyOfQueue, storedAt } from './moved-scene.ts';
import { backUp, finishAll, restore } from './restore-scene.ts';

const NAMES = ['broker-a', 'broker-b', 'broker-c'] as const;
/** More than any run needs to reach the end. */
const PULLS_MAX = 20;

interface Disaster {
  readonly moves: readonly string[];
  /** By group: how many entries it loses; null: its site survives. */
  readonly losses: readonly (number | null)[];
}

async function survive(t: TestContext, disasters: readonly Disaster[]): Promise<void> {
  const scene = await aCluster(t);
  const { groups } = scene;
  await scene.create(1);
  const firstCounts = NAMES.map((name) => backUp(groups.named(name)).length);
  const idAt = new Map<number, string>();
  const read = new Set<string | null>();
  let at = QueueOffset(0);
  const send = async (): Promise<void> => {
    const messageId = `m${idAt.size}`;
    const sending = groups.named('broker-c').produce({ messageId, messageGroup: keyOfQueue(0, 1) });
    const [{ queueOffset } = { queueOffset: -1 }] = await finished(groups, sending);
    ok(!idAt.has(queueOffset), `offset ${queueOffset} is used again`);
    idAt.set(queueOffset, messageId);
  };
  const readOn = async (): Promise<void> => {
    for (let count = 0; count < PULLS_MAX; count++) {
      const queue = { group: GROUP, topic: TOPIC, queueId: 0, queueOffset: at };
      const asked = { ...queue, filter: { tags: [] }, countMax: 32, waitMs: 0 };
      const pulled = await scene.ask({ kind: 'pull', ...asked });
      for (const message of decodeMessageRecords(pulled.records)) {
        equal(messageIdOf(message), idAt.get(message.queueOffset));
        read.add(messageIdOf(message));
      }
      at = pulled.nextOffset;
      if (pulled.outcome === 'nothingNew') return;
    }
    throw new Error(`The consumer goes round at ${at}`);
  };
  const moveAndSend = async (to: string): Promise<void> => {
    equal(await scene.carryOut(moveTo(to)), null);
    await send();
    await send();
  };
  for (const [number, { moves, losses }] of disasters.entries()) {
    await send();
    for (const to of moves) await moveAndSend(to);
    await readOn();
    const forked: BrokerGroup[] = [];
    for (const [place, name] of NAMES.entries()) {
      const [log, lostCount] = [backUp(groups.named(name)), losses[place] ?? null];
      if (lostCount === null) continue;
      const kept = log.slice(0, Math.max(firstCounts[place]!, log.length - lostCount));
      forked.push(await restore(t, groups, name, kept, 3 * number + ((place + lostCount) % 3) + 1));
    }
    await finishAll(scene, forked);
  }
  // The queue grows past the consumer's offset before it reads again.
  for (const to of ['broker-b', 'broker-a', 'broker-c']) await moveAndSend(to);
  await readOn();
  const stored = (await Promise.all(groups.all.map((group) => storedAt(group)))).flat();
  deepEqual(
    stored.filter(({ id, offset }) => !read.has(id) || idAt.get(offset) !== id),
    [],
  );
}

test('whatever the groups lose of their moves, no offset is used again and no message skipped', (t) => {
  const aDisaster = fc.record({
    moves: fc.array(fc.constantFrom(...NAMES), { maxLength: 3 }),
    losses: fc.array(fc.option(fc.nat(14), { freq: 4 }), { minLength: 3, maxLength: 3 }),
  });
  return fc.assert(
    fc.asyncProperty(fc.array(aDisaster, { minLength: 1, maxLength: 2 }), (all) => survive(t, all)),
    { numRuns: extent(12, 100), includeErrorInReport: true },
  );
});

test('a rewind after a failover skips no span in a broker group that the member has never pulled from', (t) =>
  survive(t, [{ moves: ['broker-c'], losses: [0, null, 4] }]));

/** A member has read a queue that moved from `broker-a` to `broker-b`, and has saved offset 1 of the first span. */
async function readAcrossMove(t: TestContext) {
  const scene = await aCluster(t);
  await scene.create(1);
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  const send = (...ids: string[]) =>
    finished(scene.groups, scene.c.produce(...ids.map((messageId) => ({ messageId }))));
  let at = QueueOffset(0);
  const readOn = async () => {
    const ids: (string | null)[] = [];
    for (let count = 0; count < PULLS_MAX; count++) {
      const asked = { ...queue, queueOffset: at, filter: { tags: [] }, countMax: 32, waitMs: 0 };
      const pulled = await scene.ask({ kind: 'pull', ...asked });
      ids.push(...decodeMessageRecords(pulled.records).map(messageIdOf));
      at = pulled.nextOffset;
    }
    return ids.join('');
  };
  const save = (offset: number = at) =>
    scene.ask({ kind: 'offsetPut', ...queue, queueOffset: QueueOffset(offset) });
  await send('a', 'b');
  await readOn();
  await save(1);
  const beforeMove = new Map(NAMES.map((name) => [name, backUp(scene.groups.named(name))]));
  equal(await scene.carryOut(moveTo('broker-b')), null);
  await send('c');
  await readOn();
  const afterMove = new Map(NAMES.map((name) => [name, backUp(scene.groups.named(name))]));
  return { scene, queue, readOn, save, logs: { beforeMove, afterMove } };
}

for (const [lost, moment, again] of [
  [['broker-a'], 'afterMove', 'b'],
  [['broker-a'], 'beforeMove', 'b'],
  [['broker-b'], 'afterMove', 'c'],
  [['broker-a', 'broker-b'], 'afterMove', 'bc'],
] as const) {
  test(`a pull consumer of a moved queue returns to what ${lost.join(' and ')} had saved ${moment}`, async (t) => {
    const { scene, readOn, save, logs } = await readAcrossMove(t);
    await save();
    const forked = [];
    for (const name of lost)
      forked.push(await restore(t, scene.groups, name, logs[moment].get(name)!, 1));
    await finishAll(scene, forked);
    await save();
    equal(await readOn(), again);
    await save();
    equal(await readOn(), '');
  });
}

test('it returns to the earlier span also if the later one has forgotten that it is pulled', async (t) => {
  const { scene, readOn, logs } = await readAcrossMove(t);
  const forked = [
    await restore(t, scene.groups, 'broker-a', logs.afterMove.get('broker-a')!, 1),
    await restore(t, scene.groups, 'broker-b', logs.beforeMove.get('broker-b')!, 1),
  ];
  await finishAll(scene, forked);
  equal(await readOn(), 'b');
});

test('a reset that an earlier span has lost is sent to it again, and blocks no pull', async (t) => {
  const { scene, queue, readOn, save, logs } = await readAcrossMove(t);
  await scene.ask({ kind: 'resetOffset', ...queue, to: { kind: 'earliest' }, dryRun: false });
  equal(await readOn(), 'abc');
  await save();
  const forked = await restore(t, scene.groups, 'broker-a', logs.afterMove.get('broker-a')!, 1);
  await finishAll(scene, [forked]);
  equal(await readOn(), 'ab');
});

for (const [loss, incarnation] of [
  ['a failover', 1],
  ['a restore', undefined],
] as const) {
  test(`an earlier span counts as unread if ${loss} has lost the offset there`, async (t) => {
    const scene = await aCluster(t);
    const { a, ask, groups } = scene;
    const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
    await scene.create(1);
    await finished(groups, a.produce({ messageId: 'a' }, { messageId: 'b' }));
    equal(await scene.carryOut(moveTo('broker-b')), null);
    const kept = backUp(a);
    const limits = { filter: { tags: [] }, countMax: 1, waitMs: 0 };
    await ask({ kind: 'pull', ...queue, ...limits, queueOffset: QueueOffset(0) });
    await ask({ kind: 'offsetPut', ...queue, queueOffset: QueueOffset(1) });
    const survivor = await restore(t, groups, 'broker-a', kept, incarnation);
    if (incarnation === undefined) {
      await survivor.replica.propose({ records: recoveryNote(0).payload, messageRecordAt: [] });
      await finished(groups, survivor.broker.rejoin());
    } else await finishAll(scene, [survivor]);
    equal((await ask({ kind: 'offsetGet', ...queue })).queueOffset, 0);
  });
}

test('the stated loss is recorded once, also if `resume` has rejoined the group before', async (t) => {
  const scene = await aCluster(t);
  const standby = await restore(t, scene.groups, 'broker-b', backUp(scene.b), 1);
  await finished(scene.groups, standby.broker.rejoin());
  await finishAll(scene, [standby]);
  standby.replica.loseLeadership(null);
  standby.replica.lead();
  await finishAll(scene, [standby]);
  const lines = standby.replica.state.admin
    .eventsAfter(0, 100)
    .filter(({ actor }) => actor === 'ann');
  deepEqual(
    lines.map(({ details }) => details.endsWith('Some')),
    [true],
  );
});

test('a node of the old site that calls another broker group is refused, and told to stop', async (t) => {
  const scene = await aCluster(t);
  const [a, old] = [scene.groups.named('broker-a'), scene.groups.named('broker-b')];
  const answerer = refusingFormerCallers(a.gateway, a.replica);
  const stops: string[] = [];
  const callFrom = async ({ replica }: BrokerGroup) => {
    const wire = { call: answerer.answer, close: () => {} };
    const overWire: typeof wire.call = (call, signal) =>
      wire.call(BROKER_CALLS.decodeCall(BROKER_CALLS.encodeCall(call)), signal);
    const client = asCaller({ ...wire, call: overWire }, replica, (why) => stops.push(why));
    const envelope = { remainingMs: 1_000, hops: 0, leaderTerm: Term(0), retried: false };
    return (await client.call({ ...envelope, request: { kind: 'status' } }, NEVER)).kind;
  };
  equal(await callFrom(old), 'answer');
  const standby = await restore(t, scene.groups, 'broker-b', backUp(old), 1);
  await finishAll(scene, [standby]);
  deepEqual([await callFrom(standby), stops], ['answer', []]);
  equal(await callFrom(old), 'failure');
  match(stops.join(), /failed over without this node, says broker group broker-a/);
});

test('an earlier incarnation never takes the place of a later one, nor of a restored group', async (t) => {
  const { a } = await openGroups(t);
  const { tables } = a.replica.state;
  const told: string[] = [];
  const countsAfter = async (clusterId: string) => {
    told.push(clusterId);
    await a.commit({ kind: 'historyPut', brokerGroup: 'broker-b', clusterId });
    const replaced = rosterOf(tables, 'c')?.replaced.map(({ cluster }) => cluster) ?? [];
    return [told.filter((each) => !isReplaced(tables, 'broker-b', each)), replaced];
  };
  deepEqual(await countsAfter('c~2'), [['c~2'], []]);
  deepEqual(await countsAfter('c~1'), [['c~2'], []]);
  deepEqual(await countsAfter('c.x~2'), [['c.x~2'], ['c']]);
  deepEqual(await countsAfter('c~3'), [['c.x~2'], ['c']]);
  deepEqual(await countsAfter('c.x~3'), [['c.x~3'], ['c']]);
});
