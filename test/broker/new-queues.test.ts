/** A queue that is new to a consumer starts at its first message. A new consumer starts where it likes. */

import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { SUBSCRIPTION_SYNC } from '../../src/broker/common/limits/cluster.ts';
import { PULL_LIMITS, READERS } from '../../src/broker/common/limits/pull.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { broadcastersOf } from '../../src/store/state/features/keeping/broadcasters.ts';
import { type Fixture, GROUP, TOPIC } from './broker-fixture.ts';
import { type ClassicClient, numberIn, openClassic, openClassicAt } from './classic-client.ts';
import { ClassicMember, type MemberOptions } from './classic-member.ts';
import { aCluster, moveTo, retire } from './move-scene.ts';
import { pullOld } from './old-records.ts';

const [LAST, TIME] = ['CONSUME_FROM_LAST_OFFSET', 'CONSUME_FROM_TIMESTAMP'];
const BROADCASTING = { messageModel: 'BROADCASTING' } as const;
const LATER_MS = 10_000;

/** Starts in a queue as the Java client does. A start time is that of this call. */
async function start(client: ClassicClient, nowMs: number, options: MemberOptions = {}) {
  const { consumeFromWhere, messageModel, queueId = 0 } = options;
  const member = new ClassicMember(client, options);
  const saved = messageModel === 'BROADCASTING' ? null : await member.askOffset();
  const code =
    consumeFromWhere === TIME ? REQUEST_CODE.searchOffsetByTimestamp : REQUEST_CODE.getMaxOffset;
  const answer =
    saved?.code === CODE.success
      ? saved
      : await client.ask(code, { topic: TOPIC, queueId, timestamp: nowMs });
  member.offset = numberIn(answer, 'offset');
  await member.heartbeat();
  return member;
}

async function purge(at: Pick<Fixture, 'serve'>): Promise<void> {
  const { plans } = await at.serve({ kind: 'topicPurgePlan', topic: TOPIC }, 'topicPurgePlanned');
  const { beforeOffset } = plans[0]!;
  await at.serve(
    { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false },
    'topicPurged',
  );
}

async function open(t: TestContext, settings: Parameters<typeof openClassic>[1] = {}) {
  const fixture = await openClassic(t, settings);
  const { clock, connect, serve } = fixture;
  const producer = await connect();
  const grow = (queueCount: number) =>
    serve({ kind: 'topicPut', topic: TOPIC, queueCount }, 'topicPut');
  const pass = () => clock.advanceSettling(LATER_MS);
  await grow(1);
  return {
    ...fixture,
    grow,
    store: async (queueId: number, ...ids: readonly string[]) => {
      await pass();
      for (const id of ids) {
        const fields = {
          a: 'shop',
          b: TOPIC,
          e: queueId,
          f: 0,
          g: 1,
          h: 0,
          i: `UNIQ_KEY\x01${id}\x02`,
        };
        equal((await producer.ask(REQUEST_CODE.sendMessageV2, fields, id)).code, CODE.success);
      }
      await pass();
    },
    /** A new process, whose first heartbeat comes before it takes the queue. */
    read: async (options: MemberOptions = {}) => {
      const client = await connect();
      await new ClassicMember(client, options).heartbeat();
      return (await start(client, clock.wallMs(), options)).consume();
    },
  };
}

for (const consumeFromWhere of [LAST, TIME]) {
  test(`${consumeFromWhere}: a stopped group gets what was added, and a new group does not`, async (t) => {
    const fixture = await open(t);
    const { grow, read, store } = fixture;
    await read({ consumeFromWhere });
    await grow(2);
    await store(1, 'purged');
    await purge(fixture);
    await store(1, 'one', 'two');
    deepEqual(await read({ consumeFromWhere, queueId: 1 }), ['one', 'two']);
    deepEqual(await read({ consumeFromWhere, queueId: 1, group: 'new' }), []);
  });

  test(`${consumeFromWhere}: a queue that no member took is read from the group's start`, async (t) => {
    const fixture = await open(t);
    const { grow, read, store } = fixture;
    await grow(2);
    await store(1, 'purged');
    await purge(fixture);
    await store(1, 'before');
    await read({ consumeFromWhere });
    await store(1, 'after');
    deepEqual(await read({ consumeFromWhere, queueId: 1 }), ['after']);
  });
}

