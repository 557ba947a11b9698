/** A fixed queue moves on after a restore, so another broker group gives out the lost offsets. No new message is skipped. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { LogIndex } from '../../src/base/units.ts';
import { recoveryNote } from '../../src/store/offline/disaster-recovery/membership-entries.ts';
import { END_REWINDS_ACTION } from '../../src/store/state/features/consumers/restore-points.ts';
import { DEDUP_WINDOW_MS } from '../../src/store/state/limits.ts';
import { GROUP, ids, TOPIC } from './broker-fixture.ts';
import { openClassicAt } from './classic-client.ts';
import { ClassicMember, type MemberOptions } from './classic-member.ts';
import type { BrokerGroup } from './groups-fixture.ts';
import { moveTo, retire } from './move-scene.ts';
import { aRestorableCluster, backUp } from './restore-scene.ts';

const NEW = ['one', 'two', 'three'];
const WORDS = { actor: 'ann', action: END_REWINDS_ACTION, phase: 'done', details: '' };
const LINE = { ...WORDS, planHash: '', atMs: 1, configIndex: LogIndex(0) };
const CONSUMERS_BACK = { kind: 'admin', deed: { kind: 'note' }, line: LINE } as const;

/** The queue begins in `broker-a`. `broker-b` is backed up before it has heard of any consumer. */
async function open(t: TestContext) {
  const scene = await aRestorableCluster(t);
  const { a, b, carryOut, create, rejoin, restore, run, send } = scene;
  await create(1);
  const backup = backUp(b);
  const connect = await openClassicAt(t, a);
  const join = async (member: ClassicMember) => {
    member.client = await connect();
    await member.heartbeat();
    return member;
  };
  return {
    ...scene,
    join,
    newMember: async (options?: MemberOptions) => join(new ClassicMember(await connect(), options)),
    move: async (to: string) => equal(await carryOut(moveTo(to)), null),
    store: async (...names: readonly string[]) => {
      for (const messageId of names) await send(a, { messageId, messageGroup: 'key' });
    },
    restoreB: async (from = backup) => {
      const restored = await restore(b, from);
      await restored.replica.propose({ records: recoveryNote(0).payload, messageRecordAt: [] });
      await run(6_000);
      await rejoin(restored);
      return restored;
    },
  };
}

for (const messageModel of ['CLUSTERING', 'BROADCASTING'] as const) {
  for (const to of ['broker-a', 'broker-c']) {
    test(`${messageModel}: the queue moves to ${to} before the restored group has stored anything`, async (t) => {
      const { join, move, newMember, restoreB, store } = await open(t);
      const member = await newMember({ messageModel });
      await store('kept');
      await member.consume();
      await move('broker-b');
      await store('lost', 'lost too');
      await member.consume();
      await restoreB();
      await move(to);
      await store(...NEW);
      deepEqual(await (await join(member)).consume(), NEW);
      deepEqual(await (await join(member)).consume(), []);
    });
  }
}

for (const messageModel of ['CLUSTERING', 'BROADCASTING'] as const) {
  test(`${messageModel}: going back in a restored spread queue does not count for the fixed one`, async (t) => {
    const { a, b, carryOut, create, rejoin, restore, run, send } = await aRestorableCluster(t);
    const memberAt = async (group: BrokerGroup, offset: number) => {
      const member = new ClassicMember(await (await openClassicAt(t, group))(), { messageModel });
      await member.heartbeat();
      return Object.assign(member, { offset });
    };
    await create(1, false);
    const running = await memberAt(a, 0);
    await running.consume();
    const backup = backUp(b);
    equal(await carryOut(moveTo('broker-b', { makesFixed: true })), null);
    for (const messageId of ['lost', 'lost too']) await send(a, { messageId });
    deepEqual(await running.consume(), ['lost', 'lost too']);
    const restored = await restore(b, backup);
    await restored.replica.propose({ records: recoveryNote(0).payload, messageRecordAt: [] });
    await (await memberAt(restored, 0)).consume();
    await run(6_000);
    await rejoin(restored);
    for (const messageId of NEW) await send(a, { messageId });
    deepEqual(await (await memberAt(a, 2)).consume(), NEW);
  });
}

