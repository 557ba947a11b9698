/** A restore loses only what was acknowledged after the backup. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { HOLDS } from '../../src/broker/common/limits/produce.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { OUTBOUND_REPEAT_HOLDS_MAX } from '../../src/protocol/requests/rejoin.ts';
import { recoveryNote } from '../../src/store/offline/disaster-recovery/membership-entries.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { moveTo } from './move-scene.ts';
import { wholeQueue } from './moved-scene.ts';
import { aRestorableCluster, backUp } from './restore-scene.ts';

const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 } as const;
const CASES = [
  { kind: 'spread', isResumed: false },
  { kind: 'spread', isResumed: true },
  { kind: 'fixed', isResumed: true },
].flatMap((each) => [true, false].map((hasPoints) => ({ ...each, hasPoints })));

for (const { hasPoints, kind, isResumed } of CASES) {
  test(`a running member gets the new messages at the lost offsets of a ${kind} topic, ${isResumed ? 'after' : 'before'} resume, ${hasPoints ? 'with' : 'without'} restore points`, async (t) => {
    const { ask, b, carryOut, create, rejoin, restore, run, send } = await aRestorableCluster(t);
    await create(1, kind === 'fixed');
    if (kind === 'fixed') await carryOut(moveTo('broker-b'));
    const pull = async (at: BrokerGroup, offset: number) => {
      const limits = { filter: { tags: [] }, countMax: 32, waitMs: 0 };
      const asked = {
        kind: 'pull',
        ...QUEUE,
        ...limits,
        queueOffset: QueueOffset(offset),
      } as const;
      const { nextOffset, outcome, records } = await ask(asked, at);
      return [outcome, ...decodeMessageRecords(records).map(messageIdOf), nextOffset].join(' ');
    };
    const save = (at: BrokerGroup, offset: number) =>
      ask({ kind: 'offsetPut', ...QUEUE, queueOffset: QueueOffset(offset) }, at);
    await send(b, { messageId: 'kept' });
    await pull(b, 0);
    await save(b, 1);
    const backup = backUp(b);
    await send(b, { messageId: 'lost' });
    equal(await pull(b, 1), 'found lost 2');

    const restored = await restore(b, backup);
    if (hasPoints)
      await restored.replica.propose({ records: recoveryNote(0).payload, messageRecordAt: [] });
    await run(6_000);
    if (isResumed) await rejoin(restored);
    for (const messageId of ['one', 'two']) await send(restored, { messageId });
    await save(restored, 2);
    equal(await pull(restored, 2), 'moved 1');
    equal(await pull(restored, 1), 'found one two 3');
    equal(await pull(restored, 3), 'nothingNew 3');
    if (isResumed || !hasPoints) return;
    await rejoin(restored);
    equal(await pull(restored, 3), 'nothingNew 3');
  });
}

test('a delayed message that was passed on between two backups is restored once', async (t) => {
  const { a, b, carryOut, create, groups, rejoin, restore, run, send } =
    await aRestorableCluster(t);
  await create(1);
  await carryOut(moveTo('broker-a'));
  await send(a, { messageId: 'before', delayMs: 5_000 });
  await send(a, { messageId: 'between', delayMs: 10_000 });
  await carryOut(moveTo('broker-b'));
  await run(4_000);
  deepEqual(await wholeQueue(groups), ['before']);
  const ofReceiver = backUp(b);
  await run(5_000);
  deepEqual(await wholeQueue(groups), ['before', 'between']);
  await groups.clock.advanceSettling(HOLDS.outcomeKnownMs);

  const restored = [await restore(a, backUp(a)), await restore(b, ofReceiver)];
  await run();
  match(
    await rejoin(restored[0]!),
    /Delayed or transactional messages that are forwarded again: 1\./,
  );
  await rejoin(restored[1]!);
  await run(10_000);
  deepEqual(await wholeQueue(groups), ['before', 'between']);
});

for (const isTaken of [false, true]) {
  test(`after a second restore, a delayed message that its receiver ${isTaken ? 'has is not' : 'lacks is'} passed on again`, async (t) => {
    const { a, b, carryOut, create, groups, rejoin, restore, run, send } =
      await aRestorableCluster(t);
    await create(1);
    await carryOut(moveTo('broker-a'));
    await send(a, { messageId: 'late', delayMs: 30_000 });
    const backup = backUp(a);
    // Its hold id is below or above those that the restored log will give out.
    const body = new Uint8Array(isTaken ? 1 : 50_000);
    await send(a, { messageId: 'early', delayMs: 5_000, body });
    await carryOut(moveTo('broker-b'));
    await run(5_000);
    const second = await restore(a, isTaken ? backUp(a) : backup);
    await run();
    await rejoin(second);
    const before = backUp(b);
    await run(30_000);
    deepEqual(await wholeQueue(groups), ['early', 'late']);

    const restored = [
      await restore(second, backUp(second)),
      await restore(b, isTaken ? backUp(b) : before),
    ];
    await run();
    for (const group of restored) await rejoin(group);
    await run(10_000);
    deepEqual(await wholeQueue(groups), ['early', 'late']);
  });
}

test('a broker group that is restored alone gets the held messages again that were passed to it since', async (t) => {
  const { a, b, carryOut, create, groups, rejoin, restore, run, send } =
    await aRestorableCluster(t);
  await create(1);
  await carryOut(moveTo('broker-a'));
  const since = Array.from({ length: OUTBOUND_REPEAT_HOLDS_MAX + 1 }, (_, at) => `since ${at}`);
  await send(a, { messageId: 'before', delayMs: 5_000 });
  for (const messageId of since) await send(a, { messageId, delayMs: 20_000 });
  await carryOut(moveTo('broker-b'));
  await run(5_000);
  const backup = backUp(b);
  await run(20_000);

  const restored = await restore(b, backup);
  await run();
  const report = await rejoin(restored);
  await run();
  deepEqual(await wholeQueue(groups), ['before', ...since]);
  match(report, new RegExp(`forwarded again: ${since.length}\\.`));
});