test('a group that pulled before the table of readers existed gets what was added', async (t) => {
  const { clock, grow, read, replica, store } = await open(t, { featureLevel: 3 });
  await pullOld({ clock, replica }, 0);
  await replica.raiseLevel();
  await clock.advanceSettling(1_000);
  await grow(2);
  await store(1, 'one');
  deepEqual(await read({ consumeFromWhere: TIME, queueId: 1 }), ['one']);
});

test('a broadcasting member gets an added queue once, and a new member starts at its end', async (t) => {
  const { clock, connect, grow, read, replica, store } = await open(t);
  await store(0, 'before');
  deepEqual(await read(BROADCASTING), []);
  await grow(2);
  await store(1, 'one', 'two');
  const member = await start(await connect(), clock.wallMs(), { ...BROADCASTING, queueId: 1 });
  deepEqual(await member.consume(), ['one', 'two']);
  replica.loseLeadership(null);
  replica.lead();
  await store(1, 'three');
  member.client = await connect();
  await member.heartbeat();
  deepEqual(await member.consume(), ['three']);
  await clock.advanceSettling(READERS.recheckMs);
  deepEqual(await member.consume(), []);
  deepEqual(await read({ ...BROADCASTING, queueId: 1, clientId: 'new' }), []);
});

test('a broadcasting member that reconnects is not recorded as a second one before its heartbeat', async (t) => {
  const { clock, connect, replica, store } = await open(t);
  const member = await start(await connect(), clock.wallMs(), BROADCASTING);
  deepEqual(await member.consume(), []);
  await store(0, 'one');
  member.client = await connect();
  deepEqual(await member.consume(), []);
  await member.heartbeat();
  deepEqual(await member.consume(), ['one']);
  equal(broadcastersOf(replica.state.tables, GROUP, TOPIC).length, 1);
});

test('a broadcasting member that was stopped starts a topic that was created again at its first message', async (t) => {
  const { clock, connect, grow, serve, store } = await open(t);
  const member = await start(await connect(), clock.wallMs(), BROADCASTING);
  await store(0, 'old');
  deepEqual(await member.consume(), ['old']);
  await serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await grow(1);
  await store(0, 'one', 'two');
  member.client = await connect();
  await member.heartbeat();
  deepEqual(await member.consume(), ['one', 'two']);
});

test('a deleted consumer group starts anew', async (t) => {
  const { grow, read, replica, store } = await open(t);
  await read({ consumeFromWhere: TIME });
  await grow(2);
  await store(1, 'one');
  const command = { kind: 'groupDelete', group: GROUP, withOffsets: true } as const;
  await replica.propose({ records: encodeCommandRecord(command), messageRecordAt: [] });
  deepEqual(await read({ consumeFromWhere: TIME, queueId: 1 }), []);
});

for (const options of [{ consumeFromWhere: TIME }, BROADCASTING]) {
  test(`${Object.values(options)}: a topic that has moved is read from its first message there`, async (t) => {
    const { a, c, carryOut, clock, create, run, send } = await aCluster(t);
    await create(1, false);
    await carryOut(moveTo('broker-a,broker-b'));
    const [atA, atC] = [await openClassicAt(t, a), await openClassicAt(t, c)];
    await (await start(await atA(), clock.wallMs(), options)).consume();
    await run();
    equal(await carryOut(moveTo('broker-c')), null);
    await send(c, { messageId: 'one' });
    await run();
    const client = await atC();
    await new ClassicMember(client, options).heartbeat();
    deepEqual(await (await start(client, clock.wallMs(), options)).consume(), ['one']);
  });
}

test('a retirement names a broadcasting member that is stopped, and goes on when that has read', async (t) => {
  const { a, b, carryOut, clock, create, progress, run, send } = await aCluster(t);
  await create(1, false);
  const [atA, atB] = [await openClassicAt(t, a), await openClassicAt(t, b)];
  await (await start(await atA(), clock.wallMs(), BROADCASTING)).consume();
  await send(a);
  await send(b, { messageId: 'one' });
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  match(
    (await carryOut(retire('broker-b'))) ?? '',
    /^broadcasting consumer member of billing, which may not have read payments in broker-b: run it/,
  );
  deepEqual(await (await start(await atB(), clock.wallMs(), BROADCASTING)).consume(), ['one']);
  await run();
  equal((await progress(retire('broker-b'))).isDone, true);
});