test('a broadcasting member does not go back to a span that had ended before the backup', async (t) => {
  const { b, join, move, newMember, restoreB, store } = await open(t);
  const member = await newMember({ messageModel: 'BROADCASTING' });
  await move('broker-b');
  await move('broker-c');
  await store(...NEW);
  deepEqual(await member.consume(), NEW);
  await restoreB(backUp(b));
  deepEqual(await (await join(member)).consume(), []);
});

test('a broadcasting member that was sent back gets past a span whose messages are gone', async (t) => {
  const { c, join, move, newMember, restoreB, store } = await open(t);
  const member = await newMember({ messageModel: 'BROADCASTING' });
  await move('broker-b');
  await store('lost', 'lost too');
  await member.consume();
  await restoreB();
  await move('broker-c');
  await store('purged');
  await move('broker-a');
  const { plans } = await c.call({ kind: 'topicPurgePlan', topic: TOPIC });
  for (const { beforeOffset } of plans)
    await c.call({ kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false });
  await store(...NEW);
  deepEqual(await (await join(member)).consume(), NEW);
});

test('a member that paused is fenced, although another one has gone back before the move', async (t) => {
  const { b, move, newMember, restoreB, store } = await open(t);
  const paused = await newMember();
  await move('broker-b');
  await paused.consume();
  const backup = backUp(b);
  await store('lost', 'lost too');
  await paused.consume();
  await restoreB(backup);
  await (await newMember({ clientId: 'other' })).consume();
  await move('broker-c');
  await store(...NEW);
  deepEqual(await paused.consume(), NEW);
});

test('a lost reset that another broker group repeats does not skip the new messages at its offsets', async (t) => {
  const { a, ask, consume, move, restoreB, run, store } = await open(t);
  await store('kept');
  await consume(a);
  await move('broker-b');
  await store('lost', 'lost too');
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  await ask({ kind: 'resetOffset', ...queue, to: { kind: 'latest' }, dryRun: false });
  const restored = await restoreB();
  await store(...NEW);
  await move('broker-a');
  // Each poll makes its broker group ask the earlier owners.
  await consume(a);
  await run();
  await consume(a);
  await run();
  const first = restored.receive({ waitMs: 1_000 });
  await run();
  deepEqual(ids(await first), ['one']);
});

for (const end of ['retires', 'has nothing left of its span']) {
  test(`a member that began after the backup goes back, although the restored group ${end}`, async (t) => {
    const scene = await open(t);
    const { carryOut, clock, join, move, newMember, placement, restoreB, run, store } = scene;
    await move('broker-b');
    const member = await newMember({ messageModel: 'BROADCASTING' });
    await store('lost', 'lost too');
    await member.consume();
    const restored = await restoreB();
    await move('broker-c');
    const waits = end === 'retires' ? await carryOut(retire('broker-b')) : null;
    await clock.advanceSettling(DEDUP_WINDOW_MS + 120_000);
    await store(...NEW);
    deepEqual(await (await join(member)).consume(), NEW);
    if (end === 'retires') match(waits ?? '', /mq-raft resume --consumers-back/);
    await restored.commit(CONSUMERS_BACK);
    await run(120_000);
    equal(placement()?.spans.length, 1);
    if (end === 'retires') equal((await scene.progress(retire('broker-b'))).isDone, true);
  });
}

test('a member that paused is fenced, although the cluster id does not show the restore', async (t) => {
  const { b, move, newMember, store } = await open(t);
  const paused = await newMember();
  await move('broker-b');
  await paused.consume();
  // The lost part of the log had two messages.
  await b.replica.propose({ records: recoveryNote(0).payload, messageRecordAt: [] });
  paused.offset = 2;
  await (await newMember({ clientId: 'other' })).consume();
  await move('broker-c');
  await store(...NEW);
  deepEqual(await paused.consume(), NEW);
});

for (const areBack of [true, false]) {
  test(`a move from a restored broker group ${areBack ? 'raises no epoch after' : 'raises the epoch before'} its consumers are back`, async (t) => {
    const { b, c, move, newMember, restoreB, store } = await open(t);
    await move('broker-b');
    const restored = await restoreB(backUp(b));
    const member = await newMember();
    await store(...NEW);
    deepEqual(await member.consume(), NEW);
    if (areBack) await restored.commit(CONSUMERS_BACK);
    await move('broker-c');
    const { epoch } = c.replica.state.pulling.epoch({ group: GROUP, topic: TOPIC, queueId: 0 });
    equal(epoch, areBack ? 0 : 1);
  });
}
