/** After a restore or a recovery, a pull consumer with an offset from the lost part skips no new message. */
import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { LogIndex } from '../../src/base/units.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { recoveryNote } from '../../src/store/offline/disaster-recovery/membership-entries.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import {
  END_REWINDS_ACTION,
  restorePoints,
} from '../../src/store/state/features/consumers/restore-points.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { openClassic, openClassicAt } from './classic-client.ts';
import { ClassicMember, type MemberOptions } from './classic-member.ts';
import { moveTo } from './move-scene.ts';
import { aRestorableCluster, backUp } from './restore-scene.ts';

const MODELS = ['CLUSTERING', 'BROADCASTING'] as const;
const BROADCASTING = { messageModel: 'BROADCASTING' } as const;
const NEW = ['one', 'two', 'three', 'four'];
/** After "kept" and two lost messages. */
const LOST_OFFSET = 3;
const WEEK_MS = 7 * 24 * 3_600_000;
/** What a recovery appends. */
const NOTE = { records: recoveryNote(0).payload, messageRecordAt: [] };
const LINE = {
  actor: 'ann',
  phase: 'done',
  planHash: '',
  details: '',
  configIndex: LogIndex(0),
  atMs: 0,
};
/** What `resume --consumers-back` writes. */
const CONFIRMATION = {
  records: encodeCommandRecord({
    kind: 'admin',
    deed: { kind: 'note' },
    line: { ...LINE, action: END_REWINDS_ACTION },
  }),
  messageRecordAt: [],
};

/** One broker group that has stored "kept". Its log ends where `recover` is called. */
async function open(t: TestContext) {
  const fixture = await openClassic(t);
  const { clock, connect, replica, send, serve } = fixture;
  const store = async (...ids: readonly string[]) => {
    for (const messageId of ids) await send({ messageId });
    await clock.advanceSettling(10_000);
  };
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await store('kept');
  return {
    ...fixture,
    store,
    recover: () => replica.propose(NOTE),
    /** On a new connection. */
    member: async (offset: number, options: MemberOptions = {}) => {
      const member = new ClassicMember(await connect(), options);
      member.offset = offset;
      await member.heartbeat();
      return member;
    },
  };
}

for (const messageModel of MODELS) {
  // A clustering group that the log does not know may have lost a retry of "kept".
  const ofUnknown = messageModel === 'CLUSTERING' ? ['kept', ...NEW] : NEW;

  test(`${messageModel}: a known consumer goes back once, however late it comes`, async (t) => {
    const { clock, member, recover, store } = await open(t);
    deepEqual(await (await member(0, { messageModel })).consume(), ['kept']);
    await recover();
    await store(...NEW);
    clock.advance(WEEK_MS);
    const late = await member(LOST_OFFSET, { messageModel });
    await late.save();
    deepEqual(await late.consume(), NEW);
    await store('five');
    deepEqual(await (await member(5, { messageModel })).consume(), ['five']);
  });

  test(`${messageModel}: a consumer that began in the lost part goes back, however late it comes`, async (t) => {
    const { clock, member, recover, store } = await open(t);
    await recover();
    await store(...NEW);
    clock.advance(WEEK_MS);
    deepEqual(await (await member(LOST_OFFSET, { messageModel })).consume(), ofUnknown);
  });

  test(`${messageModel}: once the operator has confirmed, a new consumer starts where it likes`, async (t) => {
    const { member, recover, replica, store } = await open(t);
    deepEqual(await (await member(0, { messageModel, group: 'known' })).consume(), ['kept']);
    await recover();
    await store(...NEW);
    await replica.propose(CONFIRMATION);
    deepEqual(await (await member(LOST_OFFSET, { messageModel, group: 'known' })).consume(), NEW);
    const fresh = await member(5, { messageModel });
    deepEqual(await fresh.consume(), []);
    await store('five');
    deepEqual(await fresh.consume(), ['five']);
  });

  for (const kind of ['spread', 'fixed']) {
    test(`${messageModel}: a consumer of a ${kind} topic that a rejoined group does not know goes back`, async (t) => {
      const { a, b, carryOut, create, rejoin, restore, run, send } = await aRestorableCluster(t);
      await create(1, kind === 'fixed');
      if (kind === 'fixed') await carryOut(moveTo('broker-b'));
      await send(b, { messageId: 'kept' });
      const restored = await restore(b, backUp(b));
      await restored.replica.propose(NOTE);
      await run(6_000);
      await rejoin(restored);
      for (const messageId of NEW) await send(restored, { messageId });
      await run(10_000);
      const connect = await openClassicAt(t, kind === 'fixed' ? a : restored);
      const member = new ClassicMember(await connect(), { messageModel });
      member.offset = LOST_OFFSET;
      await member.heartbeat();
      deepEqual(await member.consume(), ofUnknown);
    });
  }
}

for (const isClassic of [false, true]) {
  test(`a ${isClassic ? 'classic' : 'gRPC'} handle from the lost part does not acknowledge the new message at its offset`, async (t) => {
    const [former, restored] = [await open(t), await open(t)];
    restored.replica.clusterId = 'c.2';
    // Both logs then have the same term and as many entries.
    await former.replica.propose(CONFIRMATION);
    await restored.recover();
    await former.store('lost');
    await restored.store('new');
    const stale = (await former.receive({ isClassic })).at(-1)!;
    const fresh = (await restored.receive({ isClassic })).at(-1)!;
    deepEqual(await restored.ack(stale.handle), ['staleHandle']);
    deepEqual(await restored.ack(fresh.handle), ['ok']);
  });
}