test('beyond the limit, a new broadcasting member is refused, and a stopped one keeps its start', async (t) => {
  const { clock, connect, grow, read, replica, store } = await open(t);
  await read(BROADCASTING);
  const facts = { group: GROUP, topic: TOPIC, traits: 0, ownQueues: '', fixedQueues: '' };
  const others = Array.from({ length: READERS.perGroupMax - 1 }, (_, at) => {
    const reader = { clientId: `c${at}`, sinceMs: clock.wallMs() + 1 + at, forgotten: [] };
    return encodeCommandRecord({ kind: 'readerPut', ...facts, ...reader });
  });
  await replica.propose({ records: Buffer.concat(others), messageRecordAt: [] });
  await grow(2);
  await store(1, 'one');
  const client = await connect();
  await new ClassicMember(client, { ...BROADCASTING, clientId: 'new' }).heartbeat();
  const refusal = await client.ask(REQUEST_CODE.pullMessage, {
    consumerGroup: GROUP,
    topic: TOPIC,
    queueId: 0,
    queueOffset: 0,
    maxMsgNums: 1,
    sysFlag: 0,
    commitOffset: 0,
    suspendTimeoutMillis: 0,
    subVersion: 1,
  });
  equal(refusal.code, CODE.noPermission);
  match(
    refusal.remark ?? '',
    /"billing" has had 4096 broadcasting members.*group unsubscribe billing .*--stopped-members/,
  );
  deepEqual(await read({ ...BROADCASTING, queueId: 1, clientId: 'c0' }), ['one']);
});

for (const options of [{ consumeFromWhere: TIME }, BROADCASTING]) {
  test(`${Object.values(options)}: a broker group that was not told of a reader asks the others, and waits for them`, async (t) => {
    const { a, c, clock, create, groups, run, send } = await aCluster(t);
    await create(1, false);
    const [atA, atC] = [await openClassicAt(t, a), await openClassicAt(t, c)];
    const lost = new Set(['subscriptionsTell']);
    groups.intercept = async ({ request }, pass) => {
      if (lost.has(request.kind)) throw new BrokerError('timeout', 'It is cut off.');
      return pass();
    };
    await send(c, { messageId: 'before' });
    await run();
    await (await start(await atA(), clock.wallMs(), options)).consume();
    await run();
    await send(c, { messageId: 'after' });
    await run();
    const client = await atC();
    await new ClassicMember(client, options).heartbeat();

    lost.add('formerQueues');
    const question = { kind: 'offsetGet', group: GROUP, topic: TOPIC, queueId: 0 } as const;
    const reader = options === BROADCASTING && { broadcaster: 'member' };
    await rejects(c.call({ ...question, ...reader, asksAllGroups: true }), { code: 'busy' });
    // A start at the first message needs no other broker group.
    const other = new ClassicMember(await atC(), { group: 'other' });
    equal(numberIn(await other.askOffset(), 'offset'), 0);
    lost.delete('formerQueues');
    deepEqual(await (await start(client, clock.wallMs(), options)).consume(), ['after']);
  });
}

for (const options of [{ consumeFromWhere: LAST }, { consumeFromWhere: TIME }, BROADCASTING]) {
  test(`${Object.values(options)}: while a broker group is down, a new reader gets what was stored since that last had told all`, async (t) => {
    const { a, c, clock, create, groups, run, send } = await aCluster(t);
    await create(1, false);
    const [atA, atC] = [await openClassicAt(t, a), await openClassicAt(t, c)];
    await send(c, { messageId: 'purged' });
    await run();
    await purge(c);
    await send(c, { messageId: 'old' });
    await run(2 * SUBSCRIPTION_SYNC.checkPeriodMs);
    // It answers, but cannot tell of the subscription that it takes.
    groups.intercept = async ({ from, request }, pass) => {
      if (from === a.groupId && request.kind === 'subscriptionsTell')
        throw new BrokerError('timeout', 'It is cut off.');
      return pass();
    };
    await (await start(await atA(), clock.wallMs(), options)).consume();
    await run();
    await send(c, { messageId: 'owed' });
    await run(2 * SUBSCRIPTION_SYNC.checkPeriodMs);
    a.isSilent = true;
    for (const group of [GROUP, 'new']) {
      const client = await atC();
      await new ClassicMember(client, { ...options, group }).heartbeat();
      const member = await start(client, clock.wallMs(), { ...options, group });
      deepEqual(await member.consume(), ['owed']);
    }
    const ahead = { kind: 'pull', group: 'third', topic: TOPIC, queueId: 0, member: 'm' } as const;
    const limits = { filter: { tags: [] }, countMax: 1, waitMs: 0, queueOffset: QueueOffset(3) };
    await rejects(c.call({ ...ahead, ...limits }), { code: 'busy' });
  });
}
