/** What operators choose about lite topics: one subscriber or many, and how long a quiet one is kept. */

import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import type { LiteLostRequest, LiteSyncRequest } from '../../src/broker/common/broker-api.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';

const HOME = `%LITE%${TOPIC}`;
const HOUR_MS = 3_600_000;

function sync(
  { serve }: Fixture,
  clientId: string,
  action: LiteSyncRequest['action'],
  ...liteTopics: readonly string[]
) {
  const names = { topic: TOPIC, group: GROUP, clientId } as const;
  return serve({ kind: 'liteSync', ...names, action, liteTopics, from: null }, 'liteSynced');
}

async function exclusiveGroup() {
  const fixture = await openBroker();
  const losses: string[] = [];
  fixture.sessions.liteLosses.add(({ clientId, liteTopic }: LiteLostRequest) => {
    losses.push(`${clientId} ${liteTopic}`);
    return true;
  });
  const change = { kind: 'groupChange', group: GROUP, mayCreate: true, isExclusive: true } as const;
  const { group } = await fixture.serve(change, 'groupChanged');
  equal(group.isExclusive, true);
  return { fixture, losses };
}

test('in an exclusive group the last one that asks for a lite topic has it, and the other is told', async () => {
  const { fixture, losses } = await exclusiveGroup();
  const { receive, replica, send } = fixture;
  const idsOf = async (clientId: string) => ids(await receive({ clientId, isLite: true }));
  await sync(fixture, 'c1', 'add', 'x', 'y');
  await sync(fixture, 'c2', 'add', 'x');
  deepEqual(losses.splice(0), ['c1 x']);
  await send({ messageId: 'a', liteTopic: 'x' });
  await send({ messageId: 'b', liteTopic: 'y' });
  deepEqual(await idsOf('c1'), ['b']);
  deepEqual(await idsOf('c2'), ['a']);
  // The list that a client repeats takes nothing back; one that still names what it has lost is told again.
  replica.loseLeadership(null);
  replica.lead();
  await sync(fixture, 'c1', 'replace', 'x', 'y');
  deepEqual(losses.splice(0), ['c1 x']);
  const { lastIndex } = replica.status();
  await sync(fixture, 'c2', 'replace', 'x');
  await sync(fixture, 'c1', 'replace', 'y');
  equal(replica.status().lastIndex, lastIndex, 'what changes nothing writes nothing');
  // When the owner is gone, the next one that names the lite topic has it.
  await sync(fixture, 'c2', 'leave');
  await sync(fixture, 'c1', 'replace', 'x', 'y');
  deepEqual(losses, []);
  await fixture.clock.advanceSettling(HOUR_MS);
  await sync(fixture, 'c1', 'replace', 'x', 'y');
  // Its first message was not acknowledged.
  deepEqual(await idsOf('c1'), ['a', 'b']);
});

test('who shared a lite topic before its group became exclusive loses it to the first that names it', async () => {
  const fixture = await openBroker();
  const { receive, send, serve } = fixture;
  await sync(fixture, 'c1', 'add', 'x');
  await sync(fixture, 'c2', 'add', 'x');
  const change = { kind: 'groupChange', group: GROUP, mayCreate: false } as const;
  await serve({ ...change, isExclusive: true }, 'groupChanged');
  await sync(fixture, 'c2', 'replace', 'x');
  await sync(fixture, 'c1', 'replace', 'x');
  await send({ messageId: 'a', liteTopic: 'x' });
  deepEqual(ids(await receive({ clientId: 'c1', isLite: true })), []);
  deepEqual(ids(await receive({ clientId: 'c2', isLite: true })), ['a']);
  await serve({ ...change, isExclusive: false }, 'groupChanged');
  equal((await sync(fixture, 'c1', 'replace', 'x')).hasChanged, true);
});

function lagOf({ replica }: Fixture, group = GROUP): number {
  const { next } = replica.state.queueRange(HOME, 0);
  return next - replica.state.progress(group, HOME, 0).consumerOffset;
}

/** And three minutes, in which the leader looks. c1 lives. */
async function pass({ clock, serve }: Fixture, ms: number): Promise<void> {
  clock.jump(ms);
  for (let step = 0; step < 9; step++) {
    await serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
    await clock.advanceSettling(20_000);
  }
}

test('where unconsumed messages may expire, those of lite topics without a subscriber hold the log for three days', async () => {
  const fixture = await openBroker({ keepsUnconsumed: false });
  const { receive, send } = fixture;
  await sync(fixture, 'c1', 'add', 'wanted');
  for (const liteTopic of ['left', 'wanted']) await send({ messageId: liteTopic, liteTopic });
  // This group wants everything, whoever subscribes.
  deepEqual(ids(await receive({ group: 'archive', topic: HOME, batchSize: 1 })), ['left']);
  await pass(fixture, 71 * HOUR_MS);
  equal(lagOf(fixture), 2);
  await pass(fixture, 2 * HOUR_MS);
  equal(lagOf(fixture), 1);
  equal(lagOf(fixture, 'archive'), 2);
  deepEqual(ids(await receive({ clientId: 'c1' })), ['wanted']);
});

