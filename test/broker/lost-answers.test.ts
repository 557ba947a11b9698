/** A client whose answer was lost asks again under the same attempt id, as official push consumers do. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import type { DeliveredMessage, ReceiveRequest } from '../../src/broker/common/broker-api.ts';
import { GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';

const push = (attemptId: string, request: Partial<ReceiveRequest> = {}) => ({
  autoRenew: true,
  attemptId,
  ...request,
});
const handles = (messages: readonly DeliveredMessage[]) => messages.map(({ handle }) => handle);

test('what a client was given and did not get is given again, as the same delivery', async () => {
  const { send, receive, ack } = await openBroker();
  await send({ messageId: 'a' }, { messageId: 'b' }, { messageId: 'c' });
  const first = await receive(push('t1'));
  await ack(first[1]!.handle);
  const again = await receive(push('t1'));
  deepEqual(handles(again), [first[0]!.handle, first[2]!.handle]);
  deepEqual(
    again.map(({ attempt }) => attempt),
    [1, 1],
  );
  await ack(...handles(again));
  deepEqual(await receive(push('t1')), []);
});

test('simultaneous repeats of an attempt whose messages are finished all end', async () => {
  const { send, receive, ack } = await openBroker();
  await send({ messageId: 'a' });
  await ack(...handles(await receive(push('t1'))));
  deepEqual(await Promise.all([receive(push('t1')), receive(push('t1'))]), [[], []]);
});

test('only the same client gets it, for the same group and topic', async () => {
  const { send, receive } = await openBroker();
  await send({ messageId: 'a' });
  await send({ topic: 'other', messageId: 'x' });
  await receive(push('t1'));
  deepEqual(await receive(push('t1', { clientId: 'c2' })), []);
  deepEqual(ids(await receive(push('t1', { topic: 'other' }))), ['x']);
  deepEqual(ids(await receive(push('t1', { group: 'other' }))), ['a']);
  deepEqual(ids(await receive(push('t1'))), ['a']);
});

test('with another filter it gets what it wants, and others get the rest at once', async () => {
  const { send, receive } = await openBroker();
  await send({ messageId: 'a', tag: 'x' }, { messageId: 'b', tag: 'y' });
  await receive(push('t1'));
  deepEqual(ids(await receive(push('t1', { filter: { tags: ['x'] } }))), ['a']);
  deepEqual(ids(await receive(push('t9', { clientId: 'c2' }))), ['b']);
});

test('a delivery whose time is nearly over is given again for a whole time', async () => {
  const { send, receive, clock } = await openBroker();
  await send({ messageId: 'a' });
  const request = { attemptId: 't1', invisibleMs: 10_000 };
  const [first] = await receive(request);
  await clock.advanceSettling(9_900);
  const [again] = await receive(request);
  deepEqual([again?.handle, again?.invisibleMs], [first?.handle, 10_000]);
  await clock.advanceSettling(9_900);
  deepEqual(await receive({ clientId: 'c2' }), []);
  await clock.advanceSettling(100);
  equal((await receive({ clientId: 'c2' })).length, 1);
});

test('a new leader knows what its predecessor has given', async () => {
  const { send, receive, replica } = await openBroker();
  await send({ messageId: 'a' });
  const first = await receive(push('t1'));
  replica.loseLeadership(null);
  replica.lead();
  deepEqual(handles(await receive(push('t1'))), handles(first));
});

test('an answer that is on its way when the client asks again goes to the new poll', async () => {
  const { send, receive, clock, replica } = await openBroker();
  await send({ messageId: 'a' });
  await receive({ group: GROUP, filter: { tags: ['none'] } });
  await send({ messageId: 'b' });
  replica.commitMode = 'held';
  const lost = receive(push('t1', { waitMs: 20_000 }));
  await clock.advanceSettling(0);
  equal(replica.openCount, 1);
  const polling = receive(push('t1', { waitMs: 20_000 }));
  await clock.advanceSettling(0);
  replica.commitMode = 'auto';
  replica.commitOpen();
  deepEqual(ids(await polling), ['b']);
  await clock.advanceSettling(20_000);
  deepEqual(await lost, []);
});

test('of two polls for one attempt the later one gets the message', async () => {
  const { send, receive, serve, clock } = await openBroker();
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const lost = receive(push('t1', { waitMs: 20_000 }));
  await clock.advanceSettling(1_000);
  const polling = receive(push('t1', { waitMs: 20_000 }));
  await clock.advanceSettling(0);
  await send({ messageId: 'a' });
  deepEqual(ids(await polling), ['a']);
  await clock.advanceSettling(20_000);
  deepEqual(await lost, []);
});

// Without this a client that cannot read one message of a batch asks for that batch for ever.
test('a message that its client can never read is left alone with it, then rests', async () => {
  const { send, receive, ack, clock } = await openBroker();
  await send(...Array.from({ length: 8 }, (_, i) => ({ messageId: `m${i}` })));
  let attemptId = 0;
  for (let ask = 0; ask < 40; ask++) {
    const messages = await receive(push(`t${attemptId}`, { batchSize: 8 }));
    if (ids(messages).includes('m3')) continue;
    if (messages.length > 0) await ack(...handles(messages));
    attemptId++;
  }
  const before = await receive(push('end', { clientId: 'c2' }));
  deepEqual(before, []);
  await clock.advanceSettling(60_000);
  const [bad, ...others] = await receive(push('end', { clientId: 'c2' }));
  deepEqual([bad?.messageId, others], ['m3', []]);
  // Only the answer in which it was alone has used an attempt.
  equal(bad?.attempt, 2);
});

test('an ordinary poll with a new attempt id does not look through what is in flight', async (t) => {
  const { send, receive, replica } = await openBroker();
  for (let i = 0; i < 20; i++) await send(...Array.from({ length: 32 }, () => ({})));
  for (let i = 0; i < 10; i++) await receive(push(`t${i}`, { batchSize: 32 }));
  const progress = t.mock.method(replica.state, 'progress');
  await receive(push('new', { batchSize: 1 }));
  const withName = progress.mock.callCount();
  progress.mock.resetCalls();
  await receive({ batchSize: 1 });
  equal(withName, progress.mock.callCount());
});

const SIMPLE = { attemptId: 't1', batchSize: 1, invisibleMs: 3_000 };

/** The answer with `a` is lost, and the leadership changes. */
async function openAfterElection() {
  const fixture = await openBroker();
  const { send, serve, receive, replica } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await send({ messageId: 'a' }, { messageId: 'b' }, { messageId: 'c' });
  await receive(SIMPLE);
  replica.loseLeadership(null);
  replica.lead();
  return fixture;
}

