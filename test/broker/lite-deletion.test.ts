/** A topic's lite topics go with it, also those that begin while it is deleted. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { liteHomeOf } from '../../src/protocol/reserved-topics.ts';
import { settled } from '../memory/manual-clock.ts';
import { openBroker, TOPIC } from './broker-fixture.ts';

for (const order of [
  ['send', 'delete'],
  ['delete', 'send'],
] as const) {
  test(`no lite topic outlives its topic: an uncommitted ${order.join(', then a ')}`, async () => {
    const { replica, send, serve } = await openBroker();
    await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
    const acts = {
      send: () => send({ liteTopic: 'chat' }),
      delete: () => serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted'),
    };
    replica.commitMode = 'held';
    const outcomes = [];
    for (const name of order) {
      outcomes.push(Promise.allSettled([acts[name]()]));
      await settled();
    }
    replica.commitMode = 'auto';
    replica.commitOpen();
    equal((await Promise.all(outcomes)).flat()[order.indexOf('delete')]?.status, 'fulfilled');
    deepEqual([replica.state.topic(TOPIC), replica.state.topic(liteHomeOf(TOPIC))], [null, null]);
  });
}
