/** A waiting poll takes messages that are proposed and not applied yet. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import type { ReceiveRequest } from '../../src/broker/common/broker-api.ts';
import { decodeMessageRecord, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { settled } from '../memory/manual-clock.ts';
import { GROUP, ids, openBroker, receiveRequest, TOPIC } from './broker-fixture.ts';

/** The poll waits, and nothing commits until the test says so. */
async function withPoll(asked: Partial<ReceiveRequest> = {}) {
  const fixture = await openBroker();
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const got: (string | null)[] = [];
  const request = receiveRequest({ waitMs: 20_000, batchSize: 32, readsRecords: true, ...asked });
  const polling = fixture.serve(request, 'received').then(({ messages, stored = [] }) => {
    got.push(
      ...ids(messages),
      ...stored.map((each) => messageIdOf(decodeMessageRecord(each.record))),
    );
    return [...messages, ...stored].map(({ handle }) => handle);
  });
  await settled();
  fixture.replica.commitMode = 'held';
  const commit = async () => {
    await settled();
    fixture.replica.commitOpen();
    await settled();
  };
  return { ...fixture, commit, got, polling };
}

test('a waiting consumer gets a message with the commit that stores it, and not before', async () => {
  const { commit, got, polling, receive, replica, send, serve } = await withPoll();
  const sending = send({ messageId: 'a' }, { messageId: 'b' });
  await settled();
  deepEqual(got, []);
  await commit();
  deepEqual(got, ['a', 'b']);
  await sending;
  replica.commitMode = 'auto';
  deepEqual(await receive({ clientId: 'other' }), []);
  const handles = await polling;
  await serve({ kind: 'ack', group: GROUP, topic: TOPIC, handles }, 'acked');
  equal(replica.state.consumerOffset(GROUP, TOPIC, 0), 2);
});

for (const [name, asked, message] of [
  ['a filter', { filter: { tags: ['t'] } }, { tag: 't' }],
  ['the order of the queue', { isInQueueOrder: true }, {}],
  ['a message group', {}, { messageGroup: 'g' }],
  ['a compressed body', {}, { bodyEncoding: 'gzip', body: gzipSync('text') }],
] as const) {
  test(`with ${name}, the delivery is decided after the message is applied`, async () => {
    const { commit, got, replica, send } = await withPoll(asked);
    const sending = send({ messageId: 'a', ...message });
    while (replica.state.queueRange(TOPIC, 0).next === 0) await commit();
    deepEqual(got, []);
    await commit();
    deepEqual(got, ['a']);
    await sending;
  });
}

test('a message that is lost with the leadership is not delivered', async () => {
  const { got, polling, replica, send } = await withPoll();
  const outcomes = Promise.all([rejects(send({ messageId: 'a' })), rejects(polling)]);
  await settled();
  replica.loseLeadership(null);
  await outcomes;
  deepEqual(got, []);
});

test('a refused send is offered to no poll', async () => {
  const { commit, got, replica, send } = await withPoll();
  replica.refusal = 'busy';
  await rejects(send({ messageId: 'refused' }), { code: 'busy' });
  replica.refusal = null;
  const sending = send({ messageId: 'b' });
  await commit();
  deepEqual(got, ['b']);
  await sending;
});