test('two tries that have waited for the new leader both get the lost answer', async () => {
  const { receive } = await openAfterElection();
  const answers = await Promise.all([receive(SIMPLE), receive(SIMPLE)]);
  deepEqual(answers.map(ids), [['a'], ['a']]);
});

test('a try that its client has abandoned is not taken for an unreadable answer', async () => {
  const { receive } = await openAfterElection();
  const leaving = new AbortController();
  const abandoned = receive(SIMPLE, { signal: leaving.signal });
  leaving.abort();
  await abandoned;
  deepEqual(ids(await receive(SIMPLE)), ['a']);
});

test('a message whose answer was lost twice rests no longer than its invisible time', async () => {
  const { receive, ack, clock } = await openAfterElection();
  deepEqual(ids(await receive(SIMPLE)), ['a']);
  const other = await receive(SIMPLE);
  deepEqual(ids(other), ['b']);
  await ack(...handles(other));
  await clock.advanceSettling(SIMPLE.invisibleMs);
  deepEqual(ids(await receive({ ...SIMPLE, attemptId: 't2' })), ['a']);
});

test('a try that a node repeats late takes nothing from the client that has its answer', async () => {
  const { receive } = await openAfterElection();
  deepEqual(ids(await receive(SIMPLE)), ['a']);
  deepEqual(ids(await receive(SIMPLE, { isRetry: true })), ['a']);
});

test('the next try gets no delivery that is being taken back from an abandoned one', async () => {
  const { send, receive, ack, clock, replica } = await openBroker();
  await send({ messageId: 'a' });
  await ack(...handles(await receive()));
  await send({ messageId: 'b' });
  replica.commitMode = 'held';
  const leaving = new AbortController();
  const abandoned = receive(SIMPLE, { signal: leaving.signal });
  await clock.advanceSettling(0);
  leaving.abort();
  replica.commitOpen();
  await clock.advanceSettling(0);
  equal(replica.openCount, 1);
  const next = receive({ ...SIMPLE, waitMs: 20_000 });
  await clock.advanceSettling(0);
  replica.commitMode = 'auto';
  replica.commitOpen();
  deepEqual([ids(await abandoned), ids(await next)], [[], ['b']]);
  deepEqual(ids(await receive({ clientId: 'c2' })), []);
});