test('a known group goes back to what it is owed in a queue that it first pulled in the lost part', async (t) => {
  const { member, recover, send, serve, store } = await open(t);
  await (await member(0)).consume();
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  await store();
  equal((await send({ messageId: 'sent back' }))[0]?.queueId, 1);
  await recover();
  deepEqual(await (await member(1, { queueId: 1 })).consume(), ['sent back']);
});

for (const messageModel of MODELS) {
  test(`${messageModel}: a consumer whose lost offset is now in the next span of a fixed queue goes back first`, async (t) => {
    const { a, b, carryOut, create, rejoin, restore, run, send } = await aRestorableCluster(t);
    await create(1);
    await carryOut(moveTo('broker-b'));
    await send(b, { messageId: 'kept' });
    const restored = await restore(b, backUp(b));
    await restored.replica.propose(NOTE);
    await run(6_000);
    await rejoin(restored);
    for (const messageId of NEW) {
      await send(restored, { messageId });
      if (messageId === 'one') equal(await carryOut(moveTo('broker-c')), null);
    }
    await run(10_000);
    const member = new ClassicMember(await (await openClassicAt(t, a))(), { messageModel });
    member.offset = LOST_OFFSET;
    await member.heartbeat();
    deepEqual(await member.consume(), messageModel === 'CLUSTERING' ? ['kept', ...NEW] : NEW);
    member.client = await (await openClassicAt(t, a))();
    await member.heartbeat();
    deepEqual(await member.consume(), []);
  });
}

test('a send-back from the lost part does not copy the new message at its offset', async (t) => {
  const { connect, recover, replica, send } = await open(t);
  await recover();
  const offset = (await send({ messageId: 'new' }))[0]!.physicalOffset;
  const client = await connect();
  const giveUp = async (originMsgId: string) => {
    const fields = { group: GROUP, offset, originMsgId, delayLevel: -1 };
    return (await client.ask(REQUEST.consumerSendMessageBack, fields)).code;
  };
  equal(await giveUp('lost'), CODE.invalidParameter);
  equal(replica.state.topic(`%DLQ%${GROUP}`), null);
  const offsetId = `0A00000100002A9F${offset.toString(16).toUpperCase().padStart(16, '0')}`;
  // These name no message, and the group has not pulled the queue (own-copies.test.ts).
  for (const id of [offsetId, '']) equal(await giveUp(id), CODE.invalidParameter);
  for (const id of ['new', 'new']) equal(await giveUp(id), CODE.success);
  equal(replica.state.queueRange(`%DLQ%${GROUP}`, 0).next, 1);
});

test('a group that began in the lost part cannot save its offset first', async (t) => {
  const { member, recover, store } = await open(t);
  await recover();
  await store(...NEW);
  const stale = await member(LOST_OFFSET);
  await stale.save();
  deepEqual(await stale.consume(), ['kept', ...NEW]);
});

test('a broadcasting member that restarts with the lost offset in its file goes back again', async (t) => {
  const { member, recover, store } = await open(t);
  await (await member(0, BROADCASTING)).consume();
  await recover();
  await store('one');
  deepEqual(await (await member(LOST_OFFSET, BROADCASTING)).consume(), ['one']);
  await store(...NEW.slice(1));
  deepEqual(await (await member(LOST_OFFSET, BROADCASTING)).consume(), NEW);
});

test('a broadcasting member with a backlog skips nothing if its move drops the queue from its file', async (t) => {
  const { member, recover, store } = await open(t);
  await (await member(0, BROADCASTING)).consume();
  await store('backlog');
  await recover();
  await store('one');
  const behind = Object.assign(await member(1, BROADCASTING), { dropsMovedQueue: true });
  deepEqual(await behind.consume(), ['kept', 'backlog', 'one']);
});

test('a second recovery does not hide the lost offset in the file of a broadcasting member', async (t) => {
  const { member, recover, store } = await open(t);
  await (await member(0, BROADCASTING)).consume();
  await recover();
  const running = await member(LOST_OFFSET, BROADCASTING);
  deepEqual([await running.consume(), running.offset], [[], 1]);
  await recover();
  deepEqual(await running.consume(), []);
  await store(...NEW);
  deepEqual(await (await member(LOST_OFFSET, BROADCASTING)).consume(), NEW);
});

test('a broadcasting member that takes its queue anew on one connection goes back from the offset in its file', async (t) => {
  const { member, recover, store } = await open(t);
  await recover();
  const running = await member(LOST_OFFSET, BROADCASTING);
  await running.consume();
  await store(...NEW);
  running.offset = running.filedOffset;
  deepEqual(await running.consume(), NEW);
});

test('a broadcasting member that was away during two recoveries goes back to the first', async (t) => {
  const { member, recover, store } = await open(t);
  await (await member(0, BROADCASTING)).consume();
  await recover();
  await store(...NEW);
  await recover();
  deepEqual(await (await member(LOST_OFFSET, BROADCASTING)).consume(), NEW);
});

test('the rows of broadcasting members go with their group', async (t) => {
  const { member, recover, replica, serve } = await open(t);
  await recover();
  await (await member(0, BROADCASTING)).consume();
  const count = () =>
    [...replica.state.rows(restorePoints).rows()].filter((row) => row.group).length;
  equal(count(), 1);
  await serve(
    { kind: 'groupDelete', group: GROUP, withOffsets: true, withTopics: false },
    'groupDeleted',
  );
  equal(count(), 0);
});
