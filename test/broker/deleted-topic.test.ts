/** A broker group that is behind still has a deleted topic. The catalogue must not take it back (seed 256519264). */
import { deepEqual, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { itemKey } from '../../src/store/state/features/catalogue/tables.ts';
import { TOPIC } from './broker-fixture.ts';
import { openGroups } from './groups-fixture.ts';
import { finished } from './moved-scene.ts';

const SETTLE_MS = 6_000;
const CREATE = { kind: 'topicChange', topic: TOPIC, mayCreate: true, messageTypes: [] } as const;
/** What a broker group asks before it stores the part of a bundle in a topic that it lacks. */
const TAKE = {
  kind: 'catalogueTake',
  key: itemKey('topic', TOPIC),
  from: 'broker-b',
  mayReplace: false,
} as const;

async function deletedButInC(t: TestContext) {
  const scene = await openGroups(t, { joinsCatalogue: true });
  const { a, clock, groups } = scene;
  const settle = () => clock.advanceSettling(SETTLE_MS);
  await settle();
  await finished(groups, a.call({ ...CREATE, queueCount: 1 }));
  await settle();
  groups.intercept = ({ from, request }, pass) =>
    from === 'broker-c' && request.kind === 'catalogueRead'
      ? Promise.reject(new BrokerError('timeout', 'No answer.'))
      : pass();
  await settle();
  await rejects(finished(groups, a.call({ kind: 'topicDelete', topic: TOPIC })), /is unfinished/);
  const hasIt = () => groups.all.map(({ replica }) => replica.state.topic(TOPIC) !== null);
  deepEqual(hasIt(), [false, false, true]);
  const catchUp = () => {
    groups.intercept = (_, pass) => pass();
    return settle();
  };
  return { ...scene, catchUp, hasIt, settle };
}

test('a deleted topic does not come back from a broker group that is behind', async (t) => {
  const { a, catchUp, groups, hasIt } = await deletedButInC(t);
  await rejects(finished(groups, a.call(TAKE)), /is unfinished: broker group broker-c/);
  await catchUp();
  await rejects(finished(groups, a.call(TAKE)), { code: 'topicNotFound' });
  deepEqual(hasIt(), [false, false, false]);
});

test('the catalogue takes a topic that a client has created after the deletion', async (t) => {
  const { a, c, catchUp, groups, hasIt, settle } = await deletedButInC(t);
  await catchUp();
  await finished(groups, c.send({}));
  await finished(groups, a.call(TAKE));
  await settle();
  deepEqual(hasIt(), [true, true, true]);
});
