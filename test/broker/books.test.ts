/** What one broker group counts and records, feature by feature. */

import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from '../../src/base/durations.ts';
import { QueueOffset } from '../../src/base/units.ts';
import type { OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { signedBy } from '../../src/broker/front/access/actor.ts';
import { type AccountSource, readAccount, readLosses } from '../../src/client/cluster-account.ts';
import { QUEUE_OFFSETS_PER_INCARNATION } from '../../src/protocol/fork-offsets.ts';
import { SERVED_LEVEL_MIN } from '../../src/protocol/level-of.ts';
import { ACCOUNT_LIMITS, dayOf } from '../../src/protocol/requests/account.ts';
import { KEY_USER } from '../../src/protocol/security/signature.ts';
import { sumOf } from '../store/account-audit.ts';
import { booksOf, HOUR_MS, nonZero, openBooks } from './books-scene.ts';
import { GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { failOver } from './fork-scene.ts';
import { aCluster, moveTo, retire } from './move-scene.ts';
import { deliverOld } from './old-records.ts';
import { PullingMember } from './pulling-member.ts';

const handlesOf = (messages: readonly { readonly handle: string }[]) =>
  messages.map(({ handle }) => handle);

test('each message is under one term, and a replay is one more time that it was put before the group', async (t) => {
  const books = await openBooks(t);
  const { ack, counts, receive, send, serve } = books;
  await send({ tag: 'a' }, { tag: 'b' }, { tag: 'a' }, { tag: 'a' }, { tag: 'a' });
  const [done, failed] = await receive({ filter: { tags: ['a'] }, batchSize: 3 });
  await ack(done!.handle, done!.handle);
  await serve(
    {
      kind: 'deadLetter',
      group: GROUP,
      topic: TOPIC,
      handle: failed!.handle,
      messageId: failed!.messageId,
    },
    'deadLettered',
  );
  const finished = { acknowledged: 1, dead: 1, filteredOut: 1 };
  deepEqual(await counts(), { stored: 5, ...finished, inFlight: 1, waiting: 1 });
  await new PullingMember(books).replay(0);
  deepEqual(await counts(), { stored: 6, replayed: 1, ...finished, inFlight: 2, waiting: 1 });
  deepEqual(nonZero((await books.account()).counts), { stored: 5, retained: 5 });
  deepEqual(await books.losses(), []);
  books.audit();
});

test('a reset forwards skips only what was not finished, and one backwards gives only that again', async (t) => {
  const { ack, audit, counts, losses, receive, reset, sendMany } = await openBooks(t);
  await sendMany(6);
  const [, second, third] = await receive({ batchSize: 4 });
  await ack(second!.handle, third!.handle);
  await reset({ kind: 'offset', offset: 2 });
  deepEqual(await counts(), { stored: 7, rewound: 1, acknowledged: 2, inFlight: 1, waiting: 4 });
  await reset({ kind: 'latest' });
  deepEqual(await counts(), { stored: 7, rewound: 1, acknowledged: 2, skipped: 5 });
  deepEqual(await losses(), ['billing 0@0-6 5 reset ann']);
  audit();
});

test('messages that wait for their message group are waiting, and a purge takes them', async (t) => {
  const { account, audit, counts, losses, purge, receive, send } = await openBooks(t);
  await send({ messageGroup: 'k' }, { messageGroup: 'k' }, { messageGroup: 'k' });
  await receive({ batchSize: 1 });
  await receive({ clientId: 'c2' });
  await send({ delayMs: HOUR_MS });
  deepEqual(await counts(), { stored: 3, inFlight: 1, waiting: 2 });
  await purge();
  deepEqual(await counts(), { stored: 3, purged: 3 });
  deepEqual(nonZero((await account()).counts), { stored: 3, purged: 3, discarded: 1 });
  deepEqual(await losses(), ['null@0-0 1 purge bob', 'billing 0@0-3 3 purge bob']);
  deepEqual(await losses({ group: 'other' }), ['null@0-0 1 purge bob']);
  audit();
});

test('the counts outlive retention, and passes that follow each other are one loss', async (t) => {
  const retention = { ageMsMax: 60_000, sizeBytesMax: null };
  const books = await openBooks(t, { retention, keepsUnconsumed: false });
  const { ack, counts, losses, pass, receive, send, sendMany } = books;
  await books.serve({ kind: 'topicPut', topic: 'other', queueCount: 1 }, 'topicPut');
  await sendMany(3);
  await ack(...handlesOf(await receive({ batchSize: 1 })));
  for (let round = 0; round < 2; round++) {
    await books.clock.advanceSettling(70_000);
    await send({});
    await send({ topic: 'other' });
    await pass(0);
  }
  deepEqual(await counts(), { stored: 5, acknowledged: 1, expired: 3, waiting: 1 });
  deepEqual(await losses(), ['billing 0@1-4 3 age']);
  deepEqual(await losses({ topic: 'other' }), ['0@0-1 1 age']);
  await books.serve({ kind: 'groupPut', group: 'late', maxAttempts: 1 }, 'groupPut');
  deepEqual((await books.account({ group: 'late' })).groups[0]?.notes, ['notBegun']);
  await receive({ group: 'late', batchSize: 1 });
  deepEqual(await counts('late'), { stored: 1, before: 4, inFlight: 1 });
  books.audit();
});

test('a maximum retention of the topic is an expiry, and no purge', async (t) => {
  const { audit, counts, losses, pass, receive, sendMany, serve } = await openBooks(t);
  const change = { topic: TOPIC, mayCreate: false, messageTypes: [], maxRetentionMs: 60_000 };
  await serve({ kind: 'topicChange', ...change }, 'topicChanged');
  await receive();
  await sendMany(2);
  await pass(60_000);
  deepEqual(await counts(), { stored: 2, expired: 2 });
  deepEqual(await losses(), ['billing 0@0-2 2 topicAge']);
  audit();
});

test('the topic counts what is delayed, undecided, rolled back and recalled', async (t) => {
  const { account, audit, clock, send, serve } = await openBooks(t);
  const one = async (message: Partial<OutgoingMessage>) => (await send(message))[0]!;
  const [recalled] = [await one({ delayMs: HOUR_MS }), await one({ delayMs: HOUR_MS })];
  await one({ delayMs: 1_000 });
  for (const decision of ['commit', 'rollback', 'rollback', null] as const) {
    const { recallHandle: transactionId = '' } = await one({ isTransactional: true });
    if (decision === null) continue;
    const end = { kind: 'transactionEnd', topic: TOPIC, transactionId, decision } as const;
    await serve(end, 'transactionEnded');
    await serve(end, 'transactionEnded');
  }
  await serve({ kind: 'recall', topic: TOPIC, handle: recalled.recallHandle ?? '' }, 'recalled');
  await clock.advanceSettling(2_000);
  const want = { stored: 2, retained: 2, delayed: 1, undecided: 1, rolledBack: 2, recalled: 1 };
  deepEqual(nonZero((await account()).counts), want);
  audit();
});

test('a group that pulls is known by its offsets, and its retries have an account of their own', async (t) => {
  const books = await openBooks(t);
  const member = new PullingMember(books);
  await books.sendMany(3);
  await member.failUntilDead((await member.take(TOPIC))[0]!);
  const want = { stored: 3, acknowledged: 3, byOffset: 3, sentBack: 1, sentBackDead: 1 };
  deepEqual(await books.counts(), want);
  deepEqual((await books.account()).groups[0]?.notes, ['pulls']);
  const [retries] = (await books.account({ topic: member.retryTopic })).groups;
  deepEqual(nonZero(retries?.counts), { stored: 1, acknowledged: 1, byOffset: 1 });
  books.audit();
});

test('a group that begins at the end of a queue, or broadcasts, says so', async (t) => {
  const { account, audit, counts, losses, purge, sendMany, serve } = await openBooks(t);
  await sendMany(2);
  const pull = {
    kind: 'pull',
    topic: TOPIC,
    queueId: 0,
    filter: { tags: [] },
    countMax: 1,
    waitMs: 0,
  } as const;
  await serve({ ...pull, group: GROUP, queueOffset: QueueOffset(2) }, 'pulled');
  await serve({ ...pull, group: 'all', queueOffset: QueueOffset(0), broadcaster: 'c1' }, 'pulled');
  await purge();
  deepEqual(await counts(), { stored: 2, skipped: 2, atStart: 2 });
  deepEqual(await counts('all'), {});
  deepEqual(
    (await account()).groups.map(({ notes }) => notes),
    [['broadcasts'], ['beganLater']],
  );
  deepEqual(await losses(), ['billing 0@0-2 2 start']);
  audit();
});

test('the account of a topic includes its lite topics', async (t) => {
  const { account, audit, counts, lossPage, receive, send, serve } = await openBooks(t);
  for (const each of [{}, { liteTopic: 'a' }, { liteTopic: 'a' }, { liteTopic: 'b' }])
    await send(each);
  const sync = {
    kind: 'liteSync',
    topic: TOPIC,
    group: GROUP,
    clientId: 'c1',
    action: 'add',
  } as const;
  await serve({ ...sync, liteTopics: ['a'], from: { kind: 'latest', value: 0 } }, 'liteSynced');
  await serve({ ...sync, liteTopics: ['b'], from: null }, 'liteSynced');
  await receive({ isLite: true });
  equal((await account()).counts.stored, 4);
  deepEqual(await counts(), { stored: 3, skipped: 2, inFlight: 1 });
  const [loss] = (await lossPage()).losses;
  deepEqual([loss?.isLite, loss?.messageCount, loss?.actor], [true, 2, 'c1']);
  audit();
});

test('a deletion records the backlog that it takes, and what follows it begins anew', async (t) => {
  const { account, audit, clock, counts, losses, receive, sendMany, serve } = await openBooks(t);
  await sendMany(3);
  for (const group of [GROUP, 'kept']) await receive({ group, batchSize: 1 });
  await clock.advanceSettling(HOUR_MS);
  const deletion = { kind: 'groupDelete', withTopics: false, actor: 'ann' } as const;
  await serve({ ...deletion, group: GROUP, withOffsets: true }, 'groupDeleted');
  await serve({ ...deletion, group: 'kept', withOffsets: false }, 'groupDeleted');
  deepEqual(
    (await account()).groups.map(({ group, notes }) => [group, notes]),
    [['kept', ['deleted']]],
  );
  await serve({ kind: 'topicDelete', topic: TOPIC, actor: 'bob' }, 'topicDeleted');
  await rejects(account(), { code: 'topicNotFound' });
  deepEqual((await losses()).toSorted(), [
    'billing 0@0-3 3 groupDeleted ann',
    'kept 0@0-3 3 topicDeleted bob',
  ]);
  await sendMany(1);
  await receive();
  deepEqual(await counts(), { stored: 1, inFlight: 1 });
  audit();
});

test('the counting begins with the upgrade, and says so', async (t) => {
  const { account, ack, clock, counts, replica, sendMany } = await openBooks(t, {
    featureLevel: 2,
  });
  await sendMany(4);
  const [first, second] = await deliverOld({ clock, replica }, 2);
  await first!.acknowledge();
  await replica.raiseLevel(SERVED_LEVEL_MIN, clock.wallMs());
  await ack(second!.handle);
  deepEqual(await counts(), { stored: 3, before: 1, acknowledged: 1, waiting: 2 });
  const { groups, notes } = await account();
  deepEqual([notes, groups[0]?.notes], [['upgrade'], ['upgrade']]);
});

test('after a failover the account is that of the surviving log, and a loss has the offsets that clients saw', async (t) => {
  const old = await openBooks(t);
  await old.sendMany(2);
  await old.receive({ batchSize: 1 });
  const lastIndex = old.replica.state.appliedIndex;
  await old.sendMany(5);
  const standby = await openBroker();
  t.after(() => standby.broker.close());
  failOver(old, standby, lastIndex, 1);
  const { account, counts, losses, purge, sendMany } = booksOf(standby);
  await sendMany(1);
  await purge();
  deepEqual(await counts(), { stored: 3, purged: 3 });
  deepEqual((await account()).notes, ['failOver']);
  deepEqual(await losses(), [`billing 0@0-${QUEUE_OFFSETS_PER_INCARNATION + 3} 3 purge bob`]);
});

test('the parts of a queue that has moved add up, and the heir names a retired broker group', async (t) => {
  const { ask, carryOut, consume, create, groups, send } = await aCluster(t);
  const [a, b] = [groups.named('broker-a'), groups.named('broker-b')];
  await create(1);
  await carryOut(moveTo('broker-a'));
  await send(a);
  await consume(a);
  await send(a);
  equal(await carryOut(moveTo('broker-b')), null);
  await send(b);
  equal(await carryOut(retire('broker-c')), null);
  const request = { kind: 'topicAccount', topic: TOPIC, group: GROUP, day: null } as const;
  const parts = [await ask(request, a), await ask(request, b)];
  const counts = sumOf(parts.map((part) => part.groups[0]!.counts));
  deepEqual(nonZero(counts), { stored: 3, acknowledged: 1, waiting: 2 });
  deepEqual(
    parts.flatMap(({ retired }) => retired),
    ['broker-c'],
  );
  const cut = { topic: TOPIC, beforeOffset: b.replica.status().endOffset, withDelayed: false };
  await b.serve({ kind: 'topicPurge', ...cut }, 'topicPurged');
  deepEqual(await booksOf(b).losses(), ['billing 0@2-3 1 purge']);
});

test('counts and losses outlive their broker group, for each day, until the topic is deleted', async (t) => {
  const { ask, carryOut, clock, consume, create, groups } = await aCluster(t);
  const [a, b] = [groups.named('broker-a'), groups.named('broker-b')];
  await create(1, false);
  const firstDay = dayOf(clock.wallMs());
  for (const group of [a, b]) {
    await group.send({}, {});
    await consume(group);
    await group.send({}, {}, {});
    const beforeOffset = group.replica.status().endOffset;
    await group.serve(
      { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false },
      'topicPurged',
    );
  }
  clock.advance(DAY_MS);
  await b.send({});
  await consume(b);
  const read = async (brokerGroups: readonly string[], day: number | null) => {
    const source: AccountSource = {
      brokerGroups,
      ask: (name, request) => ask(request, groups.named(name)),
    };
    const query = { topic: TOPIC, group: null, day };
    const { positions: _, ...account } = await readAccount(source, query);
    return { account, losses: await readLosses(source, query, 100) };
  };
  const all = ['broker-a', 'broker-b', 'broker-c'];
  const [before, ofDay] = [await read(all, null), await read(all, firstDay)];
  deepEqual([before.account.counts.stored, before.losses.losses.length], [11, 2]);
  equal(await carryOut(retire('broker-b')), null);
  const counts = { ...before.account.counts, retained: 0, purged: 11 };
  // The routes list a retired group for a moment longer.
  for (const asked of [all, ['broker-a', 'broker-c']]) {
    deepEqual(await read(asked, null), { ...before, account: { ...before.account, counts } });
    deepEqual(await read(asked, firstDay), ofDay);
  }
  await ask({ kind: 'topicDelete', topic: TOPIC }, a);
  await create(1, false);
  const anew = await read(['broker-a', 'broker-c'], null);
  deepEqual([anew.account.counts.stored, anew.losses.losses], [0, before.losses.losses]);
});

test('groups and losses come in pages', async (t) => {
  const { account, lossPage, purge, sendMany, serve } = await openBooks(t);
  const names = Array.from({ length: ACCOUNT_LIMITS.pageCountMax + 1 }, (_, at) => `g${at}`).sort();
  await Promise.all(
    names.map((group) => serve({ kind: 'subscribe', group, topics: [TOPIC] }, 'subscribed')),
  );
  await sendMany(1);
  await purge();
  const first = await account();
  const second = await account({ afterGroup: first.groups.at(-1)?.group });
  deepEqual([first.hasMore, second.hasMore], [true, false]);
  deepEqual(
    [...first.groups, ...second.groups].map(({ group }) => group),
    names,
  );
  const page = await lossPage();
  ok(page.next !== null);
  const rest = await lossPage({ from: page.next });
  equal(rest.next, null);
  deepEqual([...page.losses, ...rest.losses].map(({ group }) => group).sort(), names);
  equal((await lossPage({ group: 'g7' })).losses.length, 1);
  await rejects(lossPage({ topic: 'other', from: page.next }), { code: 'badRequest' });
});

test('the actor is the authenticated user, else the name in the request, else the address', () => {
  const request = { kind: 'topicDelete', topic: TOPIC } as const;
  const [named, from] = [{ ...request, actor: 'root@host' }, '10.0.0.7'];
  const user = (name: string) => ({ kind: 'user', name, from }) as const;
  deepEqual(signedBy(user('ann'), named), { ...request, actor: 'ann' });
  deepEqual(signedBy(user(KEY_USER), named), named);
  deepEqual(signedBy({ kind: 'nobody', from, why: { message: '' } }, request), {
    ...request,
    actor: from,
  });
});