test('a lite topic that gets no message for the chosen time is given up, unless a consumer works on it', async () => {
  const fixture = await openBroker();
  const { receive, send, serve } = fixture;
  const change = { kind: 'topicChange', topic: TOPIC, mayCreate: true, messageTypes: [] } as const;
  await rejects(serve({ ...change, liteExpiryMs: 1_000 }, 'topicChanged'), { code: 'badRequest' });
  const { topic } = await serve({ ...change, liteExpiryMs: HOUR_MS }, 'topicChanged');
  equal(topic.liteExpiryMs, HOUR_MS);
  await sync(fixture, 'c1', 'add', 'quiet', 'held', 'busy');
  for (const liteTopic of ['quiet', 'held', 'busy'])
    await send({ messageId: liteTopic, liteTopic });
  const [held] = await receive({ clientId: 'c1', batchSize: 1, invisibleMs: 3 * HOUR_MS });
  equal(held?.messageId, 'quiet');
  await pass(fixture, HOUR_MS / 2);
  await send({ messageId: 'busy-2', liteTopic: 'busy' });
  await pass(fixture, HOUR_MS / 2);
  deepEqual(ids(await receive({ clientId: 'c1', batchSize: 9 })), ['busy']);
  deepEqual(await fixture.ack(held!.handle), ['ok']);
});

test('a paused group gives up no lite topic until it is resumed', async () => {
  for (const isResumed of [false, true]) {
    const fixture = await openBroker();
    const change = {
      kind: 'topicChange',
      topic: TOPIC,
      mayCreate: true,
      messageTypes: [],
    } as const;
    await fixture.serve({ ...change, liteExpiryMs: HOUR_MS }, 'topicChanged');
    await fixture.replica.setPaused('deletion', true);
    await sync(fixture, 'c1', 'add', 'quiet');
    await fixture.send({ messageId: 'old', liteTopic: 'quiet' });
    await pass(fixture, 2 * HOUR_MS);
    if (isResumed) await fixture.replica.setPaused('deletion', false);
    await pass(fixture, HOUR_MS);
    deepEqual(ids(await fixture.receive({ clientId: 'c1' })), isResumed ? [] : ['old']);
  }
});

const WILDCARD = { kind: 'groupChange', group: GROUP, mayCreate: true, isWildcard: true } as const;

test('the members of a wildcard group share all lite topics, each in order, also those passed over before', async () => {
  const fixture = await openBroker();
  const { ack, receive, send, serve } = fixture;
  const poll = (clientId: string) => receive({ clientId, isLite: true, batchSize: 1 });
  await sync(fixture, 'c1', 'replace');
  for (const messageId of ['x1', 'x2']) await send({ messageId, liteTopic: 'x' });
  deepEqual(await poll('c1'), []);
  await serve(WILDCARD, 'groupChanged');
  await sync(fixture, 'c2', 'replace');
  await rejects(sync(fixture, 'c2', 'add', 'x'), /gets all lite topics/);
  await send({ messageId: 'plain' });
  await send({ messageId: 'y1', liteTopic: 'y' });
  const first = [...(await poll('c1')), ...(await poll('c2')), ...(await poll('c2'))];
  deepEqual(ids(first), ['x1', 'y1']);
  await ack(...first.map(({ handle }) => handle));
  deepEqual(ids(await poll('c2')), ['x2']);
  await serve({ ...WILDCARD, isWildcard: false }, 'groupChanged');
  await send({ liteTopic: 'z' });
  deepEqual(await poll('c1'), []);
});

test('a wildcard group counts as a subscriber, so its lite topics do not expire', async () => {
  const fixture = await openBroker();
  await fixture.serve(WILDCARD, 'groupChanged');
  await sync(fixture, 'c1', 'replace');
  await fixture.send({ messageId: 'a', liteTopic: 'x' });
  await fixture.clock.advanceSettling(73 * HOUR_MS);
  const got = await fixture.receive({ clientId: 'c1', isLite: true });
  deepEqual(
    got.map(({ messageId, attempt }) => [messageId, attempt]),
    [['a', 1]],
  );
});

test('a push consumer gets each lite topic in an answer of its own, and a simple one a batch', async () => {
  const fixture = await openBroker();
  await sync(fixture, 'push', 'add', 'a', 'b');
  await sync(fixture, 'simple', 'add', 'c', 'd');
  for (const name of 'abcd') await fixture.send({ messageId: name, liteTopic: name });
  const poll = async (clientId: string) =>
    ids(await fixture.receive({ clientId, isLite: true, autoRenew: clientId === 'push' })).sort();
  deepEqual([await poll('push'), await poll('push')].sort(), [['a'], ['b']]);
  deepEqual(await poll('simple'), ['c', 'd']);
});

test('a push consumer of a FIFO group gets each message group in an answer of its own', async () => {
  const fixture = await openBroker();
  for (const name of 'abc') await fixture.send({ messageId: name, messageGroup: name });
  const countOf = async (group: string, fifo: boolean, autoRenew: boolean) => {
    const put = encodeCommandRecord({ kind: 'groupPut', group, maxAttempts: 3, fifo, atMs: 0 });
    await fixture.replica.propose({ records: put, messageRecordAt: [] });
    return (await fixture.receive({ group, autoRenew })).length;
  };
  equal(await countOf('fifo-push', true, true), 1);
  equal(await countOf('fifo-simple', true, false), 3);
  equal(await countOf('push', false, true), 3);
});
